//! Makes "pinned" mean that a peer has the content, for a caller that sets a limit or `offline`. Such a program may drop its own copy.

use super::{
    dag_walk::DagWalk,
    error::CallError,
    request::{OFFLINE, Request},
};
use crate::{arguments::Arguments, error::ProxyError, service::Service};
use cluster_core::{
    pin::{Pin, PinDepth},
    ports::{
        PinApi, PinsetApi, StatusApi,
        cluster_api::{ClusterApi, PinRequest, Scope},
        content::DagScope,
    },
    status::TrackerStatus,
};
use cluster_unixfs::cid_format::lengthen;
use http::request::Parts;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// So much is read before the pin is made. Reading all would fetch a large DAG twice.
pub(super) const READ_FIRST: usize = 32 << 20;

/// Most pins are done by then, and their content need not be read again.
const CHECK_AFTER: Duration = Duration::from_secs(5);

const MAX_DELAY: Duration = Duration::from_secs(1);

/// Without a limit from the caller, so long is the status polled while no holder works on the pin.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// The ports that make a pin and wait for it.
#[derive(Clone, Copy)]
pub(crate) struct PinPorts<'a> {
    pub(crate) pins: &'a dyn PinApi,
    pub(crate) pinset: &'a dyn PinsetApi,
    statuses: &'a dyn StatusApi,
}

impl<'a> From<&'a ClusterApi> for PinPorts<'a> {
    fn from(api: &'a ClusterApi) -> Self {
        Self { pins: &*api.pins, pinset: &*api.pinset, statuses: &*api.statuses }
    }
}

/// Makes a pin, and waits for it if the call or the configuration asks for that.
pub(crate) async fn pin(
    service: &Arc<Service>,
    api: PinPorts<'_>,
    head: &Parts,
    new: PinRequest,
) -> Result<(), ProxyError> {
    around(service, api, head, &new.pin.clone(), async { Ok(api.pins.pin(new).await.map(drop)?) }).await
}

/// Like [`pin`], for content that the call has brought.
pub(super) async fn pin_uploaded(
    service: &Arc<Service>,
    api: PinPorts<'_>,
    head: &Parts,
    new: PinRequest,
) -> Result<(), ProxyError> {
    around(service, api, head, &new.pin.clone(), async { Ok(api.pins.pin_uploaded(new).await?) }).await
}

/// Like [`pin`], for any `change` that makes `pin`.
pub(crate) async fn around(
    service: &Arc<Service>,
    api: PinPorts<'_>,
    head: &Parts,
    pin: &Pin,
    change: impl Future<Output = Result<(), ProxyError>>,
) -> Result<(), ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let has_limit = arguments.time_limit().is_some();
    let waits = has_limit
        || arguments.switch(OFFLINE) == Some(true)
        || service.node.as_ref().is_some_and(|node| node.parts.waits_for_pins);
    let Some(mut request) = (if waits { Request::beside(service, head)? } else { None }) else {
        return change.await;
    };
    // Until the holder of a direct pin hears of the change, it still reports "pinned".
    let was_direct =
        api.pinset.allocation(pin.key()).await.is_ok_and(|(old, _)| old.depth == PinDepth::DIRECT);
    let bytes = if was_direct || request.is_offline() { usize::MAX } else { READ_FIRST };
    // First, because a failed call cannot take its pin back: another caller may rely on it by then.
    while request.is_offline() || pin.options.origins.is_empty() {
        match Box::pin(read(&mut request, pin, bytes)).await {
            Err(CallError::NotFound(_)) if has_limit && !request.is_offline() => sleep(MAX_DELAY).await,
            outcome => {
                outcome?;
                break;
            }
        }
    }
    change.await?;
    let pinned = Box::pin(until_pinned(api.statuses, pin, has_limit));
    if has_limit || !pin.options.origins.is_empty() {
        pinned.await
    } else {
        unless_missing(&mut request, pin, pinned).await?
    }
}

/// Awaits `pinned`, but fails if the cluster lacks a block of `pin` and nobody else can be asked. The holders would search for minutes.
pub(super) async fn unless_missing<T>(
    request: &mut Request,
    pin: &Pin,
    pinned: impl Future<Output = T>,
) -> Result<T, CallError> {
    let is_isolated =
        request.is_offline() || !request.node.swarm().is_ok_and(|swarm| !swarm.connections().is_empty());
    let check = Box::pin(async {
        sleep(CHECK_AFTER).await;
        read(request, pin, usize::MAX).await
    });
    tokio::select! {
    outcome = pinned => Ok(outcome),
    Err(missing @ CallError::NotFound(_)) = check, if is_isolated => Err(missing),
    }
}

/// Fails if the first `limit` bytes of the content of `pin` cannot be had.
pub(super) async fn read(request: &mut Request, pin: &Pin, limit: usize) -> Result<(), CallError> {
    let root = lengthen(&pin.cid);
    let mut bytes = 0;
    let mut walk = DagWalk::new(root);
    request.ignore_denylists();
    request.blocks.begin(root, Vec::new(), DagScope::Block);
    request.blocks.read_ahead(&root, pin.depth.into());
    while let Some(cid) = walk.next_or_again().filter(|_| bytes < limit) {
        let block = request.block(&cid).await?;
        bytes += block.len();
        if pin.depth != PinDepth::DIRECT {
            walk.follow(&cid, &block)?;
        }
    }
    Ok(())
}

async fn until_pinned(statuses: &dyn StatusApi, pin: &Pin, has_limit: bool) -> Result<(), ProxyError> {
    let began = Instant::now();
    let mut worked = Instant::now();
    let mut scope = Scope::Local;
    loop {
        let peers = statuses.status(pin.key(), scope).await?.peers;
        let any = |status| peers.iter().any(|peer| peer.status == status);
        if any(TrackerStatus::Pinned) {
            return Ok(());
        }
        if any(TrackerStatus::Pinning) || any(TrackerStatus::PinQueued) {
            worked = Instant::now();
        }
        let is_final = peers.iter().any(|peer| peer.error.starts_with("over the quota"));
        if is_final || (!has_limit && worked.elapsed() >= MAX_IDLE) {
            let cause = peers
                .iter()
                .map(|peer| peer.error.as_str())
                .find(|error| !error.is_empty())
                .unwrap_or("no peer is fetching it");
            return Err(ProxyError::Node(format!("{} is not pinned yet: {cause}", pin.cid)));
        }
        // Asking the others costs seconds if one of them is frozen.
        if any(TrackerStatus::Remote) || began.elapsed() >= MAX_DELAY {
            scope = Scope::Cluster;
        }
        sleep((began.elapsed() / 4).clamp(Duration::from_millis(2), MAX_DELAY)).await;
    }
}
