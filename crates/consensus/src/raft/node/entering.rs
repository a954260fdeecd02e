//! Entering a cluster with an empty store (`docs/internals/adr/0012-empty-raft-voter-rejoins-as-learner.md`).
//!
//! The peer may be new, or a voter that lost its disk. Such a voter has forgotten which entries it acknowledged and
//! whom it voted for, so it must not vote. Only the leader can tell the two cases apart, so the peer asks the leader
//! before accepting any entries. The leader demotes a voter to learner, and the peer is promoted back to voter after it
//! has caught up.

use super::{Answer, Instance, NodeId, RaftNode, Request, leading::CHANGE_TIMEOUT};
use crate::raft::{cluster_id::ClusterId, rows::WANTS_VOTE};
use cluster_core::{
    PeerId,
    ports::datastore::{Batch, Durability, StoreError, Tree},
};
use openraft::async_runtime::WatchReceiver as _;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Pause before the leader is asked again.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// How long to wait for this peer to catch up before asking again to be promoted to voter.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3600);

impl RaftNode {
    /// Decides whether to accept a request from a member of `cluster` when this peer has not joined any cluster yet.
    ///
    /// # Errors
    /// The reason for a refusal.
    pub(super) async fn meet(
        &self,
        from: PeerId,
        cluster: ClusterId,
        request: &Request,
    ) -> Result<(), String> {
        let Some(instance) = self.instance() else { return Err(self.no_leader()) };
        if instance.is_alone().await {
            return Err("this peer has created a cluster of its own".to_owned());
        }
        // A missing cluster ID does not always mean a lost store: if the log has entries, this peer joined before the
        // cluster was given an ID.
        let last = instance.raft.data_metrics().borrow_watched().last_log;
        let has_entries = last.is_some_and(|last| last.index > 0);
        match request {
            Request::Vote(_) | Request::PreVote(_) if !has_entries => {
                Err("this peer does not vote: its store is empty".to_owned())
            }
            Request::Append(_) | Request::Offer { .. } | Request::Chunk(_) | Request::Install { .. } => {
                if has_entries {
                    return self.adopt(cluster).await;
                }
                self.met.send_replace(Some((from, cluster)));
                Err("the store of this peer is empty, so it asks the leader first whether it may join"
                    .to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Joins the cluster, after asking the leader to demote this peer to learner if it is a voter.
    async fn enter(&self, leader: PeerId, cluster: ClusterId) -> Result<(), String> {
        // If this peer is a voter, persist that fact before the leader demotes it. Otherwise, if the leader's answer
        // were lost, this peer would not know that it should be promoted again.
        match self.request(leader, &Request::Lag(self.config.local)).await? {
            Answer::Lag { is_voter: false, .. } => {}
            Answer::Lag { is_voter: true, .. } => {
                self.write_row(WANTS_VOTE, Some(Vec::new()), Durability::Flushed).await?;
            }
            answer => return Err(unexpected(&answer)),
        }
        match self.request(leader, &Request::Newcomer).await? {
            Answer::Welcome => {}
            answer => return Err(unexpected(&answer)),
        }
        let _guard = self.beginning.lock().await;
        let instance = self.instance().ok_or_else(|| self.no_leader())?;
        if instance.is_alone().await {
            return Err("this peer has created a cluster of its own meanwhile".to_owned());
        }
        self.adopt(cluster).await
    }

    async fn request(&self, leader: PeerId, request: &Request) -> Result<Answer, String> {
        match self.caller.call(leader, request, CHANGE_TIMEOUT).await {
            Ok(Answer::Failed(cause)) => Err(cause),
            Ok(answer) => Ok(answer),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Returns whether this peer was a voter before losing its store and still needs to be promoted again. Does
    /// blocking disk I/O.
    fn wants_vote(&self) -> Result<bool, StoreError> {
        Ok(self.store.snapshot()?.get(Tree::RaftState, WANTS_VOTE)?.is_some())
    }

    /// Asks the leader to promote this peer back to voter once it has caught up.
    async fn vote_again(&self) {
        tracing::warn!(
            target: "raft",
            "this peer started with an empty store, so its Raft voting rights are suspended until it has caught up"
        );
        // Not `add_member`, which would undo a removal that this peer has not heard of yet.
        let promote = async || {
            self.until_caught_up(self.config.local, Instant::now() + CATCH_UP_TIMEOUT).await?;
            self.promote(self.config.local, CATCH_UP_TIMEOUT).await
        };
        while let Err(error) = promote().await {
            tracing::info!(target: "raft", %error, "cannot restore this peer's Raft voting rights yet; trying again");
            tokio::time::sleep(RETRY_DELAY * 5).await;
        }
        tracing::info!(target: "raft", "this peer has caught up; its Raft voting rights are restored");
        // A failure is harmless: this peer would just ask for promotion again after a restart.
        let _ = self.write_row(WANTS_VOTE, None, Durability::Lazy).await;
    }

    /// Writes or deletes a `RaftState` row directly, bypassing the log thread and the pinset's writer.
    pub(super) async fn write_row(
        &self,
        key: &'static [u8],
        row: Option<Vec<u8>>,
        durability: Durability,
    ) -> Result<(), String> {
        let store = self.store.clone();
        let written = cluster_runtime::blocking(move || {
            let mut batch = Batch::new();
            match row {
                Some(row) => batch.put(Tree::RaftState, key, row),
                None => batch.delete(Tree::RaftState, key),
            }
            store.commit(batch, durability)
        });
        written.await.map_err(|error| error.to_string())?.map_err(|error| self.store_refused(&error))
    }

    /// Handles [`Request::Newcomer`] on the leader: demotes `peer` to learner if it is a voter, and lets it join.
    pub(super) async fn welcome(&self, peer: PeerId) -> Answer {
        let Some(instance) = self.instance() else { return Answer::NotLeader(None) };
        match tokio::time::timeout(CHANGE_TIMEOUT, self.take_vote(&instance, peer)).await {
            Ok(answer) => answer,
            Err(_) => Answer::Failed("no majority of the voters has let this peer join yet".to_owned()),
        }
    }
}

fn unexpected(answer: &Answer) -> String {
    format!("unexpected answer of the leader: {answer:?}")
}

impl Instance {
    /// Returns whether this peer is the only voter.
    async fn is_alone(&self) -> bool {
        let local = NodeId::from(self.local);
        let is_alone = self.raft.with_raft_state(move |state| {
            state.membership_state.effective().membership().voter_ids().eq([local])
        });
        // An error means that openraft has stopped.
        is_alone.await.unwrap_or(false)
    }
}

/// If this peer's store is empty, waits to be contacted by a leader and joins that leader's cluster. If this peer used
/// to be a voter there, it then asks to be promoted again.
pub(super) async fn enter(node: Arc<RaftNode>) {
    let mut met = node.met.subscribe();
    let entering = async {
        loop {
            let member = node.clone();
            if node.caller.identity.get().is_some()
                && let Ok(Ok(true)) = cluster_runtime::blocking(move || member.wants_vote()).await
            {
                node.vote_again().await;
            }
            // Check `met` before waiting: a leader may have contacted this peer before this task started.
            let known = *met.borrow_and_update();
            if let Some((leader, cluster)) = known.filter(|_| node.caller.identity.get().is_none()) {
                let Err(cause) = node.enter(leader, cluster).await else { continue };
                tracing::info!(
                    target: "raft", %leader, %cause,
                    "cannot join the Raft cluster yet; trying again"
                );
                tokio::time::sleep(RETRY_DELAY).await;
            }
            // `changed` cannot fail, because the node owns the channel's sender.
            let _ = met.changed().await;
        }
    };
    tokio::select! {
        biased;
        () = node.stop.cancelled() => {}
        () = entering => {}
    }
}
