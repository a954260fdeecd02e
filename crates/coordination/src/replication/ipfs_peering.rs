//! Keeps this peer's IPFS daemon connected to those of the other members, so that they can exchange content directly
//! (reference/behaviour.md#calls-to-ipfs).

mod address_ranking;

use crate::MetricsBoard;
use address_ranking::likely_first;
use cluster_core::{
    Backoff, Multiaddr, PeerId,
    ports::{IpfsConnector, PeerSet, Rpc, ipfs_connector::IpfsId},
};
use cluster_runtime::round;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

/// Maximum number of addresses to try per IPFS daemon in one round, so that an unreachable daemon does not
/// hold up the rest. The next round tries the following addresses.
const ADDRESSES_PER_ROUND: usize = 4;

/// Timeout for connecting to one address. Rarely reached, because the IPFS daemon's own dial timeout is shorter.
const ADDRESS_LIMIT: Duration = Duration::from_secs(15);

/// Longest pause between two attempts to reach a daemon whose addresses all fail.
const LONGEST_DELAY: Duration = Duration::from_secs(600);

/// Connects this peer's IPFS daemon to those of the other members.
pub struct IpfsPeering {
    /// This peer.
    pub local: PeerId,
    /// The IPFS daemon of this peer.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// Provides the list of cluster members.
    pub metrics: MetricsBoard,
    /// Queries members for the addresses of their daemons.
    pub rpc: Arc<dyn Rpc>,
    /// How long to wait after the start before connecting.
    pub delay: Duration,
    /// Notified when this peer joins a cluster. This cuts `delay` short, since other members are then known to be
    /// reachable.
    pub joined: Arc<Notify>,
    /// Interval between checks for new members.
    pub interval: Duration,
}

impl IpfsPeering {
    /// Runs the job. It connects to the daemon of each member once, and again when a member was gone and came back.
    pub async fn run(self) {
        tokio::select! {
            () = sleep(self.delay) => {}
            () = self.joined.notified() => {}
        }
        let mut connections = Connections::default();
        loop {
            round(self.connect_members(&mut connections)).await;
            sleep(self.interval).await;
        }
    }

    async fn connect_members(&self, connections: &mut Connections) {
        let members = self.metrics.members();
        connections.connected.retain(|peer| members.contains(peer));
        connections.missing.retain(|peer, _| members.contains(peer));
        let now = Instant::now();
        let again = |peer: &PeerId| connections.missing.get(peer).and_then(|missing| missing.again);
        let is_due = |peer: &PeerId| again(peer).is_none_or(|again| again <= now);
        let due =
            members.into_iter().filter(|peer| *peer != self.local && !connections.connected.contains(peer));
        let due: Vec<PeerId> = due.filter(is_due).collect();
        if due.is_empty() {
            return;
        }
        // Skip the round if our own IPFS daemon is down: every attempt would fail and be blamed on the other daemon.
        let Ok(ours) = self.ipfs.id().await else { return };
        for peer in due {
            let tried = connections.missing.get(&peer).map_or(0, |missing| missing.tried);
            match self.connect(peer, &ours, tried).await {
                Attempt::Connected => {
                    connections.missing.remove(&peer);
                    connections.connected.insert(peer);
                }
                Attempt::TriedUpTo(tried) => connections.missing.entry(peer).or_default().tried = tried,
                Attempt::Failed => {
                    let pauses = Backoff { first: self.interval, max: LONGEST_DELAY };
                    connections.missing.entry(peer).or_default().pause(&pauses);
                }
            }
        }
    }

    /// Tries to connect our IPFS daemon to `peer`'s daemon, skipping the first `tried` addresses.
    async fn connect(&self, peer: PeerId, ours: &IpfsId, tried: usize) -> Attempt {
        let Ok(info) = self.rpc.peer(peer).id().await else { return Attempt::Failed };
        let Ok(theirs) = info.ipfs else { return Attempt::Failed };
        if ours.id == theirs.id {
            tracing::warn!(
                target: "cluster", %peer, ipfs = %ours.id,
                "another peer uses the same IPFS daemon as the local peer: content pinned on both counts as two \
                 replicas, but is stored only once"
            );
            return Attempt::Connected;
        }
        let addresses = likely_first(theirs.addresses, &ours.addresses);
        let end = addresses.len().min(tried + ADDRESSES_PER_ROUND);
        for address in addresses.iter().take(end).skip(tried) {
            if self.connect_to(&peer, address).await {
                return Attempt::Connected;
            }
        }
        if end < addresses.len() { Attempt::TriedUpTo(end) } else { Attempt::Failed }
    }

    async fn connect_to(&self, peer: &PeerId, address: &Multiaddr) -> bool {
        let problem = match timeout(ADDRESS_LIMIT, self.ipfs.swarm_connect(address.clone())).await {
            Ok(Ok(())) => {
                tracing::debug!(
                    target: "cluster", %peer, %address,
                    "connected the local IPFS daemon to another member's IPFS daemon"
                );
                return true;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {}s", ADDRESS_LIMIT.as_secs()),
        };
        tracing::debug!(
            target: "cluster", %peer, %address, problem,
            "cannot connect the local IPFS daemon to another member's IPFS daemon"
        );
        false
    }
}

/// How an attempt to connect to a member's daemon ended.
enum Attempt {
    /// The daemons are connected, or both peers use the same daemon.
    Connected,
    /// The first N addresses failed. The next round continues with the rest.
    TriedUpTo(usize),
    /// All addresses failed, or the member did not report its daemon's addresses.
    Failed,
}

/// The connection state of the other members' IPFS daemons. A member in neither collection has not been tried yet.
#[derive(Default)]
struct Connections {
    connected: BTreeSet<PeerId>,
    missing: BTreeMap<PeerId, Missing>,
}

/// Retry state for a member whose IPFS daemon our daemon has not connected to yet.
#[derive(Default)]
struct Missing {
    /// Number of the daemon's addresses tried since the last back-off.
    tried: usize,
    /// Number of consecutive attempts in which all of the daemon's addresses failed.
    failures: u32,
    /// When the next attempt may begin; `None` if no pause is needed.
    again: Option<Instant>,
}

impl Missing {
    /// Schedules the next attempt after a back-off; it begins with the first address again.
    fn pause(&mut self, pauses: &Backoff) {
        self.tried = 0;
        self.failures = self.failures.saturating_add(1);
        self.again = Some(Instant::now() + pauses.after(self.failures));
    }
}
