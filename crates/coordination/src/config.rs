//! A peer's settings, and what it depends on.

use crate::{Informers, IpfsWatch, MetricsBoard};
use cluster_core::{
    Keypair, Multiaddr, PeerId, ReplicationFactors,
    keyring::Keyring,
    planner::PlannerConfig,
    ports::{Consensus, Datastore, HeadsExchange, IpfsConnector, Members, Network, RecordRouting, Rpc},
    tracker::InFlight,
    trust::TrustSet,
};
use cluster_fetch::ContentReader;
use cluster_ipns::Resolver;
use cluster_runtime::TrackerPort;
use serde::{Deserialize, Serialize};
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
    /// The most bytes of content that a follower keeps.
    pub storage_limit: Option<u64>,
    /// Replication factors for pins that do not set their own.
    pub replication: ReplicationFactors,
    /// When and how fast copies move.
    pub planner: PlannerConfig,
    /// Names of the metrics that decide which peers get a pin, the most important first.
    pub allocate_by: Vec<String>,
    /// Which peers pins may be allocated to.
    pub place_on: PlaceOn,
    /// Time between two pings. A peer that has just joined counts as a member for twice this time, even before its
    /// first ping.
    pub ping_interval: Duration,
    /// How long this peer waits to hear from the others.
    pub sync: SyncConfig,
    /// How long a tombstone of a table stays at least. A peer whose clock is behind by less loses no write to a floor.
    pub tombstone_age: Duration,
    /// Directory for temporary files, used when data is too large for memory.
    pub scratch: PathBuf,
    /// Settings for invitations, the audit log and the like.
    pub operator: OperatorConfig,
}

/// The components that a `Peer` depends on.
pub struct PeerDeps {
    /// Replicates pinset changes across the cluster (Merkle-CRDT or Raft).
    pub consensus: Arc<dyn Consensus>,
    /// The list of members, if the consensus keeps one, as Raft does.
    pub members: Option<Arc<dyn Members>>,
    /// Whether the pinset can be read yet.
    pub ready: watch::Receiver<bool>,
    /// The key of this peer.
    pub key: Keypair,
    /// The set of trusted peers.
    pub trust: Arc<TrustSet>,
    /// The store with the pinset.
    pub store: Arc<dyn Datastore>,
    /// The IPFS daemon.
    pub ipfs: Arc<dyn IpfsConnector>,
    /// Reads blocks from this peer, or else from the others.
    pub content: Arc<ContentReader>,
    /// What names need.
    pub names: NameDeps,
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

/// How a peer reaches DNS and the IPFS network.
#[derive(Default)]
pub struct NameDeps {
    /// Resolves names.
    pub resolver: Resolver,
    /// Whether it does so for the paths in requests too. Kubo does that itself.
    pub resolves_paths: bool,
    /// Follows the table of takedowns, for all that serves content.
    pub takedowns: cluster_core::takedown::Takedowns,
    /// The network, if this peer is to announce records there.
    pub routing: Option<Arc<dyn RecordRouting>>,
}

/// The settings of [`SyncStatus`].
#[derive(Debug, Clone, Copy, Default)]
pub struct SyncConfig {
    /// How long anything waits for a silent peer (`catch_up_timeout`).
    pub patience: Duration,
    /// How often Go peers announce their heads (`rebroadcast_interval`).
    pub announce_interval: Duration,
    /// Whether this peer is to join a cluster, so that it is not alone even if it knows nobody.
    pub joins: bool,
    /// Whether `batching` holds this peer's changes back.
    pub batches: bool,
}

/// The settings of the services for the operator.
#[derive(Debug, Clone, Default)]
pub struct OperatorConfig {
    /// The secrets of the cluster, if it has one.
    pub keyring: Option<Arc<Keyring>>,
    /// Whether this is a follower on a volunteer's machine, of which the host controls only the share.
    pub is_volunteer: bool,
    /// What this peer tells of its settings.
    pub settings: PeerSettings,
    /// The folder of the audit log.
    pub audit_folder: PathBuf,
    /// Where this peer's gateway listens, if it has one.
    pub gateway: Option<Multiaddr>,
    /// The URL under which browsers reach a gateway.
    pub gateway_url: Option<String>,
    /// The public URLs of the APIs, by the names of their sections.
    pub api_urls: std::collections::BTreeMap<String, String>,
    /// Whether the REST API is served under HTTPS, where a browser may reach any peer under the name.
    pub has_console: bool,
    /// The users of the APIs, as JSON. An invited writer gets them, or its open API would hand out the secret and the keys.
    pub users: Option<cluster_core::naming::Secret>,
}

/// The settings that the peers of a cluster should share, and what else a newcomer or `doctor` needs to know of a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PeerSettings {
    /// The peer's display name.
    pub peername: String,
    /// Whether it is a follower.
    pub follower: bool,
    /// The `cluster_name` of its Merkle-CRDT; `None` with Raft.
    pub cluster_name: Option<String>,
    /// Its default replication factors: minimum and maximum.
    pub replication: (i32, i32),
    /// Whether these are set for all peers.
    pub is_replication_shared: bool,
    /// Its `allocate_by`.
    pub allocate_by: Vec<String>,
    /// The sections of its APIs that have a password.
    pub protected_apis: Vec<String>,
    /// The sections of those that have none.
    pub open_apis: Vec<String>,
    /// The domain for which it orders a certificate, and the ACME directory.
    pub acme: Option<(String, String)>,
    /// Where browsers reach its gateway.
    pub gateway_url: Option<String>,
    /// The IDs of the peers that it trusts, with its own; `None` for all.
    pub trusted: Option<Vec<String>>,
    /// The IDs of the peers that were removed with `peers rm --forget`.
    pub removed: Vec<String>,
    /// Whether it is sure to have missed no rotation of the secret.
    pub is_in_touch: bool,
    /// Names the writers whose release is too old to run beside it.
    pub too_old_writers: Option<String>,
    /// The IDs of the other writers that are no strangers to it, running or not.
    pub familiar_writers: Vec<String>,
    /// The IDs of the writers that it is out of touch with.
    pub missed_writers: Vec<String>,
    /// The IDs of the writers that have told it that they stop.
    pub stopped_writers: Vec<String>,
    /// The IDs of the writers that it has last reached through a relay, each with that of the relay.
    pub last_relays: Vec<(String, String)>,
    /// Whether `enable_relay_hop` is off.
    pub refuses_to_relay: bool,
    /// Whether its restriction of trust is not on disk yet.
    pub has_unsaved_trust: bool,
    /// Its clock, in milliseconds since 1970.
    pub time: u64,
    /// How many of the peers that it hears are followers.
    pub followers: usize,
    /// Whether the cluster is open to volunteers.
    pub collaborative: bool,
    /// Whether it has lost its state, and has found no peer to get it from.
    pub has_lost_state: bool,
    /// Whether its store refuses writes.
    pub store_failing: bool,
    /// Why Raft makes no changes through it.
    pub raft_outage: Option<String>,
    /// The random number of its process.
    pub process: u64,
    /// The IDs that it knows two processes to use.
    #[serde(rename = "twins")]
    pub duplicate_ids: Vec<String>,
}
