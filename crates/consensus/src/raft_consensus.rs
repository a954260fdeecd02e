//! The Raft implementation of `Consensus`.

use crate::raft::RaftNode;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, Consensus,
        consensus::{Applied, BarrierError, Operation, RaftHealth, SubmitError},
    },
    tables::Change,
};
use std::{sync::Arc, task::Poll};

/// The Raft implementation of `Consensus`, which submits changes to the replicated log.
#[derive(Debug, Clone)]
pub struct RaftConsensus {
    node: Arc<RaftNode>,
}

impl RaftConsensus {
    /// Wraps a running Raft node.
    pub fn new(node: Arc<RaftNode>) -> Self {
        Self { node }
    }

    pub(crate) fn node(&self) -> &Arc<RaftNode> {
        &self.node
    }
}

impl Consensus for RaftConsensus {
    fn name(&self) -> &'static str {
        "raft"
    }

    fn submit(&self, operation: Operation) -> BoxFuture<'_, Result<Applied, SubmitError>> {
        let node = self.node.clone();
        Box::pin(async move {
            let mut submission = Box::pin(node.submit(operation));
            // Poll once here to send the change, so that changes are sent in submission order. Then finish in a spawned
            // task, which keeps running if the caller drops this future.
            match futures_util::poll!(submission.as_mut()) {
                Poll::Ready(answer) => answer,
                Poll::Pending => cluster_runtime::spawn(submission)
                    .await
                    .unwrap_or_else(|error| Err(SubmitError::Unknown { cause: error.to_string() })),
            }
        })
    }

    fn change_tables(&self, change: Change) -> BoxFuture<'_, Result<(), SubmitError>> {
        Box::pin(self.node.change_tables(change))
    }

    fn members(&self) -> Vec<PeerId> {
        self.node.members()
    }

    fn is_trusted(&self, peer: &PeerId) -> bool {
        self.node.members().contains(peer)
    }

    fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
        Box::pin(self.node.read_barrier(self.node.barrier_wait()))
    }

    fn raft_health(&self) -> Option<RaftHealth> {
        Some(self.node.status())
    }
}
