//! Repinning: reallocates the pins of peers that have stopped sending pings. The peer responsible for each pin is
//! chosen as in Go IPFS Cluster (reference/behaviour.md#repinning-and-expiry).

use super::{Loss, Pinning};
use crate::turns::{TurnDelay, Turns};
use cluster_core::{PeerId, ports::cluster_api::Alert};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, MissedTickBehavior, interval},
};

/// A peer whose ping has expired.
struct Silent {
    peer: PeerId,
    since: Instant,
    /// The live members at the last reallocation attempt; `None` until every peer has had its turn to reallocate. Once
    /// set, no further attempt is made until the live members change.
    settled_with: Option<Vec<PeerId>>,
}

impl Pinning {
    /// Reallocates the pins of peers whose ping expired, as reported on `alerts`. For each pin, the trusted peer
    /// closest to the CID by hash distance acts immediately, and the others wait their turn. Retries on every
    /// membership change until the silent peer returns. Runs until `alerts` closes.
    pub async fn repin(self: Arc<Self>, mut alerts: mpsc::Receiver<Alert>, check_interval: Duration) {
        // Peers detect an expired ping up to one `check_interval` apart, so each peer's turn must last longer than
        // that.
        let delay = TurnDelay { ours: 2 * check_interval, other: 4 * check_interval };
        let mut silent: Vec<Silent> = Vec::new();
        let mut ticks = interval(check_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                alert = alerts.recv() => {
                    let Some(alert) = alert else { return };
                    let peer = alert.metric.peer;
                    silent.retain(|silent| silent.peer != peer);
                    silent.push(Silent { peer, since: Instant::now(), settled_with: None });
                }
                _ = ticks.tick(), if !silent.is_empty() => {}
            }
            // Determine the live peers from their pings, because Raft's member list also includes peers that are down.
            let heard = self.roster.heard();
            silent.retain(|silent| !heard.contains(&silent.peer) && !self.roster.is_forgotten(&silent.peer));
            for silent in silent.iter_mut().filter(|silent| silent.settled_with.as_ref() != Some(&heard)) {
                self.repin_from(silent, delay, &heard).await;
            }
        }
    }

    async fn repin_from(&self, silent: &mut Silent, delay: TurnDelay, heard: &[PeerId]) {
        let turns = Turns::of(&self.roster.local, &*self.consensus, &*self.network, delay);
        let waited = silent.since.elapsed();
        match self.reallocate(Loss::Silent(silent.peer), |cid| turns.wait(cid) <= waited).await {
            Ok(()) if waited >= turns.longest() => silent.settled_with = Some(heard.to_vec()),
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(
                    target: "cluster", peer = %silent.peer, %error,
                    "cannot reallocate the pins of an unresponsive peer; trying again"
                );
            }
        }
    }
}
