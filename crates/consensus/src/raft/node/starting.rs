//! Starts this peer's Raft node and its background tasks.

use super::{
    super::{backend::RaftInput, caller::Caller, clocks::Clocks, config::RaftConfig, readiness::Readiness},
    Current, RaftNode, StartRaftError, entering, leading, reading,
    rounds::Rounds,
    running::Running,
    supervisor,
};
use crate::raft::node::duplicate_ids;
use cluster_core::ports::{BoxFuture, Datastore, RaftCalls, consensus::RaftState};
use cluster_runtime::{Pinset, spawn};
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use tokio::sync::{Notify, Semaphore, watch};
use tokio_util::sync::CancellationToken;

/// Maximum number of submissions in progress at the same time. Further ones wait, and are refused after a while.
const SUBMISSIONS: usize = 8192;

/// The parts needed to start this peer's Raft node.
pub struct RaftParts {
    /// The store of this peer.
    pub store: Arc<dyn Datastore>,
    /// The writer of this peer's pinset.
    pub pinset: Pinset<RaftInput>,
    /// Calls other members.
    pub calls: Arc<dyn RaftCalls>,
}

impl RaftNode {
    /// Starts the Raft node from its stored state. It runs until [`RaftNode::stop`], even if the returned handle is
    /// dropped.
    ///
    /// # Errors
    /// When the store fails or is damaged, or the settings contradict each other.
    pub fn start(
        config: RaftConfig,
        parts: RaftParts,
    ) -> BoxFuture<'static, Result<Arc<Self>, StartRaftError>> {
        // Not an `async fn`: that would be compiled, with all of openraft, again in each crate that calls it.
        Box::pin(async move {
            let settings = config.openraft().map_err(|error| StartRaftError::Config(Box::new(error)))?;
            let RaftParts { store, pinset, calls } = parts;
            let (rounds, reads) = Rounds::new();
            let node = Arc::new(Self {
                config,
                settings: Arc::new(settings),
                store,
                caller: Caller::new(calls),
                clocks: Clocks::default(),
                waiters: Arc::default(),
                places: Arc::new(Semaphore::new(SUBMISSIONS)),
                rounds,
                current: watch::Sender::new(Current::Down("Raft is starting".into())),
                ready: Readiness::default(),
                state: watch::Sender::new(RaftState::Waiting),
                stop: CancellationToken::new(),
                first_members: OnceLock::new(),
                beginning: tokio::sync::Mutex::default(),
                store_failed: Notify::new(),
                met: watch::Sender::new(None),
                tasks: Mutex::default(),
            });
            let mut failures = pinset.failures();
            failures.mark_unchanged();
            let running = Running::open(&node, pinset.clone()).await?;
            node.current.send_replace(Current::Up(running.instance.clone()));
            let tasks = vec![
                spawn(supervisor::supervise(node.clone(), pinset, running, failures)),
                spawn(reading::answer_rounds(node.clone(), reads)),
                spawn(leading::do_leader_duties(node.clone())),
                spawn(duplicate_ids::notify(node.clone())),
                spawn(entering::enter(node.clone())),
            ];
            *node.tasks.lock() = tasks;
            Ok(node)
        })
    }
}
