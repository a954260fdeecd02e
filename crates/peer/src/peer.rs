//! The `Peer` type: its settings, its dependencies, and the pinset access shared by its APIs.

mod adding;
mod allocated;
mod anti_entropy;
mod browse;
mod calls;
mod changes;
mod cluster_api;
mod complete_copies;
mod confirming;
mod contested;
mod forgetting;
mod joining;
mod listing;
mod local_status;
mod membership;
mod pins_at_risk;
mod placing;
mod reallocating;
mod repinning;
mod retiring;
mod shortage;
mod status_pages;
mod totals;

pub use totals::count;

use crate::{Informers, IpfsWatch, MetricsBoard, TrackerPort, status::RecentChecks};
use cluster_core::{
    PeerId, Pin, PinKey, ReplicationFactors, ReplicationPolicy,
    pinset::read,
    ports::{
        Consensus, Datastore, HeadsExchange, IpfsConnector, Members, Network, PeerCalls, Rpc,
        cluster_api::{ApiError, PinStatusOnPeer},
        consensus::{Etag, Operation, OperationKind},
    },
    tracker::InFlight,
    trust::TrustSet,
};
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::watch;

/// Which peers are eligible when pins are allocated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PlaceOn {
    /// All peers.
    #[default]
    All,
    /// Trusted peers only.
    Trusted,
    /// Untrusted peers only.
    Untrusted,
}

/// The identity and settings of one peer.
#[derive(Debug, Clone)]
pub struct PeerConfig {
    /// This peer's ID.
    pub id: PeerId,
    /// This peer's display name.
    pub peername: String,
    /// The software version that this peer runs.
    pub version: &'static str,
    /// Whether this peer is a follower: it refuses writes and reports only its own status.
    pub follower: bool,
    /// Replication factors for pins that do not set their own.
    pub replication: ReplicationFactors,
    /// Whether the pins of lost or removed peers are reallocated.
    pub repinning: bool,
    /// Names of the metrics that decide which peers get a pin, the most important first.
    pub allocate_by: Vec<String>,
    /// Which peers pins may be allocated to.
    pub place_on: PlaceOn,
    /// Time between two pings. A peer that has just joined counts as a member for twice this time, even before its
    /// first ping.
    pub ping_interval: Duration,
    /// Directory for temporary files, used when data is too large for memory.
    pub scratch: PathBuf,
}

/// The components that a `Peer` depends on.
pub struct PeerParts {
    /// Replicates pinset changes across the cluster (Merkle-CRDT or Raft).
    pub consensus: Arc<dyn Consensus>,
    /// The list of members, if the consensus keeps one, as Raft does.
    pub members: Option<Arc<dyn Members>>,
    /// Whether the pinset can be read yet.
    pub ready: watch::Receiver<bool>,
    /// The set of trusted peers.
    pub trust: Arc<TrustSet>,
    /// The store with the pinset.
    pub store: Arc<dyn Datastore>,
    /// The IPFS daemon.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// The daemon's last known identity.
    pub watch: IpfsWatch,
    /// Submits changes of a pin's tracking state to the pinset's writer thread.
    pub tracker: Arc<dyn TrackerPort>,
    /// The tracker's in-flight requests to the IPFS daemon.
    pub in_flight: InFlight,
    /// Connections to other peers.
    pub network: Arc<dyn Network>,
    /// Calls to other peers.
    pub rpc: Arc<dyn Rpc>,
    /// The metrics that peers broadcast.
    pub metrics: MetricsBoard,
    /// Broadcasts this peer's metrics. It is notified when a stream of blocks or a garbage collection ends, because
    /// that changes the free space.
    pub informers: Informers,
    /// Answers peers that request the heads of the DAG.
    pub heads: Arc<dyn HeadsExchange>,
    /// Sequence number of the last batch committed to the store. Readers of the change feed watch it to learn
    /// of new changes.
    pub batches: watch::Receiver<u64>,
}

struct Shared {
    config: PeerConfig,
    parts: PeerParts,
    checks: RecentChecks,
    questions: complete_copies::OpenQuestions,
    removals: retiring::Removals,
}

/// One peer; a handle that is cheap to clone.
#[derive(Clone)]
pub struct Peer(Arc<Shared>);

impl std::fmt::Debug for Peer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Peer").field("config", &self.0.config).finish_non_exhaustive()
    }
}

impl Peer {
    /// Makes a peer.
    pub fn new(config: PeerConfig, parts: PeerParts) -> Self {
        Self(Arc::new(Shared {
            config,
            parts,
            checks: RecentChecks::default(),
            questions: Default::default(),
            removals: Default::default(),
        }))
    }

    fn config(&self) -> &PeerConfig {
        &self.0.config
    }

    fn parts(&self) -> &PeerParts {
        &self.0.parts
    }

    /// Returns a handle for calls to a member. Calls to this peer itself do not use the network.
    fn calls(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        if peer == self.config().id { Arc::new(self.clone()) } else { self.parts().rpc.peer(peer) }
    }

    /// Returns whether `peer` is known to run ipfs-cluster-rs, and so has the methods that Go peers lack.
    fn is_of_this_suite(&self, peer: &PeerId) -> bool {
        *peer == self.config().id || self.parts().network.runs_this_suite(peer) == Some(true)
    }

    /// Returns the peers to query for pin statuses: all members, or only this peer if it is a follower
    /// (reference/behaviour.md#followers).
    fn peers_to_call(&self) -> Vec<PeerId> {
        if self.config().follower { vec![self.config().id] } else { self.parts().consensus.members() }
    }

    /// Returns the consensus's explicit member list, if it has one (Raft). Unlisted peers are never allocated pins,
    /// even if they broadcast metrics.
    fn listed_members(&self) -> Option<Vec<PeerId>> {
        self.parts().members.as_ref().map(|_| self.parts().consensus.members())
    }

    /// Builds a placeholder status for `peer` from its last ping, for use when `peer` does not report a status.
    fn template(&self, peer: PeerId) -> PinStatusOnPeer {
        if peer == self.config().id {
            let known = self.parts().watch.last();
            let ipfs = known.as_ref().as_ref().map(|id| (id.id, id.addresses.clone()));
            return crate::gather::template(peer, self.config().peername.clone(), ipfs);
        }
        let ping = self.parts().metrics.ping_value(&peer).unwrap_or_default();
        crate::gather::template(peer, ping.peername, ping.ipfs_id.map(|id| (id, ping.ipfs_addresses)))
    }

    /// Returns whether `peer` has not been removed.
    fn is_admitted(&self, peer: &PeerId) -> bool {
        !self.parts().trust.is_forgotten(peer)
            && self.listed_members().is_none_or(|listed| listed.contains(peer))
    }

    /// Submits `operation` to the consensus, along with the candidate peers for allocating the pin.
    async fn submit(&self, operation: Operation) -> Result<(Pin, Etag), ApiError> {
        if self.config().follower {
            return Err(ApiError::FollowerMode);
        }
        let applied = match &operation.kind {
            OperationKind::Pin(pin) if !self.is_everywhere(pin) && pin.allocations.is_empty() => {
                Box::pin(self.submit_placed(&pin.clone(), operation)).await?
            }
            // These operations need no candidate peers: the pin is on every peer or names its allocations, an update copies
            // the existing allocations, and an unpin drops them.
            OperationKind::Pin(_) | OperationKind::PinUpdate { .. } | OperationKind::Unpin(_) => {
                self.parts().consensus.submit(operation).await?
            }
        };
        Ok((applied.pin, applied.etag))
    }

    fn is_everywhere(&self, pin: &Pin) -> bool {
        let factors = pin.options.replication.or(self.config().replication);
        matches!(factors.policy(), Ok(ReplicationPolicy::Everywhere))
    }

    /// Runs a store read on the blocking thread pool.
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Datastore) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        crate::pages::read_store(&self.parts().store, read).await
    }

    /// Reads the pin under a key, if there is one.
    async fn pin_of(&self, key: PinKey) -> Result<Option<(Pin, Etag)>, ApiError> {
        // Clients mostly ask for a pin that they have just made. Then the trip to another thread and back can be saved.
        let recent = || read::recent_pin(&*self.parts().store, &key);
        if let Some(found) = recent() {
            return Ok(Some(found));
        }
        let wanted = key.clone();
        if let Some(found) = self.read(move |store| Ok(read::pin(&*store.snapshot()?, &wanted)?)).await? {
            return Ok(Some(found));
        }
        // If they made it on another peer, it arrives at about the same time as their request.
        self.parts().heads.until_merged().await;
        Ok(recent())
    }
}
