//! The background job of the embedded node (reference/observability.md#background-jobs).

use cluster_core::{
    PinKey,
    ports::{ClusterApi, cluster_api::Scope},
};
use cluster_node::Node;
use cluster_peer::Peer;
use cluster_runtime::{Rounds, pause_after};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_secs(1);

const AFTER_FAILURE: Duration = Duration::from_secs(60);

/// Lets the node verify blocks and collect garbage, and has the tracker fetch the pins that lost a block.
pub(super) struct NodeUpkeep {
    pub(super) node: Node,
    pub(super) peer: Peer,
}

impl Rounds for NodeUpkeep {
    async fn round(&mut self) -> Duration {
        let began = Instant::now();
        match self.node.upkeep().await {
            Ok(broken) => {
                for cid in broken {
                    tracing::warn!(target: "node", %cid, "a pin has lost a block; fetching it again");
                    // If this fails, the tracker's regular check finds the pin.
                    _ = self.peer.recover(PinKey::from_cid(&cid), Scope::Local).await;
                }
                pause_after(began, LOOK_EVERY)
            }
            Err(error) => {
                tracing::warn!(target: "node", %error, "cannot verify blocks or collect garbage; trying again later");
                pause_after(began, AFTER_FAILURE)
            }
        }
    }
}
