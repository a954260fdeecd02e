//! `routing/findprovs` and `routing/provide`, on the public network.

use super::{
    dag_walk::DagWalk,
    error::CallError,
    output::Output,
    path::{ContentPath, Root},
    request::Request,
};
use crate::answer::line;
use cluster_api_types::kubo::network::{Provider, RoutingEvent};
use cluster_ipns::FoundPeer;
use cluster_unixfs::{LongCid, cid_format::shorten};
use futures_util::{StreamExt, stream};
use std::{collections::HashSet, future::ready};

/// The type of the event that names a provider.
const PROVIDER: u8 = 4;

pub(super) async fn find_providers(request: Request) -> Result<Output, CallError> {
    let public = request.content.public.clone().ok_or(CallError::NotPublic)?;
    let wanted @ 1.. = request.arguments.number(&["num-providers", "n"])?.unwrap_or(20) else {
        return Err(CallError::Usage("number of providers must be greater than 0"));
    };
    let cid = cid_in(&request.first("key").await?)?;
    request.check_allowed(&cid)?;
    let own = request.content.local.has_block(cid).await?.then(|| public.this_peer());
    let others = stream::iter(shorten(&cid).map(|cid| public.providers(cid))).flatten();
    let mut named = HashSet::new();
    let found = stream::iter(own).chain(others).filter(move |peer| ready(named.insert(peer.id)));
    let lines = found.take(wanted as usize).map(|FoundPeer { id, addresses }| {
        let provider =
            Provider { id: id.to_string(), addrs: addresses.iter().map(ToString::to_string).collect() };
        Ok(line(&RoutingEvent { r#type: PROVIDER, responses: vec![provider], ..RoutingEvent::default() }))
    });
    Ok(Output::Lines(lines.boxed()))
}

pub(super) async fn provide(request: Request) -> Result<Output, CallError> {
    let swarm = request.node.swarm()?;
    let is_recursive = request.is_on(&["recursive", "r"])?;
    for text in request.all("key").await? {
        let mut walk = DagWalk::new(cid_in(&text)?);
        while let Some(cid) = walk.next_new()? {
            request.check_allowed(&cid)?;
            let block =
                request.content.local.get_block(cid).await?.ok_or_else(|| CallError::NotHere(cid.into()))?;
            if is_recursive {
                walk.follow(&cid, &block)?;
            }
            if let Some(cid) = shorten(&cid) {
                swarm.announce(cid).await;
            }
        }
    }
    Ok(Output::lines(Vec::new()))
}

fn cid_in(text: &str) -> Result<LongCid, CallError> {
    match ContentPath::parse(text)? {
        ContentPath { root: Root::Cid(cid), names, .. } if names.is_empty() => Ok(cid),
        _ => Err(CallError::invalid("CID", text)),
    }
}
