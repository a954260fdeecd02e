//! A simulated Raft peer: its disk and its running process.

use super::{disk::Disk, network::Arrived};
use cluster_consensus::raft::RaftNode;
use cluster_core::{PeerId, ports::Consensus};
use cluster_datastore::MemoryStore;
use cluster_runtime::{
    WorkerThread,
    simulation::{self, Host, HostClock},
};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::mpsc;

pub(super) struct Peer {
    pub(super) id: PeerId,
    pub(super) is_founder: bool,
    pub(super) state: Mutex<State>,
}

/// A simulated peer's mutable state: its store, its clock, and its process if it is running.
pub(super) struct State {
    pub(super) store: MemoryStore,
    pub(super) clock: HostClock,
    pub(super) life: Option<Life>,
}

/// One run of a peer's process, from startup until shutdown or power failure.
#[derive(Clone)]
pub(super) struct Life {
    pub(super) host: Host,
    pub(super) disk: Arc<Disk>,
    pub(super) serving: Option<Serving>,
}

/// Handles to a peer's components, available once the peer has finished starting.
#[derive(Clone)]
pub(super) struct Serving {
    pub(super) node: Arc<RaftNode>,
    pub(super) consensus: Arc<dyn Consensus>,
    pub(super) inbox: mpsc::Sender<Arrived>,
    pub(super) writer: Arc<Mutex<Option<WorkerThread>>>,
}

impl Peer {
    pub(super) fn new(id: PeerId, is_founder: bool) -> Self {
        let state = State { store: MemoryStore::new(), clock: HostClock::default(), life: None };
        Self { id, is_founder, state: Mutex::new(state) }
    }

    pub(super) fn life(&self) -> Option<Life> {
        self.state.lock().life.clone()
    }

    /// Returns the peer's host, disk and running components, or `None` unless the peer is fully started.
    pub(super) fn serving(&self) -> Option<(Host, Arc<Disk>, Serving)> {
        let Life { host, disk, serving } = self.life()?;
        Some((host, disk, serving?))
    }

    /// Returns the store, including writes that a power failure would lose.
    pub(super) fn store(&self) -> MemoryStore {
        let state = self.state.lock();
        state.life.as_ref().map_or_else(|| state.store.clone(), |life| life.disk.store().clone())
    }

    /// Returns the data that would survive if the peer lost power now.
    pub(super) fn left(&self) -> MemoryStore {
        let state = self.state.lock();
        state.life.as_ref().map_or_else(|| state.store.clone(), |life| life.disk.would_be_left())
    }

    pub(super) fn set_clock(&self, clock: HostClock) {
        let mut state = self.state.lock();
        state.clock = clock;
        if let Some(life) = &state.life {
            simulation::set_clock(life.host, clock);
        }
    }
}
