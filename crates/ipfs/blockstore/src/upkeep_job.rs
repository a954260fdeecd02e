//! The background job of the embedded node (reference/observability.md#background-jobs).

use crate::node_pins::NodePins;
use cluster_core::{
    Cid, PinKey,
    ports::{BoxFuture, StatusApi, cluster_api::Scope},
};
use cluster_runtime::{delay_after, round};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

const SHORTEST_DELAY: Duration = Duration::from_secs(1);

/// The space of an unpin is offered only after the next round, so a long round must not put that off for long.
const LONGEST_DELAY: Duration = Duration::from_secs(10);

const AFTER_FAILURE: Duration = Duration::from_secs(60);

/// Runs the job that lets the node verify and count its blocks, and has the tracker fetch the pins that lost a block.
/// `on_loss` must start a comparison of all pins, which finds those that the tracker could not be told of.
pub fn run(
    pins: NodePins,
    statuses: Arc<dyn StatusApi>,
    on_loss: impl Fn() + Send + Sync + 'static,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // Pins that lost a block, and of which it is not known yet whether the pinset wants them.
        let mut broken = BTreeSet::new();
        loop {
            let pause = round(upkeep(&pins, &*statuses, &mut broken, &on_loss)).await;
            _ = tokio::time::timeout(pause, pins.node.store.disks.shared.has_work.notified()).await;
        }
    })
}

/// Does one round, and returns the pause after it.
async fn upkeep(
    pins: &NodePins,
    statuses: &dyn StatusApi,
    broken: &mut BTreeSet<Cid>,
    on_loss: &(dyn Fn() + Sync),
) -> Duration {
    let began = Instant::now();
    match pins.node.upkeep().await {
        Ok(newly_broken) => {
            for cid in newly_broken {
                tracing::warn!(target: "node", %cid, "a pin has lost a block; fetching it again, unless its disk is awaited");
                _ = statuses.recover(PinKey::from_cid(&cid), Scope::Local).await;
                broken.insert(cid);
                on_loss();
            }
            pins.abandon_unwanted(broken).await;
            delay_after(began, SHORTEST_DELAY).min(LONGEST_DELAY)
        }
        Err(error) => {
            tracing::warn!(target: "node", %error, "cannot verify blocks or collect garbage; trying again later");
            // Only a round notices that a quota has been raised.
            delay_after(began, if error.is_no_room() { AFTER_FAILURE / 4 } else { AFTER_FAILURE })
        }
    }
}
