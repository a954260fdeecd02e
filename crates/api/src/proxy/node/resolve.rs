//! `resolve` and `dag/resolve`: where a path leads.

use super::{
    error::CallError,
    output::Output,
    path::{ContentPath, Found, Root, below},
    request::Request,
};
use crate::proxy::cid_base::CidBase;
use cluster_api_types::kubo::{
    Link,
    content::{ResolvedBlock, ResolvedPath},
};
use cluster_names::{IpnsName, NameError};

pub(super) async fn to_path(mut request: Request) -> Result<Output, CallError> {
    let text = request.first("name").await?;
    let ContentPath { root, root_text, names, is_ipld } = ContentPath::parse(&text)?;
    match root {
        Root::Name(name) if request.switch(&["recursive", "r"])? == Some(false) => {
            return Ok(Output::object(&ResolvedPath { path: one_step(name, &names, &request).await? }));
        }
        Root::Cid(_) if request.arguments.text(&["cid-base"]).is_none() => {
            request.base = CidBase::like(&root_text)
        }
        _ => {}
    }
    let Found { cid, inside } = request.find(&text).await?;
    let path =
        format!("/{}/{}{}", if is_ipld { "ipld" } else { "ipfs" }, request.text_of(&cid), below(&inside));
    Ok(Output::object(&ResolvedPath { path }))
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
