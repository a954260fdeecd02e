//! The background job of the embedded node (reference/observability.md#background-jobs).

use super::node_pins::NodePins;
use cluster_core::{
    Cid, PinKey,
    ports::{ClusterApi, cluster_api::Scope},
};
use cluster_peer::Peer;
use cluster_runtime::{Rounds, pause_after};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The space of an unpin is offered only after the next round, so a long round must not put that off for long.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

const AFTER_FAILURE: Duration = Duration::from_secs(60);

/// Lets the node verify and count its blocks, and has the tracker fetch the pins that lost a block.
pub(super) struct NodeUpkeep {
    pub(super) pins: NodePins,
    pub(super) peer: Peer,
    /// Pins that lost a block, and of which it is not known yet whether the pinset wants them.
    pub(super) broken: BTreeSet<Cid>,
}

impl Rounds for NodeUpkeep {
    async fn round(&mut self) -> Duration {
        let began = Instant::now();
        match self.pins.node.upkeep().await {
            Ok(broken) => {
                for cid in broken {
                    tracing::warn!(target: "node", %cid, "a pin has lost a block; fetching it again");
                    // If this fails, the tracker's regular check finds the pin.
                    _ = self.peer.recover(PinKey::from_cid(&cid), Scope::Local).await;
                    self.broken.insert(cid);
                }
                self.pins.abandon_unwanted(&mut self.broken).await;
                pause_after(began, LOOK_EVERY).min(LONGEST_PAUSE)
            }
            Err(error) => {
                tracing::warn!(target: "node", %error, "cannot verify blocks or collect garbage; trying again later");
                pause_after(began, AFTER_FAILURE)
            }
        }
    }
}
