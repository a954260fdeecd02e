//! `name/publish` and `name/resolve`.

use super::pin_wait;
use super::{
    error::{CallError, NamingError},
    keyring::{Keyring, SELF},
    output::{Output, within},
    path::as_root,
    path::{ContentPath, Root},
    request::Request,
    resolve::{all_steps, lookup_deadline, one_step},
};
use crate::answer::line;
use cluster_api_server::ipns_limits::{LEAST_LIFETIME_OF_TENANT, LIFETIME, TTL};
use cluster_api_types::kubo::{content::ResolvedPath, keys::Published};
use cluster_core::pin::Pin;
use cluster_core::{
    access::Scopes,
    go_duration,
    naming::Name,
    ports::{
        cluster_api::ApiError,
        name_api::{NameEdit, NameReport, NewContent},
    },
};
use cluster_ipns::IpnsName;
use cluster_ipns::{IpnsRecord, NameError};
use std::{sync::Arc, time::Duration};

pub(super) async fn publish(mut request: Request) -> Result<Output, CallError> {
    check_options(&request)?;
    let text = request.first("ipfs-path").await?;
    let keys = Keyring::of(&request)?;
    let is_operator = keys.by.tenant.is_none();
    let own_id = request.node.parts.key.public().to_peer_id();
    let given = request.arguments.text(&["key", "k"]).unwrap_or(SELF);
    let means_node = is_operator && (given == SELF || IpnsName::key(given) == Some(own_id));
    // After `ipfs adopt --peer-id`, the node's key is that of a name.
    let needs_alias = means_node && keys.all().await?.iter().all(|report| report.name.key != Some(own_id));
    let known = key_meant(&keys, if needs_alias { SELF } else { given }).await?;
    let name = keys.name(&known.0)?;
    let edit = edit_in(&request, &keys, known.1.as_ref())?;
    let by = keys.by;
    let cid = match ContentPath::parse(&text)? {
        // A version is content, and would not follow the other name.
        ContentPath { root: Root::Name(_), .. } => {
            return Err(CallError::LeftOut("name publish /ipns/<name>".to_owned()));
        }
        _ => match request.find(&text).await? {
            found if found.inside.is_empty() => found.cid,
            _ => return Err(CallError::Usage("a name cannot lead to a value inside of a block")),
        },
    };
    // The version waits for its copies, which is in vain if nobody has the content.
    let pin = Pin::new(as_root(&cid)?);
    let service = request.service.clone();
    pin_wait::read(&mut request, &pin, pin_wait::READ_FIRST).await?;
    let published = service.cluster.names()?.publish(name, NewContent::Cid(pin.cid), edit, by);
    let report = pin_wait::unless_missing(&mut request, &pin, published).await??;
    if needs_alias {
        Box::pin(point_node_at(&request, &report.address)).await?;
    }
    let name = report.address.trim_start_matches("/ipns/").to_owned();
    Ok(Output::object(&Published { name, value: format!("/ipfs/{cid}") }))
}

/// Makes `/ipns/<the node's ID>` lead to `address`. `self` cannot have the node's key: all peers share it, and its address is given out.
async fn point_node_at(request: &Request, address: &str) -> Result<(), CallError> {
    let key = &*request.node.parts.key;
    let names = &request.node.offline.names;
    let id = key.public().to_peer_id();
    if names.record(id).await.is_ok_and(|record| record.value() == address) {
        return Ok(());
    }
    // It does not expire, so that it outlasts the peer, which alone could renew it.
    let record = IpnsRecord::sign(
        key,
        address,
        cluster_runtime::now().0,
        "2200-01-01T00:00:00.000000000Z",
        Duration::from_mins(5),
    );
    if let Some(record) = IpnsRecord::stored(id, &record)
        && let Err(error) = names.keep(record).await
    {
        tracing::warn!(target: "ipfsproxy", %error, "cannot point the node's own IPNS name at the name self");
    }
    Ok(())
}

fn check_options(request: &Request) -> Result<(), CallError> {
    if request.is_offline() && request.node.swarm().is_ok() {
        // A public node announces every record.
        Err(CallError::left_out("name/publish", "offline"))
    } else if request.switch(&["v1compat"])? == Some(false) {
        Err(CallError::left_out("name/publish", "v1compat=false"))
    } else if request.is_on(&["allow-offline"])? && request.is_on(&["allow-delegated"])? {
        Err(CallError::Usage("cannot use both --allow-offline and --allow-delegated flags"))
    } else {
        Ok(())
    }
}

/// Finds a key by its name or its address, and checks that the caller may publish it. Returns what it is called, and its row.
/// Only `self` and the name of a token are made by their first publication.
async fn key_meant(keys: &Keyring<'_>, text: &str) -> Result<(String, Option<Name>), CallError> {
    let mut found = keys.find(text).await?;
    if let Some(key) = IpnsName::key(text).filter(|_| found.is_none()) {
        found = keys.all().await?.into_iter().find(|report| report.name.key == Some(key));
    }
    let label = found.as_ref().map_or(text, |report| report.name.label.as_str());
    let is_own = keys.by.publishes.as_ref().is_some_and(|own| own.as_str() == label);
    if !is_own {
        keys.check(&[Scopes::PIN, Scopes::UNPIN], "publish this name").map_err(|refusal| {
            match &keys.by.publishes {
                Some(own) => ApiError::NotForTenant(format!("this token may publish only the name {own}")),
                None => refusal,
            }
        })?;
    }
    match found {
        Some(NameReport { called, name, .. }) => Ok((called, Some(name))),
        None if is_own || text == SELF => Ok((text.to_owned(), None)),
        None if IpnsName::key(text).is_none() => Err(CallError::Usage("no key by the given name was found")),
        None => Err(CallError::Usage("no key by the given name or PeerID was found")),
    }
}

fn edit_in(request: &Request, keys: &Keyring<'_>, name: Option<&Name>) -> Result<NameEdit, CallError> {
    let duration = |names: &[&'static str], least: Duration, most: Duration| match request.duration(names)? {
        Some(given) if !(least..=most).contains(&given) => {
            let [least, most] = [least, most].map(go_duration::print_short);
            Err(CallError::from(NamingError::Duration { option: names[0], least, most }))
        }
        given => Ok(given.map(|given| Duration::from_secs(given.as_secs()))),
    };
    let least = if keys.by.tenant.is_some() { LEAST_LIFETIME_OF_TENANT } else { *LIFETIME.start() };
    let lifetime = duration(&["lifetime", "t"], least, *LIFETIME.end())?;
    let ttl = duration(&["ttl"], Duration::ZERO, *TTL.end())?;
    // The TTL in a record is capped at its lifetime anyway.
    if let Some((ttl, lifetime)) = ttl.zip(lifetime).filter(|(ttl, lifetime)| ttl > lifetime)
        && !request.has_old_default("ttl")
    {
        return Err(NamingError::LongTtl(go_duration::print(ttl), go_duration::print(lifetime)).into());
    }
    let sequence = request.arguments.number(&["sequence"])?.map(|given| u64::try_from(given).unwrap_or(0));
    if sequence.is_some_and(|given| given <= name.map_or(0, Name::sequence)) {
        return Err(CallError::Usage("sequence number must be greater than the current record sequence"));
    }
    if sequence.is_some() {
        // The highest number would end the name for good.
        keys.check(&[Scopes::ADMIN], "choose a sequence number")?;
    }
    // Programs repeat their settings in every call.
    let lifetime = lifetime.filter(|given| name.is_none_or(|name| name.settings.lifetime != *given));
    let ttl = ttl.filter(|given| name.is_none_or(|name| name.settings.ttl != *given));
    let allowed = keys.check(&[Scopes::UNPIN], "change the settings of a name");
    let [lifetime, ttl] = [("lifetime", lifetime), ("ttl", ttl)]
        .map(|(option, given)| given.filter(|_| allowed.is_ok() || !request.has_old_default(option)));
    if lifetime.or(ttl).is_some() {
        allowed?;
    }
    Ok(NameEdit { lifetime, ttl, sequence, ..NameEdit::default() })
}

pub(super) async fn resolve(mut request: Request) -> Result<Output, CallError> {
    let deadline = lookup_deadline("name/resolve", &request)?;
    let text = match request.arguments.plain().into_iter().next() {
        Some(text) if text.starts_with('/') || text.contains("://") => text,
        Some(name) => format!("/ipns/{name}"),
        None => {
            Keyring::of(&request)?
                .find(SELF)
                .await?
                .ok_or(CallError::Usage("could not resolve name"))?
                .address
        }
    };
    let ContentPath { root: Root::Name(name), names, .. } = ContentPath::parse(&text)? else {
        return Err(CallError::invalid("IPNS name", &text));
    };
    if request.is_on(&["nocache", "n"])? {
        let fresh =
            request.content.names.for_visitors(request.content.denylist.clone(), !request.is_offline());
        Arc::make_mut(&mut request.content).names = fresh;
    }
    let is_recursive = request.switch(&["recursive", "r"])? != Some(false);
    let lookup = async {
        let path = if is_recursive {
            all_steps(name, &names, &request).await
        } else {
            one_step(name, &names, &request).await
        };
        Ok(path?)
    };
    let path = match within(deadline, Box::pin(lookup)).await {
        // As with Kubo, the stream just has no result.
        Err(CallError::Name(NameError::NoRecord(_))) if request.is_on(&["stream", "s"])? => {
            return Ok(Output::lines(Vec::new()));
        }
        path => path?,
    };
    let resolved = ResolvedPath { path };
    Ok(if request.is_on(&["stream", "s"])? {
        Output::lines(vec![line(&resolved)])
    } else {
        Output::object(&resolved)
    })
}
