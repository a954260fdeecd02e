//! The lifecycle of a Raft member: creating or resuming a cluster, logging problems, and leaving
//! (reference/behaviour.md#joining-and-removing-peers, reference/behaviour.md#raft).

use super::{DaemonError, joining::Bootstrap, new_store::EarlierCluster};
use cluster_admin::RaftRecord;
use cluster_config::Prepared;
use cluster_consensus::raft::RaftNode;
use cluster_core::{
    Named, PeerId,
    ports::{Datastore, Network, consensus::RaftState},
};
use cluster_runtime::{blocking, round};
use std::{future::pending, path::PathBuf, sync::Arc, time::Duration};
use tokio::time::Instant;

/// A peer logs that it is still not ready after `wait_for_leader_timeout` plus this margin.
const EXTRA_WAIT: Duration = Duration::from_secs(5);

/// How long a peer that has no Raft state but knows other peers waits before creating a new cluster. It may already be
/// a member of an existing cluster, and the delay gives that cluster's leader time to contact it.
const MEET_LIMIT: Duration = Duration::from_secs(3);

/// Timeout for leaving the cluster at shutdown.
const LEAVE_LIMIT: Duration = Duration::from_secs(8);

/// Timeout for transferring leadership at shutdown. Without a transfer, the cluster would be leaderless until the
/// election timeout, as after a crash.
const STEP_ASIDE_LIMIT: Duration = Duration::from_secs(2);

/// How often a member checks whether its [`RaftRecord`] is still true.
const CHECK_RECORD_EVERY: Duration = Duration::from_secs(1);

/// How often a member whose log or term has changed raises the count in its [`RaftRecord`]. A copy of the store is
/// recognised as old from the next count on.
const COUNT_EVERY: Duration = Duration::from_secs(10);

/// Creates a new Raft cluster, unless this peer already has Raft state, was started with `--bootstrap`, or has lost its store
/// and has a cluster to go back to.
pub(super) async fn begin(
    raft: &RaftNode,
    prepared: &Prepared,
    bootstrap: &Bootstrap,
    network: &dyn Network,
    earlier_cluster: EarlierCluster,
) -> Result<(), DaemonError> {
    let Some(config) = prepared.config.consensus.raft().filter(|_| bootstrap.addresses.is_empty()) else {
        return Ok(());
    };
    let local = prepared.identity.id();
    let others = config.init_peerset.iter().copied().filter(|peer| *peer != local);
    let members: Vec<PeerId> = std::iter::once(local).chain(others).collect();
    let mut configured = prepared.config.cluster.peer_addresses.iter();
    let knows_others = network.known_peers().iter().any(|known| known.id != local)
        || configured.any(|address| Named::by(address) == Some(Named::Domain));
    if knows_others {
        raft.wait_for_own_cluster(MEET_LIMIT).await;
    }
    let has_cluster = match earlier_cluster {
        EarlierCluster::Absent => false,
        EarlierCluster::Possible => knows_others && members.len() == 1,
        EarlierCluster::Certain => true,
    };
    // Its cluster may start later. Alone, this peer would acknowledge pins that the others never get.
    if has_cluster && raft.is_empty().await {
        tracing::warn!(
            target: "raft",
            "this peer has lost its store, so it waits for its cluster. If all stores are lost, run `state restore`; \
             to start an empty cluster, `state cleanup`"
        );
        return Ok(());
    }
    Ok(raft.initialize(&members).await?)
}

/// Writes the [`RaftRecord`] of a running member.
#[derive(Clone)]
pub(super) struct Recorder {
    store: Arc<dyn Datastore>,
    base: PathBuf,
    local: PeerId,
}

impl Recorder {
    pub(super) fn new(prepared: &Prepared, store: Arc<dyn Datastore>) -> Self {
        Self { store, base: prepared.base.clone(), local: prepared.identity.id() }
    }

    /// Returns `None` while this peer belongs to no cluster, or Raft is down.
    pub(super) fn has_other_members(&self, raft: &RaftNode) -> Option<bool> {
        let members = raft.members();
        (!members.is_empty()).then(|| members.iter().any(|member| *member != self.local))
    }

    /// Returns whether the record was written.
    pub(super) async fn record(&self, has_other_members: bool) -> bool {
        let store = self.store.clone();
        let base = self.base.clone();
        let written = blocking(move || RaftRecord::advance(&*store, &base, Some(has_other_members))).await;
        if let Ok(Err(error)) = &written {
            // Raft reports a failing disk itself.
            tracing::debug!(target: "raft", %error, "cannot write the record of this member");
        }
        matches!(written, Ok(Ok(())))
    }

    /// Writes the record when the cluster gets or loses its other members, and from time to time while Raft makes progress.
    pub(super) async fn keep_up(self, raft: Arc<RaftNode>) {
        let mut had_other_members = None;
        let mut counted_progress = None;
        let mut last_attempt = Instant::now();
        loop {
            if let Some(has_other_members) = self.has_other_members(&raft) {
                let status = raft.status();
                let progress = (status.term, status.last);
                let is_due = counted_progress != Some(progress) && last_attempt.elapsed() >= COUNT_EVERY;
                if is_due || had_other_members != Some(has_other_members) {
                    let is_written = round(self.record(has_other_members)).await;
                    had_other_members = Some(has_other_members);
                    counted_progress = is_written.then_some(progress);
                    last_attempt = Instant::now();
                }
            }
            tokio::time::sleep(CHECK_RECORD_EVERY).await;
        }
    }
}

/// Logs when the pinset becomes readable, or that waiting for it timed out. Returns once Raft stops.
pub(super) async fn watch(raft: Arc<RaftNode>, leader_wait: Duration) {
    let mut ready = raft.ready();
    let mut state = raft.state();
    let limit = leader_wait + EXTRA_WAIT;
    match tokio::time::timeout(limit, ready.wait_for(|ready| *ready)).await {
        Ok(_) => tracing::info!(target: "raft", "the pinset is ready to be read"),
        Err(_) if matches!(*state.borrow(), RaftState::Waiting) => tracing::warn!(
            target: "raft",
            "after {}s, this peer is still not a member of any cluster. It keeps waiting to be added. To join a \
             cluster, start this peer with --bootstrap and the address of a member",
            limit.as_secs()
        ),
        Err(_) => tracing::error!(
            target: "raft",
            "no leader was found within {}s, so the pinset can be neither read nor changed; still trying. More than \
             half of the members must run and reach each other: check their logs, their addresses (peerstore) and the \
             secret. If they are lost for good, run `state raft recover-from-lost-majority`",
            limit.as_secs()
        ),
    }
    // `wait_for` fails if Raft has already shut down.
    _ = state.wait_for(|state| matches!(state, RaftState::Stopped)).await;
}

/// Waits until this peer is removed from the cluster.
pub(super) async fn removal(raft: Option<&RaftNode>) {
    let Some(mut state) = raft.map(RaftNode::state) else { return pending().await };
    if state.wait_for(|state| matches!(state, RaftState::Removed)).await.is_err() {
        return pending().await;
    }
    tracing::warn!(target: "cluster", "this peer was removed from the cluster: it stops, and its state is moved aside");
}

/// Logs an error whenever two processes are found to share a peer ID, listing the known addresses for that ID.
pub(super) async fn log_duplicate_ids(raft: Arc<RaftNode>, network: Arc<dyn Network>) {
    let mut duplicate_ids = raft.duplicate_ids();
    while duplicate_ids.changed().await.is_ok() {
        let Some(peer) = *duplicate_ids.borrow_and_update() else { continue };
        let addresses: Vec<String> = network.addresses_of(&peer).iter().map(ToString::to_string).collect();
        tracing::error!(
            target: "cluster", %peer, addresses = addresses.join(", "),
            "two processes run with one identity (peer ID); their addresses are listed. Stop the duplicate and \
             give it a new identity (`init` in a new folder). Then restart the original"
        );
    }
}

/// Whether a peer that has stopped is still a member of its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// The peer is still a member.
    Kept,
    /// The peer left the cluster or was removed from it, so its stored Raft state is obsolete.
    Lost,
}

/// Called at shutdown. Leaves the cluster if `wanted` is set; otherwise transfers leadership if this peer is the
/// leader.
pub(super) async fn leave(raft: &RaftNode, wanted: bool) -> Membership {
    let state = *raft.state().borrow();
    match state {
        RaftState::Removed => return Membership::Lost,
        RaftState::Waiting | RaftState::Stopped => return Membership::Kept,
        _ if !wanted => {
            raft.step_aside(STEP_ASIDE_LIMIT).await;
            return Membership::Kept;
        }
        _ => {}
    }
    match raft.leave(LEAVE_LIMIT).await {
        Ok(()) => {
            tracing::info!(target: "cluster", "left the cluster");
            Membership::Lost
        }
        Err(error) => {
            tracing::error!(
                target: "cluster", %error,
                "could not leave the cluster; this peer is still listed as a member"
            );
            Membership::Kept
        }
    }
}
