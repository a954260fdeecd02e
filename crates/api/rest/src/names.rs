//! Names that the cluster publishes or follows (reference/rest-api.md#names).

use crate::{
    add,
    errors::{Answer, RestError, bad_request},
    ndjson,
    parameters::{
        ADD_FORMAT, Group,
        Kind::{Number, OneOf, Text},
        METADATA, PIN_NAME, Parameter, REPLICATION, REPLICATION_MAX, REPLICATION_MIN, TENANT, UPLOAD_SIZE,
        WHOLE_PATH, WRAP_WITH_DIRECTORY, in_path, in_query,
    },
    ports::Port,
    request::path,
    route::{Operation, Own, Permission, Route, Streamed, Whole, delete, get, octet_stream, patch, post},
    tenants::TenantMeant,
};
use axum::extract::Request;
use bytes::Bytes;
use cluster_api_server::{
    admission::auth::caller,
    ipns_limits::{LEAST_LIFETIME_OF_TENANT, LIFETIME, TTL},
    pin_options,
    query::Query,
    reply::{Reply, empty, object, push_line},
    request_body::BodyTimeout,
    upload::{SILENCE_LIMIT, Uploads, announced_size, multipart::Multipart, pieces::pieces, query::AddQuery},
};
use cluster_api_types::{CidText, DomainStatus, Name, Resolved};
use cluster_core::{
    Cid, PinDepth, PinOptions,
    access::Scopes,
    claims::{Label, Owner},
    go_duration,
    ports::{
        AuditApi, NameApi, PinApi,
        add_api::ImportChoices,
        cluster_api::{ApiError, IpfsPath},
        name_api::{NameEdit, NameRef, NameReport, NewContent},
    },
};
use cluster_ipns::{Domain, IpnsName, key_file};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt};
use http::{HeaderValue, StatusCode, header, request::Parts};
use serde_json::json;
use std::{ops::RangeInclusive, time::Duration};

const KEEP: RangeInclusive<u64> = 1..=100;
/// A tenant's name is renewed or looked up no more often than this allows, because that is not charged.
const SHORTEST_FOR_TENANT: [(&str, Duration); 2] =
    [("lifetime", LEAST_LIFETIME_OF_TENANT), ("every", Duration::from_mins(1))];

const DOMAIN: Parameter = in_path("domain", Text, "Such as www.example.org.");
const OF_VERSIONS: Group = (
    "options of versions",
    &[
        in_query(
            "keep",
            Number(Some(1), Some(100)),
            "How many versions stay pinned: at first 10, or 1 of a followed name.",
        ),
        REPLICATION,
        REPLICATION_MIN,
        REPLICATION_MAX,
        PIN_NAME,
        METADATA,
    ],
);

pub(crate) fn routes(uploads: Uploads) -> Vec<Route> {
    let post_upload = move |names: Port<dyn NameApi>, meant: TenantMeant, request: Request| {
        post_upload(names, meant, uploads.clone(), request)
    };
    let [publish, read_or_publish] =
        [Scopes::PIN, Scopes::READ].map(|scope| Permission::AnyOf(scope | Scopes::PUBLISH));
    let of_name = |route: Route| {
        route.takes(&[in_path("name", Text, "What its owner calls the name."), TENANT]).fails(&[404, 412])
    };
    let of_followed = |route: Route| {
        route
            .takes(&[
                in_query("path", Text, "A key or a domain below /ipns/, perhaps with a path.").required(),
                TENANT,
            ])
            .fails(&[404, 412])
    };
    let with_settings = |route| {
        of_name(route)
            .takes(&[
                in_query("lifetime", Text, "For how long a record is valid: at first 48h."),
                in_query("ttl", Text, "For how long a record may be cached: at first 1m."),
            ])
            .takes_group(OF_VERSIONS)
            .json::<Name>("The name.")
    };
    vec![
        get("/names", Permission::READ, Own, list_names)
            .operation("listNames", "List the published and the followed names")
            .takes(&[TENANT])
            .lines::<Name>("The names. The operator gets those of all tenants too."),
        of_name(
            get("/names/{name}", read_or_publish, Own, get_name)
                .operation("getName", "See a name with its versions"),
        )
        .json::<Name>("The name."),
        with_settings(
            patch("/names/{name}", Permission::UNPIN, Own, patch_name)
                .operation("editName", "Change the settings of a name"),
        )
        .needs_pin_and_unpin(),
        of_name(
            delete("/names/{name}", Permission::ADMIN, Own, delete_name)
                .operation("removeName", "Remove a name with its key, versions and domains"),
        )
        .details("It needs `force=true`.")
        .takes(&[in_query("force", Text, "Must be \"true\": the key is deleted for good.")])
        .nothing("Done."),
        of_name(
            get("/names/{name}/blocks", publish, Own, list_blocks)
                .operation("listNameBlocks", "List the blocks that an upload can leave out"),
        )
        .details("Each line has a `cid`.")
        .needs_pin_and_unpin()
        .lines::<Resolved>("The blocks of the current version."),
        with_settings(
            post("/names/{name}/publish", publish, Own, post_version)
                .operation("publish", "Publish what a path leads to, once it has its copies"),
        )
        .details("A new name gets a key.")
        .needs_pin_and_unpin()
        .takes(&[WHOLE_PATH]),
        with_settings(
            post("/names/{name}/upload", publish, Own, post_upload)
                .body(Streamed)
                .operation("publishUpload", "Upload a file or folder, and publish it once it has its copies"),
        )
        .details(
            "It takes the form and the options of [`/add`](#adding-content), by default with CID \
                 version 1. With `format=car`, a file that names no root must end with it.",
        )
        .needs_pin_and_unpin()
        .takes(&[ADD_FORMAT, WRAP_WITH_DIRECTORY, UPLOAD_SIZE, crate::parameters::UPLOAD_ID])
        .request_body(
            "As for POST /add. A CAR file that names no root must end with it.",
            json!({ "multipart/form-data": { "schema": { "type": "object" } } }),
        ),
        of_name(
            post("/names/{name}/rollback", publish, Own, post_rollback)
                .operation("rollBack", "Publish an earlier version again"),
        )
        .needs_pin_and_unpin()
        .takes(&[in_query(
            "version",
            Number(Some(0), None),
            "A kept version. The default is the one before the current.",
        )])
        .json::<Name>("The name."),
        of_name(
            post("/names/{name}/export", Permission::ADMIN, Own, post_export)
                .operation("exportKey", "Export the private key of a name"),
        )
        .details("See [keys](names.md#keys).")
        .takes(&[in_query(
            "format",
            OneOf(&["libp2p-protobuf-cleartext", "pem-pkcs8-cleartext"]),
            "The first is the default.",
        )])
        .download("The key."),
        of_name(
            post("/names/{name}/import", Permission::ADMIN, Own, post_import)
                .body(Whole)
                .operation("importKey", "Make a name with a given key"),
        )
        .details("The body has the key.")
        .takes(&[in_query(
            "sequence",
            Number(Some(0), None),
            "The last sequence number that the key has signed.",
        )])
        .request_body("The key, in either format of Kubo.", octet_stream())
        .json::<Name>("The name."),
        of_name(
            post("/names/{name}/domains/{domain}", Permission::ADMIN, Own, post_domain)
                .operation("addDomain", "Serve a name under a domain"),
        )
        .details("It returns what DNS says of the domain.")
        .takes(&[DOMAIN])
        .json::<DomainStatus>("What DNS says of the domain."),
        of_name(
            delete("/names/{name}/domains/{domain}", Permission::ADMIN, Own, delete_domain)
                .operation("removeDomain", "Stop serving a name under a domain"),
        )
        .takes(&[DOMAIN])
        .nothing("Done."),
        of_followed(
            get("/follows", Permission::READ, Own, get_name).operation("getFollowed", "See a followed name"),
        )
        .json::<Name>("The name."),
        of_followed(
            post("/follows", Permission::PIN, Own, post_follow)
                .operation("follow", "Keep whatever a name leads to"),
        )
        .details("It looks the name up now, and does not wait for its content.")
        .needs_pin_and_unpin()
        .takes(&[in_query("every", Text, "How often the name is looked up: at first 5m.")])
        .takes_group(OF_VERSIONS)
        .json::<Name>("The name, just looked up."),
        of_followed(
            delete("/follows", Permission::UNPIN, Own, delete_follow)
                .operation("unfollow", "Stop following a name, and unpin its versions"),
        )
        .nothing("Done."),
    ]
}

/// Reads `/names/{name}` or `/follows?path=…`, and checks that the caller has all `needed` scopes, or publishes this name.
fn name_in(TenantMeant(tenant): TenantMeant, head: &Parts, needed: &[Scopes]) -> Result<NameRef, RestError> {
    let owner = tenant.unwrap_or(Owner::Operator);
    let by = caller(head);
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
    let query = Query::parse(head.uri.query());
    let by = caller(head);
    let duration = |name: &str, range: RangeInclusive<Duration>| {
        let for_tenant =
            SHORTEST_FOR_TENANT.iter().find(|(limited, _)| *limited == name && by.tenant.is_some());
        let ends = [for_tenant.map_or(*range.start(), |(_, shortest)| *shortest), *range.end()];
        let parse = |text| {
            let [least, most] = ends.map(go_duration::print_short);
            let given = go_duration::parse(text);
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
fn reported(report: NameReport) -> Answer {
    Ok(object(StatusCode::OK, &Name::from(report)))
}

/// Only requests that need the scope `admin` reach the audit log by themselves.
fn record(log: &dyn AuditApi, head: &Parts, action: &str, name: &NameRef) {
    log.record(&caller(head), format!("{action} {}", name.label));
}

async fn list_names(Port(names): Port<dyn NameApi>, TenantMeant(tenant): TenantMeant) -> Answer {
    let pages = names.list(tenant).map_ok(|page| page.into_iter().map(Name::from).collect());
    Ok(ndjson::answer(pages.boxed(), push_line).await)
}

async fn get_name(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    reported(names.get(name_in(meant, &head, &[Scopes::READ])?).await?)
}

async fn list_blocks(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    let blocks = names.blocks(name_in(meant, &head, CHANGING)?).await?;
    let lines = blocks.map_ok(|cid| Resolved { cid: CidText::from(cid.to_string()) });
    Ok(ndjson::answer(lines.ready_chunks(1024).map(|page| page.into_iter().collect()).boxed(), push_line)
        .await)
}

async fn post_version(
    Port(pins): Port<dyn PinApi>,
    Port(names): Port<dyn NameApi>,
    meant: TenantMeant,
    head: Parts,
) -> Answer {
    let name = name_in(meant, &head, CHANGING)?;
    let edit = edit_in(&head)?;
    let path = IpfsPath::parse(Query::parse(head.uri.query()).get("path").unwrap_or_default());
    let content = NewContent::Cid(pins.resolve(path.map_err(bad_request)?).await?);
    reported(names.publish(name, content, edit, caller(&head)).await?)
}

async fn post_upload(
    Port(names): Port<dyn NameApi>,
    meant: TenantMeant,
    uploads: Uploads,
    request: Request,
) -> Answer {
    let (head, body) = request.into_parts();
    let name = name_in(meant, &head, CHANGING)?;
    let edit = edit_in(&head)?;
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
    let content = NewContent::Upload(request.into(), pieces);
    reported(names.publish(name, content, edit, caller(&head)).await.map_err(RestError::Upload)?)
}

async fn post_rollback(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    let name = name_in(meant, &head, CHANGING)?;
    let content = NewContent::Earlier(number(&head, "version")?);
    reported(names.publish(name, content, NameEdit::default(), caller(&head)).await?)
}

async fn patch_name(
    Port(audit): Port<dyn AuditApi>,
    Port(names): Port<dyn NameApi>,
    meant: TenantMeant,
    head: Parts,
) -> Answer {
    let name = name_in(meant, &head, CHANGING)?;
    let report = names.edit(name.clone(), edit_in(&head)?, caller(&head)).await?;
    record(&*audit, &head, "edit", &name);
    reported(report)
}

async fn delete_name(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    let name = name_in(meant, &head, &[])?;
    if Query::parse(head.uri.query()).get("force") != Some("true") {
        let address = names.get(name).await?.address;
        let cause = format!(
            "that deletes the key of {address} for good. Export it first, and confirm with force=true"
        );
        return Err(ApiError::Impossible { what: "remove the name", cause }.into());
    }
    names.remove(name, caller(&head)).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn post_export(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    let secret = names.export(name_in(meant, &head, &[])?).await?;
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

async fn post_import(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts, body: Bytes) -> Answer {
    let name = name_in(meant, &head, &[])?;
    let secret = key_file::read(&body).map_err(bad_request)?;
    reported(names.import(name, secret, number(&head, "sequence")?.unwrap_or(0)).await?)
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

async fn post_domain(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    let report = names.add_domain(name_in(meant, &head, &[])?, domain_in(&head)?, caller(&head)).await?;
    Ok(object(StatusCode::OK, &DomainStatus::from(report)))
}

async fn delete_domain(Port(names): Port<dyn NameApi>, meant: TenantMeant, head: Parts) -> Answer {
    names.remove_domain(name_in(meant, &head, &[])?, domain_in(&head)?).await?;
    Ok(empty(StatusCode::NO_CONTENT))
}

async fn post_follow(
    Port(audit): Port<dyn AuditApi>,
    Port(names): Port<dyn NameApi>,
    meant: TenantMeant,
    head: Parts,
) -> Answer {
    let name = name_in(meant, &head, CHANGING)?;
    let report = names.follow(name.clone(), edit_in(&head)?, caller(&head)).await?;
    record(&*audit, &head, "follow", &name);
    reported(report)
}

async fn delete_follow(
    Port(audit): Port<dyn AuditApi>,
    Port(names): Port<dyn NameApi>,
    meant: TenantMeant,
    head: Parts,
) -> Answer {
    let name = name_in(meant, &head, &[])?;
    names.remove(name.clone(), caller(&head)).await?;
    record(&*audit, &head, "unfollow", &name);
    Ok(empty(StatusCode::NO_CONTENT))
}
