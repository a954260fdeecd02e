//! `pin/verify`: reads the recursive pins that are allocated to this peer from its own disk.

use super::{
    dag_walk::DagWalk,
    error::CallError,
    output::{Output, produced},
    request::Request,
};
use crate::answer::line;
use cluster_api_types::kubo::content::{BadBlock, VerifiedPin};
use cluster_core::{Cid, Pin, PinDepth, PinKind, PinKindFilter, ports::cluster_api::ApiError};
use cluster_unixfs::{LongCid, cid_format::lengthen};
use futures_util::TryStreamExt;

/// The check of a pin ends after so many bad blocks.
const MAX_BAD_BLOCKS: usize = 1000;

pub(super) fn verify(request: Request) -> Result<Output, CallError> {
    let is_verbose = request.is_on(&["verbose"])?;
    let is_quiet = request.is_on(&["quiet", "q"])?;
    if is_verbose && is_quiet {
        return Err(CallError::Usage("the --verbose and --quiet options can not be used at the same time"));
    }
    Ok(Output::Lines(produced(|sink| async move {
        let service = &request.service;
        service.cluster.consistency.check_readable().await?;
        // Not the node's own list, which leaves out the pins that it knows to be broken.
        let mut pages = service.cluster.pinset.allocations(PinKindFilter::parse("pin,meta-pin").0);
        while let Some(mut pins) = pages.try_next().await? {
            pins.retain(|pin| {
                pin.depth != PinDepth::DIRECT
                    && (pin.allocations.is_empty() || pin.allocations.contains(&service.peer))
            });
            for pin in pins {
                let Some(held) = held_here(&pin, &request).await? else { continue };
                let mut bad = Vec::new();
                for cid in &held {
                    bad.extend(bad_blocks(lengthen(cid), &request).await?);
                    bad.truncate(MAX_BAD_BLOCKS);
                }
                let ok = bad.is_empty();
                let bad_nodes = if is_quiet { Vec::new() } else { bad };
                if is_verbose || !ok {
                    sink.send(line(&VerifiedPin { cid: request.base.write(&pin.cid).into(), ok, bad_nodes }))
                        .await;
                }
            }
        }
        Ok(())
    })))
}

/// Lists the pin itself, or those of its shards that this peer holds.
async fn held_here(pin: &Pin, Request { service, .. }: &Request) -> Result<Option<Vec<Cid>>, CallError> {
    if pin.kind == PinKind::Data {
        return Ok(Some(vec![pin.cid]));
    }
    let parts = match service.cluster.shards()?.parts(pin.key()).await {
        Err(ApiError::NotFound(_)) => return Ok(None),
        parts => parts?.try_concat().await?,
    };
    let held =
        Vec::from_iter(parts.iter().filter(|it| it.holders.contains(&service.peer)).map(|it| it.part.cid));
    Ok((!held.is_empty()).then_some(held))
}

async fn bad_blocks(root: LongCid, request: &Request) -> Result<Vec<BadBlock>, CallError> {
    let mut walk = DagWalk::new(root);
    let mut bad = Vec::new();
    while bad.len() < MAX_BAD_BLOCKS
        && let Some(cid) = walk.next_or_again()
    {
        let followed = match request.content.local.get_block(cid).await {
            Ok(Some(block)) => walk.follow(&cid, &block),
            Ok(None) => Err(CallError::NotFound(cid.into())),
            Err(error) => Err(error.into()),
        };
        match followed {
            Ok(()) => {}
            Err(limit @ CallError::Limit { .. }) => return Err(limit),
            Err(error) => bad.push(BadBlock { cid: request.text_of(&cid).into(), err: error.to_string() }),
        }
    }
    Ok(bad)
}
