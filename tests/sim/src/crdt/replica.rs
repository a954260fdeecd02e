//! A simulated replica: its running process, and the state that survives a crash.

use super::{
    ipfs::Ipfs,
    oracle::{Model, Name},
    queue::Request,
};
use anyhow::Result;
use cluster_consensus::crdt::{CrdtBackend, CrdtEngine, EngineConfig};
use cluster_core::{
    Backoff, PeerId, Pin, PinKey, ReplicationFactors, UnixMillis,
    pinset::{Ticket, Writer, WriterConfig, format, mutation::LaneRule},
    ports::consensus::AppliedOn,
    tracker::{Action, Tracker, TrackerConfig},
};
use cluster_datastore::{FailMode, MemoryStore};
use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

/// An input that the writer has added to the current batch.
#[derive(Debug)]
pub(super) enum Item {
    Request {
        ticket: Ticket,
        request: Box<Request>,
        at: UnixMillis,
    },
    Block(Name),
    /// A step of a reconciliation or a pruning. It has its batch to itself.
    History,
}

/// A running request to the IPFS daemon.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) action: Action,
    /// The pin to add to IPFS, if this is a pin request.
    pub(super) pin: Option<Pin>,
    pub(super) cancelled: bool,
}

/// The in-memory state of a running replica, which is lost in a power failure.
pub(super) struct Process {
    pub(super) writer: Writer<CrdtBackend>,
    pub(super) engine: CrdtEngine,
    pub(super) tracker: Tracker,
    pub(super) items: Vec<Item>,
    pub(super) jobs: BTreeMap<(PinKey, u64), Job>,
    /// Whether a commit has failed and the store has not recovered yet.
    pub(super) broken: bool,
    /// The arrival time of the last message sent to the pinset writer. Used to keep later messages from overtaking it.
    pub(super) pipe: UnixMillis,
    /// The time of the earliest planned `EngineTick`.
    pub(super) tick: Option<UnixMillis>,
}

pub(super) struct Replica {
    pub(super) local: PeerId,
    pub(super) store: Arc<MemoryStore>,
    pub(super) config: EngineConfig,
    /// Maximum number of pending pins that the tracker looks up on the IPFS daemon individually. With more, it lists
    /// all of the daemon's pins instead.
    pub(super) look_up_each: u64,
    pub(super) ipfs: Ipfs,
    pub(super) model: Model,
    /// The generation number of the current process, incremented on each crash. Events of older generations are
    /// dropped.
    pub(super) life: u32,
    pub(super) process: Option<Process>,
    /// The failure to inject into the store's next write, if any.
    pub(super) armed: Option<FailMode>,
    /// A batch that reached the disk even though its commit returned an error. Its writes become visible once the store
    /// recovers or the replica restarts after a power failure.
    pub(super) survivor: Option<Vec<Item>>,
    /// How often a commit has failed.
    pub(super) failures: u32,
    pub(super) backup: Option<(MemoryStore, Model)>,
    /// Whether a backup was restored. The IPFS daemon may then have pins of which the store knows nothing.
    pub(super) was_restored: bool,
}

impl Replica {
    pub(super) fn new(local: PeerId, config: EngineConfig, look_up_each: u64, space: usize) -> Result<Self> {
        let store = Arc::new(MemoryStore::new());
        format::ensure(&*store, Path::new("simulated"))?;
        Ok(Self {
            local,
            store,
            config,
            look_up_each,
            ipfs: Ipfs::new(space),
            model: Model::default(),
            life: 0,
            process: None,
            armed: None,
            survivor: None,
            failures: 0,
            backup: None,
            was_restored: false,
        })
    }

    /// Starts the replica's simulated process from the current contents of its store. Without a `run`, it writes blocks as
    /// Go peers do.
    pub(super) fn start(&mut self, now: UnixMillis, run: Option<u64>) -> Result<()> {
        let engine = CrdtEngine::new(self.config.clone());
        let config = WriterConfig {
            local: self.local,
            replication: ReplicationFactors::EVERYWHERE,
            lanes: LaneRule { max_age: Duration::from_secs(5), max_retries: 2 },
            applied_on: AppliedOn::Local,
        };
        let backend = run.into_iter().fold(CrdtBackend::new(engine.packing()), CrdtBackend::in_run);
        let writer = Writer::open(self.store.clone(), backend, config)?;
        let tracker = Tracker::new(TrackerConfig {
            concurrent_pins: 3,
            concurrent_unpins: 2,
            backoff: Backoff { first: Duration::from_millis(500), max: Duration::from_secs(5) },
            check_pass: Duration::from_secs(60),
            look_up_each: self.look_up_each,
            ..TrackerConfig::default()
        });
        self.process = Some(Process {
            writer,
            engine,
            tracker,
            items: Vec::new(),
            jobs: BTreeMap::new(),
            broken: false,
            pipe: now,
            tick: None,
        });
        Ok(())
    }

    /// Returns the replica's process, unless it is down or its store has yet to recover from a failed commit.
    pub(super) fn working(&mut self) -> Option<&mut Process> {
        self.process.as_mut().filter(|process| !process.broken)
    }
}
