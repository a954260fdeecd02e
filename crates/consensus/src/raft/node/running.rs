//! One run of openraft: from its start until it stops or fails.

use super::{
    super::{
        MachineParts, RaftLogStore, RaftStateMachine, StateMachineError, backend::RaftInput, network::Network,
    },
    Instance, NodeId, RaftNode, StartRaftError,
    proposing::Proposer,
};
use cluster_runtime::{Pinset, WorkerThread};
use openraft::{Raft, errors::RaftError};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// An openraft instance, plus the log thread and cancellation token needed to shut it down.
pub(super) struct Running {
    pub(super) instance: Arc<Instance>,
    log: WorkerThread,
    stopping: CancellationToken,
}

impl Running {
    /// Starts openraft from the stored state.
    pub(super) async fn open(node: &RaftNode, pinset: Pinset<RaftInput>) -> Result<Self, StartRaftError> {
        let store = node.store.clone();
        let opened = cluster_runtime::blocking(move || RaftLogStore::open(store)).await;
        let (log, thread) = opened.map_err(|_| StateMachineError::Stopping)??;
        let stopping = node.stop.child_token();
        let parts = MachineParts {
            store: node.store.clone(),
            pinset,
            log: log.clone(),
            waiters: node.waiters.clone(),
            identity: node.caller.identity.clone(),
            ready: node.ready.clone(),
            stopping: stopping.clone(),
        };
        let machine = RaftStateMachine::open(parts).await?;
        let spool = machine.spool();
        let progress = machine.progress();
        let local = node.config.local;
        let network = Network { caller: node.caller.clone(), log: log.clone() };
        let raft = Raft::new(NodeId::from(local), node.settings.clone(), network, log, machine).await;
        let raft = raft.map_err(|error| match error {
            RaftError::APIError(error) => StartRaftError::Config(Box::new(error)),
            RaftError::Fatal(fatal) => fatal.into(),
        })?;
        let proposer = Proposer::start(raft.clone());
        let instance = Arc::new(Instance { local, raft, proposer, spool, progress });
        Ok(Self { instance, log: thread, stopping })
    }

    /// Stops openraft, and waits until it no longer writes to the store.
    pub(super) async fn close(self) {
        let Self { instance, log, stopping } = self;
        stopping.cancel();
        // Ignore the error: it means that openraft panicked, so it has already stopped and the panic was logged.
        let _ = instance.raft.shutdown().await;
        drop(instance);
        // The log's thread ends once openraft's last task has ended and everything still queued is written.
        if !log.wait().await {
            tracing::error!(target: "raft", "the thread that writes Raft's log panicked");
        }
    }
}
