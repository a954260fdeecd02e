//! The life of a Raft member: it founds a cluster or resumes, reports problems, and leaves
//! (reference/behaviour.md#joining-and-removing-peers, reference/behaviour.md#raft).

use super::{DaemonError, joining::Bootstrap};
use crate::prepared::Prepared;
use cluster_consensus::raft::RaftNode;
use cluster_core::{
    Named, PeerId,
    ports::{Network, consensus::RaftState},
};
use std::{sync::Arc, time::Duration};

/// How much longer than `wait_for_leader_timeout` a peer waits before it logs that it is not ready.
const EXTRA_WAIT: Duration = Duration::from_secs(5);

/// How long a peer that has no Raft state, but knows other peers, waits before it founds a cluster. If one of the others
/// leads a cluster that already has this peer as a member, it can reach this peer in that time.
const MEET_LIMIT: Duration = Duration::from_secs(3);

/// Limit for leaving the cluster when the peer stops.
const LEAVE_LIMIT: Duration = Duration::from_secs(8);

/// Limit for handing the leadership over when the peer stops. Without the handover, the others would miss a leader for
/// as long as after a crash.
const STEP_ASIDE_LIMIT: Duration = Duration::from_secs(2);

/// Lets a peer that already has a Raft state resume with that state. Any other peer founds a cluster, unless it is to
/// join one.
pub(super) async fn begin(
    raft: &RaftNode,
    prepared: &Prepared,
    bootstrap: &Bootstrap,
    network: &dyn Network,
) -> Result<(), DaemonError> {
    let Some(config) = prepared.config.consensus.raft().filter(|_| bootstrap.addresses.is_empty()) else {
        return Ok(());
    };
    let local = prepared.identity.id();
    let others = config.init_peerset.iter().copied().filter(|peer| *peer != local);
    let members: Vec<PeerId> = std::iter::once(local).chain(others).collect();
    let mut configured = prepared.config.cluster.peer_addresses.iter();
    if network.known_peers().iter().any(|known| known.id != local)
        || configured.any(|address| Named::by(address) == Some(Named::Domain))
    {
        raft.wait_for_own_cluster(MEET_LIMIT).await;
    }
    Ok(raft.initialize(&members).await?)
}

/// Logs when the pinset can be read, or that it cannot be read in time. Ends when this peer is no longer a member.
pub(super) async fn watch(raft: Arc<RaftNode>, leader_wait: Duration) {
    let (mut ready, mut state) = (raft.ready(), raft.state());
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
    // This fails once Raft has stopped on this peer. Then there is nothing to report.
    if let Ok(gone) = state.wait_for(|state| matches!(state, RaftState::Removed | RaftState::Stopped)).await
        && matches!(*gone, RaftState::Removed)
    {
        tracing::warn!(
            target: "cluster",
            "this peer was removed from the cluster: it stops, and its state is moved aside"
        );
    }
}

/// Logs each peer whose identity two processes use, with the addresses where they may be.
pub(super) async fn log_twins(raft: Arc<RaftNode>, network: Arc<dyn Network>) {
    let mut twins = raft.twins();
    while twins.changed().await.is_ok() {
        let Some(peer) = *twins.borrow_and_update() else { continue };
        let addresses: Vec<String> = network.addresses_of(&peer).iter().map(ToString::to_string).collect();
        tracing::error!(
            target: "cluster", %peer, addresses = addresses.join(", "),
            "two processes run with one identity (peer ID): find the duplicate among these addresses, stop it, \
             give it an identity of its own (`init` in a new folder), and restart the original"
        );
    }
}

/// Whether a peer that has stopped is still a member of its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// The peer is still a member.
    Kept,
    /// The peer left or was removed, so its state is of no use any more.
    Lost,
}

/// Leaves the cluster before the peer stops, if `wanted`. Otherwise a leader hands its leadership over first.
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
                "could not leave the cluster: it still counts this peer as a member"
            );
            Membership::Kept
        }
    }
}
