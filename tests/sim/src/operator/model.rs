//! What the simulated world consists of. The parts refer to each other; what they do is in the files beside this one.

use super::promises::Promises;
use crate::simulation::Trace;
use bytes::Bytes;
use cluster_blockstore::Node;
use cluster_consensus::CrdtInbox;
use cluster_coordination::{Informers, MetricsBoard, Peer};
use cluster_core::{
    Cid, ClusterSecret, Keypair, PeerId,
    keyring::{Keyring, KeyringRecord},
    ports::{kept_blocks::KeptStream, kept_roots::KeptRoot},
    trust::{Trust, TrustRecord, TrustSet},
};
use cluster_datastore::MemoryStore;
use cluster_ipns::IpnsRecord;
use cluster_runtime::simulation::{Host, HostClock};
use cluster_testkit::dice::Dice;
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::AddAssign,
    path::PathBuf,
    sync::{Arc, OnceLock},
};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

/// How often each thing has happened.
#[derive(Debug, Default, Clone)]
pub struct Tally(pub(super) BTreeMap<&'static str, u64>);

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        other.0.into_iter().for_each(|(name, count)| *self.0.entry(name).or_default() += count);
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.0.iter().map(|(name, count)| format!("{count} {name}"))).join(", "))
    }
}

/// What kind of cluster a seed has.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Setup {
    /// The seed, if the run takes the course of `drills`.
    pub(super) drill: Option<u64>,
    /// The seed, if the run takes the course of `deletion`.
    pub(super) deletion: Option<u64>,
    /// Whether the run takes the course of `hosting`.
    pub(super) is_hosting: bool,
    /// Whether the run is that of `followers`, with the intervals of a real cluster.
    pub(super) is_crowd: bool,
    /// Whether the run takes the course of `trusting`, in which the secrets decide who connects.
    pub(super) has_secrets: bool,
    pub(super) is_raft: bool,
    pub(super) batches: bool,
    /// Whether a follower was invited, so that only listed peers are trusted.
    pub(super) lists_trust: bool,
    /// Either machines go back to snapshots, or prunings are forced. Both together may lose a pin (reference/history.md).
    pub(super) has_snapshots: bool,
    pub(super) has_tenants: bool,
    pub(super) has_names: bool,
    pub(super) has_shards: bool,
    /// Whether machines differ in tags and capacity, and pins have policies.
    pub(super) has_sites: bool,
    /// Whether embedded nodes have two disks, of which one may fail.
    pub(super) has_disks: bool,
    /// Whether single links lose their packets, in one direction or both.
    pub(super) has_broken_links: bool,
    /// Whether writers relay around such a link.
    pub(super) has_relays: bool,
    /// Whether the machines reach a DHT, also across partitions.
    pub(super) has_dht: bool,
    /// The share of machines with an embedded node, in percent.
    pub(super) nodes: u64,
}

pub(super) struct World {
    pub(super) setup: Setup,
    pub(super) trace: Trace,
    /// Where the machines keep their files, if they have real embedded nodes.
    pub(super) folder: Option<PathBuf>,
    pub(super) began: Instant,
    pub(super) dice: Mutex<Dice>,
    pub(super) machines: Mutex<Vec<Arc<Machine>>>,
    /// The place of each ID in `machines`.
    pub(super) numbers: Mutex<BTreeMap<PeerId, usize>>,
    /// The open connections, by the numbers of the machines, the lower one first.
    pub(super) links: Mutex<BTreeSet<(usize, usize)>>,
    /// Since when the packets from one machine to another have been lost.
    pub(super) broken: Mutex<BTreeMap<(usize, usize), Instant>>,
    pub(super) promises: Mutex<Promises>,
    pub(super) tally: Mutex<Tally>,
    /// The best record of each key that was ever put into the DHT.
    pub(super) dht: Mutex<BTreeMap<PeerId, IpnsRecord>>,
    /// The first promise that was broken.
    pub(super) failure: Mutex<Option<String>>,
    /// Each act that goes on in the background holds a clone.
    pub(super) busy: Arc<()>,
}

pub(super) struct Machine {
    pub(super) number: usize,
    pub(super) key: Keypair,
    pub(super) id: PeerId,
    pub(super) is_follower: bool,
    /// Whom its configuration trusts.
    pub(super) trust: Trust,
    pub(super) inviter: Option<PeerId>,
    pub(super) content: Mutex<Content>,
    pub(super) state: Mutex<State>,
}

pub(super) struct State {
    pub(super) stage: Stage,
    pub(super) folder: Folder,
    /// If it has a real embedded node, which then stands in for the model with its [`Content`].
    pub(super) node: Option<NodeFolder>,
    pub(super) clock: HostClock,
    /// Only machines on the same side reach each other.
    pub(super) side: u64,
    /// The peer of `--bootstrap`.
    pub(super) joins: Option<PeerId>,
    /// The run of the Merkle-CRDT, which is in the memory of the process.
    pub(super) run: u64,
    /// How often it has stopped, changed sides or lost a link.
    pub(super) upsets: u64,
    pub(super) host: Option<Host>,
    pub(super) running: Option<Arc<Running>>,
}

/// Where a machine stands in the operator's books.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Member,
    /// A drain or a removal runs.
    Leaving,
    /// Destroyed, and yet to be removed from the cluster.
    Gone,
    /// Removed. Its content is wiped, but its peer may still run.
    Removed,
}

/// What a peer keeps in its folder.
pub(super) struct Folder {
    pub(super) store: MemoryStore,
    pub(super) forgotten: BTreeSet<PeerId>,
    pub(super) trust: Option<TrustRecord>,
    /// The secret in its configuration.
    pub(super) secret: ClusterSecret,
    pub(super) keyring: KeyringRecord,
    pub(super) peerstore: BTreeSet<PeerId>,
}

/// The files of a real embedded node.
#[derive(Clone)]
pub(super) struct NodeFolder {
    /// The folder of its peer.
    pub(super) base: PathBuf,
    pub(super) disks: Vec<PathBuf>,
    pub(super) index: MemoryStore,
}

/// The disk of a daemon.
#[derive(Clone, Default)]
pub(super) struct Content {
    pub(super) is_node: bool,
    /// A rotten block is empty.
    pub(super) blocks: BTreeMap<LongCid, Bytes>,
    /// The blocks that a failed disk hides.
    pub(super) failed_disk: Option<BTreeMap<LongCid, Bytes>>,
    /// The denylist of a Kubo: it keeps these blocks and their pins, but answers as if they were missing.
    pub(super) denied: BTreeSet<LongCid>,
    /// Each upload that is arriving holds a clone.
    pub(super) arriving: Arc<()>,
    pub(super) pins: BTreeSet<Cid>,
    pub(super) unfinished: BTreeSet<Cid>,
    /// When a node last stopped confirming each pin because a read found a rotten block.
    pub(super) found_rotten: BTreeMap<Cid, Instant>,
    pub(super) uploads: Vec<(KeptStream, Vec<LongCid>)>,
    pub(super) mfs_roots: BTreeMap<String, KeptRoot>,
}

/// The parts of a running peer that the network and the operator reach.
pub(super) struct Running {
    pub(super) host: Host,
    pub(super) peer: Arc<Peer>,
    pub(super) node: Option<Node>,
    pub(super) link: Link,
    pub(super) trust: Arc<TrustSet>,
    pub(super) keyring: Arc<Keyring>,
    pub(super) board: MetricsBoard,
    pub(super) informers: Informers,
    pub(super) inbox: Option<CrdtInbox>,
}

/// The swarm of one process.
#[derive(Clone)]
pub(super) struct Link {
    pub(super) world: Arc<World>,
    pub(super) machine: Arc<Machine>,
    pub(super) refused: Arc<Mutex<BTreeSet<PeerId>>>,
    pub(super) raft: Arc<OnceLock<mpsc::UnboundedSender<RaftRequest>>>,
}

pub(super) type RaftRequest = (PeerId, Vec<u8>, oneshot::Sender<Vec<u8>>);
