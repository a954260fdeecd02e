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
const READ_FIRST: usize = 32 << 20;

const MAX_DELAY: Duration = Duration::from_secs(1);

/// Without a limit from the caller, so long is the status polled while no holder works on the pin.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// Makes a pin, and waits for it if the call or the configuration asks for that.
pub(crate) async fn pin(
    service: &Arc<Service>,
    api: &dyn ClusterApi,
    head: &Parts,
    new: PinRequest,
) -> Result<(), ProxyError> {
    around(service, api, head, &new.pin.clone(), async { Ok(api.pin(new).await.map(drop)?) }).await
}

/// Like [`pin`], for any `change` that makes `pin`.
pub(crate) async fn around(
    service: &Arc<Service>,
    api: &dyn ClusterApi,
    head: &Parts,
    pin: &Pin,
    change: impl Future<Output = Result<(), ProxyError>>,
) -> Result<(), ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let has_limit = super::common_options::time_limit(&arguments).is_some();
    let waits = has_limit
        || arguments.switch(OFFLINE) == Some(true)
        || service.node.as_ref().is_some_and(|node| node.parts.waits_for_pins);
    let Some(mut request) = (if waits { Request::beside(service, head)? } else { None }) else {
        return change.await;
    };
    // First, because a failed call cannot take its pin back: another caller may rely on it by then.
    while request.is_offline() || pin.options.origins.is_empty() {
        match Box::pin(read(&mut request, pin)).await {
            Err(CallError::NotFound(_)) if has_limit && !request.is_offline() => sleep(MAX_DELAY).await,
            outcome => {
                outcome?;
                break;
            }
        }
    }
    change.await?;
    Box::pin(until_pinned(api, pin, has_limit)).await
}

/// Fails if the content of `pin` cannot be had. Unless the request is offline, only its start is tried.
pub(super) async fn read(request: &mut Request, pin: &Pin) -> Result<(), CallError> {
    let (root, mut bytes) = (lengthen(&pin.cid), 0);
    let mut walk = DagWalk::new(root);
    request.blocks = cluster_gateway::blocks::Blocks::new(request.content.clone(), false).uncached();
    request.blocks.begin(root, Vec::new(), DagScope::Block);
    request.blocks.read_ahead(&root, pin.depth.into());
    while let Some(cid) = walk.next_or_again().filter(|_| bytes < READ_FIRST || request.is_offline()) {
        let block = request.block(&cid).await?;
        bytes += block.len();
        if pin.depth != PinDepth::DIRECT {
            walk.follow(&cid, &block)?;
        }
    }
    Ok(())
}

async fn until_pinned(api: &dyn ClusterApi, pin: &Pin, has_limit: bool) -> Result<(), ProxyError> {
    let (began, mut worked, mut scope) = (Instant::now(), Instant::now(), Scope::Local);
    loop {
        let peers = api.status(pin.key(), scope).await?.peers;
        let any = |status| peers.iter().any(|peer| peer.status == status);
        if any(TrackerStatus::Pinned) {
            return Ok(());
        }
        if any(TrackerStatus::Pinning) || any(TrackerStatus::PinQueued) {
            worked = Instant::now();
        }
        if !has_limit && worked.elapsed() >= MAX_IDLE {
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
