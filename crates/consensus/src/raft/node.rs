//! A running member of a Raft cluster.
//!
//! `running` runs openraft over the store of this peer, and `supervisor` restarts it after a failure. Requests of other
//! members arrive at `incoming`. The other modules handle one task each: submitting changes (`submitting`, and
//! `proposing` on the leader), reads with
//! strong consistency (`reading`), membership changes (`changing`, and `leading` on the leader), entering a cluster
//! with an empty store (`entering`), and two processes with the same identity (`duplicate_ids`).

mod changing;
mod duplicate_ids;
mod entering;
mod incoming;
mod instance;
mod leading;
mod proposing;
mod reading;
mod rounds;
mod running;
mod starting;
mod status;
mod submitting;
mod supervisor;

pub use starting::RaftParts;

use super::{
    NodeId, StateMachineError, Waiters,
    caller::Caller,
    clocks::Clocks,
    cluster_id::ClusterId,
    config::RaftConfig,
    log_store::OpenLogError,
    messages::{Answer, Request},
    readiness::Readiness,
    type_config::{ProposalBytes, TypeConfig},
};
use cluster_core::{
    PeerId,
    ports::{
        Datastore,
        consensus::{RaftRole, RaftState},
    },
};
use cluster_runtime::Spawned;
use instance::Instance;
use openraft::{
    async_runtime::WatchReceiver as _,
    errors::{Fatal, InitializeError, RaftError},
    impls::EmptyNode,
};
use parking_lot::Mutex;
use rounds::Rounds;
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::{Notify, Semaphore, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

/// Timeout for asking another peer which cluster it belongs to.
const GREET_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause before repeating a request that no leader accepted.
const SHORT_DELAY: Duration = Duration::from_millis(20);

/// An error from starting the Raft node.
#[derive(Debug, thiserror::Error)]
pub enum StartRaftError {
    /// The settings contradict each other.
    #[error("the settings in consensus.raft contradict each other")]
    Config(#[source] Box<openraft::ConfigError>),
    /// The log cannot be opened.
    #[error(transparent)]
    Log(#[from] OpenLogError),
    /// The pinset cannot be opened.
    #[error(transparent)]
    StateMachine(#[from] StateMachineError),
    /// openraft rejected the stored state, or has stopped.
    #[error("cannot start Raft: {0}")]
    Raft(#[from] Fatal<TypeConfig>),
    /// The list of initial members is invalid.
    #[error("cannot create a Raft cluster from the initial members (consensus.raft.init_peerset)")]
    Initialize(#[source] Box<InitializeError<TypeConfig>>),
    /// Raft has failed and is restarting.
    #[error("Raft is not running: {cause}")]
    Down {
        /// Why Raft failed.
        cause: String,
    },
}

/// The current state of this node's openraft instance.
#[derive(Clone)]
enum Current {
    Up(Arc<Instance>),
    /// openraft failed for the given reason and is restarting.
    Down(Arc<str>),
    Stopped,
}

/// This peer's Raft node. If the store or openraft fails, the node restarts automatically from its stored state.
pub struct RaftNode {
    config: RaftConfig,
    settings: Arc<openraft::Config>,
    store: Arc<dyn Datastore>,
    caller: Caller,
    clocks: Clocks,
    waiters: Arc<Waiters>,
    /// Limits how many changes this peer submits at the same time.
    places: Arc<Semaphore>,
    rounds: Rounds,
    current: watch::Sender<Current>,
    ready: Readiness,
    state: watch::Sender<RaftState>,
    stop: CancellationToken,
    /// The initial members passed to [`RaftNode::initialize`]. Kept so that initialization can be retried if the store
    /// fails before the membership is written.
    first_members: OnceLock<Vec<PeerId>>,
    /// Prevents this peer from creating a cluster and joining an existing cluster at the same time.
    beginning: tokio::sync::Mutex<()>,
    /// Notified when a direct write to the store fails, meaning one not made by the log thread or the pinset's writer.
    store_failed: Notify,
    /// The last leader to contact this peer before it joined a cluster, and that leader's cluster ID.
    met: watch::Sender<Option<(PeerId, ClusterId)>>,
    tasks: Mutex<Vec<Spawned<()>>>,
}

impl std::fmt::Debug for RaftNode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RaftNode").field("config", &self.config).finish_non_exhaustive()
    }
}

impl RaftNode {
    /// Creates a cluster with `members` as its initial voters. Each of them must call this with the same list before it
    /// can vote. Does nothing if this peer already belongs to a cluster. If another listed peer already does, no
    /// cluster is created, and the existing cluster has to add this peer.
    ///
    /// # Errors
    /// When this peer is not among `members`, or Raft has stopped.
    pub async fn initialize(&self, members: &[PeerId]) -> Result<(), StartRaftError> {
        let instance = match &*self.current.borrow() {
            Current::Up(instance) => instance.clone(),
            Current::Down(cause) => return Err(StartRaftError::Down { cause: cause.to_string() }),
            Current::Stopped => return Err(Fatal::Stopped.into()),
        };
        self.begin(&instance, self.first_members.get_or_init(|| members.to_vec())).await
    }

    /// Returns whether this peer has neither a log nor a vote, so that it could create a cluster.
    pub async fn is_empty(&self) -> bool {
        let Some(instance) = self.instance() else { return false };
        !instance.raft.is_initialized().await.unwrap_or(true)
    }

    /// If the store is empty, waits up to `limit` for a leader that lists this peer as a member. This lets a member
    /// that lost its disk rejoin its cluster without being told to.
    pub async fn wait_for_own_cluster(&self, limit: Duration) {
        if !self.is_empty().await {
            return;
        }
        let mut met = self.met.subscribe();
        let _ = tokio::time::timeout(limit, met.wait_for(Option::is_some)).await;
    }

    /// Creates a cluster of `members`, unless this peer or any of `members` already belongs to a cluster.
    async fn begin(&self, instance: &Instance, members: &[PeerId]) -> Result<(), StartRaftError> {
        if let Some((peer, cluster)) = self.cluster_of_others(members).await {
            tracing::info!(
                target: "raft", %peer, %cluster,
                "not creating a new cluster: a peer listed in the setting consensus.raft.init_peerset already \
                 belongs to one; waiting to be added by its leader"
            );
            return Ok(());
        }
        let _guard = self.beginning.lock().await;
        if let Some((peer, cluster)) = *self.met.borrow() {
            tracing::info!(
                target: "raft", %peer, %cluster,
                "not creating a new cluster: this peer is already a member of an existing cluster, and will \
                 rejoin it"
            );
            return Ok(());
        }
        let nodes: BTreeMap<NodeId, EmptyNode> =
            members.iter().map(|peer| (NodeId::from(*peer), EmptyNode::default())).collect();
        match instance.raft.initialize(nodes).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(RaftError::APIError(error)) => Err(StartRaftError::Initialize(Box::new(error))),
            Err(RaftError::Fatal(error)) => Err(error.into()),
        }
    }

    /// Asks the other peers in `members` whether they already belong to a cluster. If any does, returns that peer and
    /// its cluster ID.
    async fn cluster_of_others(&self, members: &[PeerId]) -> Option<(PeerId, ClusterId)> {
        let others = members.iter().filter(|peer| **peer != self.config.local);
        let greetings = others.map(|peer| async move {
            match self.caller.call(*peer, &Request::Greet, GREET_TIMEOUT).await {
                Ok(Answer::Greeting(cluster)) => cluster.map(|cluster| (*peer, cluster)),
                _ => None,
            }
        });
        futures_util::future::join_all(greetings).await.into_iter().flatten().next()
    }

    /// Stops Raft and waits for the log thread to exit. In-flight submissions fail with an unknown outcome. Also
    /// releases Raft's handle to the pinset's writer, so that the writer can exit.
    pub async fn stop(&self) {
        self.stop.cancel();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        for task in tasks {
            // Ignore the error: it means that the task panicked, which has already been logged.
            let _ = task.await;
        }
        self.waiters.give_up("the peer is stopping");
    }

    /// Returns a channel that tells whether this peer may serve reads from its own store. A restart or store failure
    /// can lose changes that clients have already seen, so the value is then false until this peer has found a leader
    /// and applied all entries committed so far.
    pub fn ready(&self) -> watch::Receiver<bool> {
        self.ready.subscribe()
    }

    /// Returns whether this peer may answer reads from its own store.
    pub fn is_ready(&self) -> bool {
        self.ready.is_ready()
    }

    /// Returns a channel with the peer ID most recently found to be in use by two processes at once.
    pub fn duplicate_ids(&self) -> watch::Receiver<Option<PeerId>> {
        self.caller.runs.duplicate_ids()
    }

    /// Subscribes to changes of this peer's role in the cluster.
    pub fn state(&self) -> watch::Receiver<RaftState> {
        self.state.subscribe()
    }

    /// Returns the leader, as far as this peer knows.
    pub fn leader(&self) -> Option<PeerId> {
        self.instance()?.leader()
    }

    /// Returns the index of the last purged entry of this peer's log.
    pub fn purged(&self) -> Option<u64> {
        self.instance()?.raft.data_metrics().borrow_watched().purged.map(|id| id.index)
    }

    /// Returns the members, learners included, sorted by the bytes of their IDs.
    pub fn members(&self) -> Vec<PeerId> {
        self.roles().into_iter().map(|(peer, _)| peer).collect()
    }

    /// Returns the members and whether each votes, sorted by the bytes of their IDs.
    pub fn roles(&self) -> Vec<(PeerId, RaftRole)> {
        self.instance().map(|instance| instance.roles()).unwrap_or_default()
    }

    /// Returns whether no membership change is in progress, as far as this peer knows.
    pub fn is_settled(&self) -> bool {
        self.instance().is_some_and(|instance| instance.settled_members().is_some())
    }

    /// Returns the ID of the cluster; `None` while this peer belongs to none.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.caller.identity.get()
    }

    /// Returns the current openraft instance; `None` while it is stopped or restarting.
    fn instance(&self) -> Option<Arc<Instance>> {
        match &*self.current.borrow() {
            Current::Up(instance) => Some(instance.clone()),
            Current::Down(_) | Current::Stopped => None,
        }
    }

    /// Returns an error message explaining why this peer knows of no leader.
    fn no_leader(&self) -> String {
        match &*self.current.borrow() {
            Current::Up(_) => {
                "the cluster has no leader: more than half of the voters must run and reach each other"
                    .to_owned()
            }
            Current::Down(cause) => cause.to_string(),
            Current::Stopped => "the peer is stopping".to_owned(),
        }
    }

    /// Waits until a leader is known, and returns the openraft instance and the leader's ID. Returns `None` if the
    /// deadline `until` passes or this peer shuts down.
    async fn wait_for_leader(&self, until: Instant) -> Option<(Arc<Instance>, PeerId)> {
        let waiting = async {
            let mut current = self.current.subscribe();
            loop {
                let now = current.borrow_and_update().clone();
                match now {
                    Current::Up(instance) => {
                        let mut metrics = instance.raft.server_metrics();
                        // Mark the metrics as seen. Otherwise the new receiver reports a change immediately, and this
                        // loop never waits.
                        drop(metrics.borrow_and_update());
                        if let Some(leader) = instance.leader() {
                            return Some((instance, leader));
                        }
                        tokio::select! {
                            biased;
                            // An error means that openraft has ended; `current` will change soon.
                            changed = metrics.changed() => if changed.is_err() { current.changed().await.ok()? },
                            changed = current.changed() => changed.ok()?,
                        }
                    }
                    Current::Down(_) => current.changed().await.ok()?,
                    Current::Stopped => return None,
                }
            }
        };
        tokio::time::timeout_at(until, waiting).await.ok().flatten()
    }

    /// Returns whether this peer was removed from the cluster. The other members then refuse its requests.
    fn is_removed(&self) -> bool {
        *self.state.borrow() == RaftState::Removed
    }
}
