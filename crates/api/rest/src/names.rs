//! Names that the cluster publishes or follows (reference/rest-api.md#names).

use cluster_api_server::{
    ipns_limits::{LEAST_LIFETIME_OF_TENANT, LIFETIME, TTL},
    upload::{SILENCE_LIMIT, Uploads, announced_size},
};
use std::{ops::RangeInclusive, time::Duration};

use axum::extract::Request;
use bytes::Bytes;
use cluster_api_types::{CidText, DomainStatus, Name, Resolved};
use cluster_core::{
    Cid, PinDepth, PinOptions,
    access::Scopes,
    claims::{Label, Owner},
    go_duration,
    ports::{
        ClusterApi,
        add_api::ImportChoices,
        cluster_api::{ApiError, IpfsPath},
        name_api::{NameEdit, NameRef, NameReport, NewContent},
    },
};
use cluster_ipns::{Domain, IpnsName, key_file};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt};
use http::{HeaderValue, StatusCode, header, request::Parts};

use crate::{
    add,
    cluster::Cluster,
    errors::{Answer, RestError, bad_request},
    ndjson,
    request::path,
    tenants::tenant_meant,
};
use cluster_api_server::{
    admission::auth::caller,
    pin_options,
    query::Query,
    reply::{Reply, empty, object, push_line},
    request_body::BodyTimeout,
    upload::{multipart::Multipart, pieces::pieces, query::AddQuery},
};

const KEEP: RangeInclusive<u64> = 1..=100;
/// A tenant's name is renewed or looked up no more often than this allows, because that is not charged.
const SHORTEST_FOR_TENANT: [(&str, Duration); 2] =
    [("lifetime", LEAST_LIFETIME_OF_TENANT), ("every", Duration::from_mins(1))];

/// Reads `/names/{name}` or `/follows?path=…`, and checks that the caller has all `needed` scopes, or publishes this name.
fn name_in(api: &dyn ClusterApi, head: &Parts, needed: &[Scopes]) -> Result<NameRef, RestError> {
    let (owner, by) = (tenant_meant(api, head)?.unwrap_or(Owner::Operator), caller(head));
    let name = if head.uri.path() == "/follows" {
        let label = Query::parse(head.uri.query()).get("path").and_then(followed);
        let label = label
            .ok_or_else(|| bad_request("only a path like /ipns/<key> or /ipns/<domain> can be followed"))?;
        NameRef { owner, label, suffix: String::new() }
    } else {
        let text = path::segment(&head.uri, 1)?;
        let (label, suffix) = text.split_once('~').unwrap_or((&text, ""));
        NameRef { owner, label: label.parse().map_err(bad_request)?, suffix: suffix.to_owned() }
    };
    if by.publishes.as_ref() != Some(&name.label) || by.owner() != name.owner {
        let checked = needed.iter().try_for_each(|scope| by.check(*scope, "do this with this name"));
        checked.map_err(|refusal| match &by.publishes {
            Some(own) => ApiError::NotForTenant(format!("this token may publish only the name {own}")),
            None => refusal.into(),
        })?;
    }
    Ok(name)
}

/// A key can be written in several ways, which must all give one label.
fn followed(path: &str) -> Option<Label> {
    let path = IpfsPath::parse(path).ok()?;
    let named = path.as_str().strip_prefix("/ipns/")?;
    let (name, below) = named.split_at(named.find('/').unwrap_or(named.len()));
    Label::of_path(&format!("/ipns/{}{below}", name.parse::<IpnsName>().ok()?))
}

fn number(head: &Parts, name: &str) -> Result<Option<u64>, RestError> {
    Query::parse(head.uri.query())
        .get(name)
        .map(str::parse)
        .transpose()
        .map_err(|_| bad_request(format!("{name} must be a number")))
}

fn edit_in(head: &Parts) -> Result<NameEdit, RestError> {
    let (query, by) = (Query::parse(head.uri.query()), caller(head));
    let duration = |name: &str, range: RangeInclusive<Duration>| {
        let for_tenant =
            SHORTEST_FOR_TENANT.iter().find(|(limited, _)| *limited == name && by.tenant.is_some());
        let ends = [for_tenant.map_or(*range.start(), |(_, shortest)| *shortest), *range.end()];
        let parse = |text| {
            let ([least, most], given) = (ends.map(go_duration::print_short), go_duration::parse(text));
            let given = given.ok().filter(|given| (ends[0]..=ends[1]).contains(given));
            let whole = given.map(|given| Duration::from_secs(given.as_secs()));
            whole.ok_or_else(|| bad_request(format!("{name} must be a duration from {least} to {most}")))
        };
        query.get(name).map(parse).transpose()
    };
    let (pin, _) = pin_options::pin(Cid::default(), &query, now()).map_err(bad_request)?;
    let PinOptions { replication, name, metadata, user_allocations, expire_at, pin_update, origins, .. } =
        pin.options;
    if pin.depth == PinDepth::DIRECT
        || expire_at.is_some()
        || pin_update.is_some()
        || user_allocations.len() + origins.len() > 0
    {
        return Err(bad_request(
            "the versions of a name take no mode, expiry, allocations, origins or pin-update",
        ));
    }
    let edit = NameEdit {
        keep: number(head, "keep")?,
        sequence: None,
        lifetime: duration("lifetime", LIFETIME)?,
        ttl: duration(if head.uri.path() == "/follows" { "every" } else { "ttl" }, TTL)?,
        pin: PinOptions { replication, name, metadata, ..PinOptions::default() },
    };
    if edit.keep.is_some_and(|keep| !KEEP.contains(&keep)) {
        return Err(bad_request(format!("keep must be a number from {} to {}", KEEP.start(), KEEP.end())));
    }
    if edit != NameEdit::default() {
        by.check(Scopes::UNPIN, "change the settings of a name").map_err(ApiError::from)?;
    }
    Ok(edit)
}

/// A new version lets an old one go.
const CHANGING: &[Scopes] = &[Scopes::PIN, Scopes::UNPIN];
/// The operations that need both.
pub(crate) const CHANGING_OPERATIONS: [&str; 6] =
    ["editName", "listNameBlocks", "publish", "publishUpload", "rollBack", "follow"];

fn reported(report: NameReport) -> Answer {
    Ok(object(StatusCode::OK, &Name::from(report)))
}

/// Only requests that need the scope `admin` reach the audit log by themselves.
fn audit(api: &dyn ClusterApi, head: &Parts, action: &str, name: &NameRef) -> Result<(), RestError> {
    api.operator()?.record(&caller(head), format!("{action} {}", name.label));
    Ok(())
}

pub(crate) async fn list_names(Cluster(api): Cluster, head: Parts) -> Answer {
    let pages = api
        .names()?
        .list(tenant_meant(&*api, &head)?)
        .map_ok(|page| page.into_iter().map(Name::from).collect());
    Ok(ndjson::answer(pages.boxed(), push_line).await)
}

pub(crate) async fn get_name(Cluster(api): Cluster, head: Parts) -> Answer {
    reported(api.names()?.get(name_in(&*api, &head, &[Scopes::READ])?).await?)
}

pub(crate) async fn list_blocks(Cluster(api): Cluster, head: Parts) -> Answer {
    let blocks = api.names()?.blocks(name_in(&*api, &head, CHANGING)?).await?;
    let lines = blocks.map_ok(|cid| Resolved { cid: CidText::from(cid.to_string()) });
    Ok(ndjson::answer(lines.ready_chunks(1024).map(|page| page.into_iter().collect()).boxed(), push_line)
        .await)
}

pub(crate) async fn post_version(Cluster(api): Cluster, head: Parts) -> Answer {
    let (name, edit) = (name_in(&*api, &head, CHANGING)?, edit_in(&head)?);
    let path = IpfsPath::parse(Query::parse(head.uri.query()).get("path").unwrap_or_default());
    let content = NewContent::Cid(api.resolve(path.map_err(bad_request)?).await?);
    reported(api.names()?.publish(name, content, edit, caller(&head)).await?)
}

pub(crate) async fn post_upload(Cluster(api): Cluster, uploads: Uploads, request: Request) -> Answer {
    let (head, body) = request.into_parts();
    let (name, edit) = (name_in(&*api, &head, CHANGING)?, edit_in(&head)?);
    let form = Multipart::of(&head.headers).map_err(bad_request)?;
    let AddQuery { mut request, kept, .. } =
        AddQuery::parse(&Query::parse(head.uri.query()), now()).map_err(bad_request)?;
    if request.only_hash || request.no_pin {
        return Err(bad_request(
            "a version is always stored and pinned: leave out only-hash, no-pin and pin",
        ));
    }
    if request.import == ImportChoices::default() {
        request.import.cid_version = Some(1);
    }
    request.size = announced_size(&head.headers);
    let _turn = match add::admit(uploads) {
        Ok(turn) => turn,
        Err(busy) => return Ok(*busy),
    };
    let pieces = pieces(body, form, BodyTimeout::of(&head.extensions).max(SILENCE_LIMIT), kept);
    reported(
        api.names()?.publish(name, NewContent::Upload(request.into(), pieces), edit, caller(&head)).await?,
    )
}

pub(crate) async fn post_rollback(Cluster(api): Cluster, head: Parts) -> Answer {
    let (name, content) = (name_in(&*api, &head, CHANGING)?, NewContent::Earlier(number(&head, "version")?));
    reported(api.names()?.publish(name, content, NameEdit::default(), caller(&head)).await?)
}

pub(crate) async fn patch_name(Cluster(api): Cluster, head: Parts) -> Answer {
    let name = name_in(&*api, &head, CHANGING)?;
    let report = api.names()?.edit(name.clone(), edit_in(&head)?).await?;
    audit(&*api, &head, "edit", &name).and(reported(report))
}

pub(crate) async fn delete_name(Cluster(api): Cluster, head: Parts) -> Answer {
    let name = name_in(&*api, &head, &[])?;
    if Query::parse(head.uri.query()).get("force") != Some("true") {
        let address = api.names()?.get(name).await?.address;
        let cause = format!(
            "that deletes the key of {address} for good. Export it first, and confirm with force=true"
        );
        return Err(ApiError::Impossible { what: "remove the name", cause }.into());
    }
    api.names()?.remove(name).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn post_export(Cluster(api): Cluster, head: Parts) -> Answer {
    let secret = api.names()?.export(name_in(&*api, &head, &[])?).await?;
    let file = match Query::parse(head.uri.query()).get("format") {
        None | Some("libp2p-protobuf-cleartext") => secret.0.clone(),
        Some("pem-pkcs8-cleartext") => key_file::to_pem(&secret).map_err(bad_request)?.into_bytes(),
        Some(_) => {
            return Err(bad_request("format must be libp2p-protobuf-cleartext or pem-pkcs8-cleartext"));
        }
    };
    let mut reply = Reply::new(file.into());
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    reply.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(reply)
}

pub(crate) async fn post_import(Cluster(api): Cluster, head: Parts, body: Bytes) -> Answer {
    let (name, secret) = (name_in(&*api, &head, &[])?, key_file::read(&body).map_err(bad_request)?);
    reported(api.names()?.import(name, secret, number(&head, "sequence")?.unwrap_or(0)).await?)
}

fn domain_in(head: &Parts) -> Result<String, RestError> {
    let text = path::segment(&head.uri, 3)?;
    let wrong = |_| {
        bad_request(format!(
            "{text:?} is no domain such as www.example.org. Write other letters as in DNS, with xn--"
        ))
    };
    Ok(text.parse::<Domain>().map_err(wrong)?.to_string())
}

pub(crate) async fn post_domain(Cluster(api): Cluster, head: Parts) -> Answer {
    let report =
        api.names()?.add_domain(name_in(&*api, &head, &[])?, domain_in(&head)?, caller(&head)).await?;
    Ok(object(StatusCode::OK, &DomainStatus::from(report)))
}

pub(crate) async fn delete_domain(Cluster(api): Cluster, head: Parts) -> Answer {
    api.names()?.remove_domain(name_in(&*api, &head, &[])?, domain_in(&head)?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

pub(crate) async fn post_follow(Cluster(api): Cluster, head: Parts) -> Answer {
    let name = name_in(&*api, &head, CHANGING)?;
    let report = api.names()?.follow(name.clone(), edit_in(&head)?).await?;
    audit(&*api, &head, "follow", &name).and(reported(report))
}

pub(crate) async fn delete_follow(Cluster(api): Cluster, head: Parts) -> Answer {
    let name = name_in(&*api, &head, &[])?;
    api.names()?.remove(name.clone()).await?;
    audit(&*api, &head, "unfollow", &name).map(|()| empty(StatusCode::NO_CONTENT))
}
