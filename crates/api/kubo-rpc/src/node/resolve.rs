//! `resolve` and `dag/resolve`: where a path leads.

use super::{
    error::CallError,
    output::{Output, within},
    path::{ContentPath, Found, Root, below},
    request::Request,
};
use crate::cid_base::CidBase;
use cluster_api_types::kubo::{
    Link,
    content::{ResolvedBlock, ResolvedPath},
};
use cluster_ipns::{IpnsName, NameError, Resolved};
use futures_util::TryFutureExt;
use tokio::time::Instant;

pub(super) async fn to_path(mut request: Request) -> Result<Output, CallError> {
    let deadline = lookup_deadline("resolve", &request)?;
    let mut text = request.first("name").await?;
    let ContentPath { root, root_text, names, is_ipld } = ContentPath::parse(&text)?;
    match root {
        Root::Name(name) if request.switch(&["recursive", "r"])? == Some(false) => {
            let path = within(deadline, Box::pin(one_step(name, &names, &request)).err_into()).await?;
            return Ok(Output::object(&ResolvedPath { path }));
        }
        Root::Name(name) => {
            text = within(deadline, Box::pin(all_steps(name, &names, &request)).err_into()).await?
        }
        Root::Cid(_) if request.arguments.text(&["cid-base"]).is_none() => {
            request.base = CidBase::like(&root_text)
        }
        Root::Cid(_) => {}
    }
    let Found { cid, inside } = request.find(&text).await?;
    let path =
        format!("/{}/{}{}", if is_ipld { "ipld" } else { "ipfs" }, request.text_of(&cid), below(&inside));
    Ok(Output::object(&ResolvedPath { path }))
}

/// Reads the options for the DHT.
pub(super) fn lookup_deadline(command: &str, request: &Request) -> Result<Option<Instant>, CallError> {
    // A lookup ends after 16 records, which is also Kubo's default, and enough for whoever asks for fewer.
    let is_other_count = |(name, value): (&str, &str)| {
        ["dht-record-count", "dhtrc"].contains(&name) && !matches!(value.parse(), Ok(1..=16))
    };
    if request.arguments.options().any(is_other_count) {
        return Err(CallError::left_out(command, "dht-record-count"));
    }
    let limit = request.duration(&["dht-timeout", "dhtt"])?.filter(|limit| !limit.is_zero());
    Ok(limit.and_then(|limit| Instant::now().checked_add(limit)))
}

pub(super) async fn all_steps(
    name: IpnsName,
    names: &[String],
    request: &Request,
) -> Result<String, NameError> {
    let Resolved { root, path, .. } =
        request.content.names.resolve(&name, names.join("/").as_bytes()).await?;
    let path = (!path.is_empty()).then(|| String::from_utf8_lossy(&path).into_owned());
    Ok(format!("/ipfs/{root}{}", below(path.as_slice())))
}

pub(super) async fn one_step(
    name: IpnsName,
    names: &[String],
    Request { content, .. }: &Request,
) -> Result<String, NameError> {
    if content.denylist.denies_name(&name, names.join("/").as_bytes()) {
        return Err(NameError::Denied(name));
    }
    let value = match name {
        IpnsName::Key(key) => content.names.record(key).await?.value().to_owned(),
        IpnsName::Domain(domain) => content.names.link(&domain).await?.0,
    };
    Ok(value.trim_end_matches('/').to_owned() + &below(names))
}

pub(super) async fn to_block(mut request: Request) -> Result<Output, CallError> {
    let Found { cid, inside } = request.find(&request.first("ref").await?).await?;
    Ok(Output::object(&ResolvedBlock { cid: Link { cid: cid.to_string().into() }, rem_path: below(&inside) }))
}
