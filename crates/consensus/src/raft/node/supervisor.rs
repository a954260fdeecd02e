//! Keeps openraft running. openraft stops when the store fails. Once the store works again, openraft is restarted from
//! the stored state.

use super::{Current, Instance, RaftNode, StartRaftError, running::Running};
use crate::raft::RaftInput;
use cluster_core::{
    Backoff, ErrorChain,
    pinset::Input,
    ports::{consensus::RaftState, datastore::StoreError},
};
use cluster_runtime::Pinset;
use openraft::async_runtime::WatchReceiver as _;
use std::{future::Future, sync::Arc, time::Duration};
use tokio::{sync::watch, time::Instant};

const RESTARTS: Backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_secs(10) };

/// The restart back-off is reset once openraft has run this long without failing.
const STEADY_AFTER: Duration = Duration::from_secs(60);

/// Restarts openraft after each failure until the node is stopped. `failures` reports the number of store failures seen
/// by the pinset writer.
pub(super) async fn supervise(
    node: Arc<RaftNode>,
    pinset: Pinset<RaftInput>,
    first: Running,
    mut failures: watch::Receiver<u64>,
) {
    let mut pause = RESTARTS.first;
    let mut next = Some(first);
    while let Some(running) = next.take() {
        let began = Instant::now();
        node.current.send_replace(Current::Up(running.instance.clone()));
        let failed = follow(&node, &running, &mut failures).await;
        node.ready.set_recent(false);
        let Some(cause) = failed else {
            node.current.send_replace(Current::Stopped);
            running.close().await;
            break;
        };
        let is_over = node.caller.runs.out_of_service().is_some();
        if is_over {
            tracing::error!(target: "raft", "{cause}");
        } else {
            tracing::error!(target: "raft", %cause, "Raft failed; restarting it from its last saved state");
        }
        node.current.send_replace(Current::Down(cause.into()));
        node.set_state(RaftState::Failed);
        running.close().await;
        if is_over {
            node.stop.cancelled().await;
            break;
        }
        if began.elapsed() >= STEADY_AFTER {
            pause = RESTARTS.first;
        }
        next = open_again(&node, &pinset, &mut pause, &mut failures).await;
    }
    node.current.send_replace(Current::Stopped);
    node.set_state(RaftState::Stopped);
}

impl RaftNode {
    /// Notifies the supervisor that a direct write to the store failed, and returns the error message. Otherwise the
    /// failure would go unnoticed until the next write to Raft's log or the pinset.
    pub(super) fn store_refused(&self, error: &StoreError) -> String {
        if matches!(error, StoreError::DiskFull { .. } | StoreError::ReadOnly { .. } | StoreError::Io { .. })
        {
            self.store_failed.notify_one();
        }
        error.to_string()
    }
}

/// Monitors a running openraft instance until it fails, and returns the cause. Returns `None` if the peer shuts down.
async fn follow(
    node: &Arc<RaftNode>,
    running: &Running,
    failures: &mut watch::Receiver<u64>,
) -> Option<String> {
    let instance = &running.instance;
    let mut metrics = instance.raft.server_metrics();
    let mut removed = node.caller.removed.subscribe();
    let mut own_duplicate = node.caller.runs.own_duplicate();
    let mut ended = std::pin::pin!(instance.ended());
    let mut readiness = std::pin::pin!(node.first_barrier(instance));
    if let Some(cause) = node.caller.runs.out_of_service() {
        return Some(cause);
    }
    let mut is_ready = false;
    loop {
        let others = instance.voters().into_iter().filter(|voter| *voter != instance.local);
        node.caller.spares.set_voters(others);
        let state = node.state_of(instance);
        // A removed peer must not stand for election. Nobody would vote for it, and it would try again and again.
        if node.set_state(state) {
            instance.raft.runtime_config().elect(state != RaftState::Removed);
        }
        tokio::select! {
            biased;
            () = node.stop.cancelled() => return None,
            cause = &mut ended => return Some(cause),
            Ok(()) = own_duplicate.changed() => if let Some(cause) = node.caller.runs.out_of_service() { return Some(cause) },
            // Restart now rather than when openraft's next write fails: the store may have lost changes that clients
            // have already read.
            () = node.store_failed.notified() => return Some("the store failed".to_owned()),
            Ok(()) = failures.changed() => return Some("the store failed".to_owned()),
            () = &mut readiness, if !is_ready => {
                is_ready = true;
                node.ready.set_recent(true);
            }
            changed = metrics.changed() => if changed.is_err() { return unless_stopped(node, ended).await },
            _ = removed.changed() => {}
        }
    }
}

async fn unless_stopped(node: &RaftNode, ended: impl Future<Output = String>) -> Option<String> {
    tokio::select! {
        biased;
        () = node.stop.cancelled() => None,
        cause = ended => Some(cause),
    }
}

/// Restarts openraft once the store accepts writes; `None` when the peer stops.
async fn open_again(
    node: &Arc<RaftNode>,
    pinset: &Pinset<RaftInput>,
    pause: &mut Duration,
    failures: &mut watch::Receiver<u64>,
) -> Option<Running> {
    loop {
        tokio::select! {
            biased;
            () = node.stop.cancelled() => return None,
            () = tokio::time::sleep(*pause) => {}
        }
        *pause = RESTARTS.longer(*pause);
        // Send a dummy write, so that the pinset's writer notices the failure and reopens the store.
        let probe = vec![(Input::Backend(RaftInput::Probe), cluster_runtime::now())];
        let probed = pinset.carry_out(probe).await;
        failures.mark_unchanged();
        let opened = match probed {
            Ok(_) => open(node, pinset).await.map_err(|error| ErrorChain(&error).to_string()),
            Err(error) => Err(error.to_string()),
        };
        match opened {
            Ok(running) => {
                tracing::info!(target: "raft", "Raft is running again");
                return Some(running);
            }
            Err(cause) => {
                tracing::debug!(target: "raft", %cause, "cannot restart Raft yet");
                node.current.send_replace(Current::Down(cause.into()));
            }
        }
    }
}

async fn open(node: &Arc<RaftNode>, pinset: &Pinset<RaftInput>) -> Result<Running, StartRaftError> {
    let running = Running::open(node, pinset.clone()).await?;
    if let Some(members) = node.first_members.get()
        && let Err(error) = node.begin(&running.instance, members).await
    {
        running.close().await;
        return Err(error);
    }
    Ok(running)
}

impl RaftNode {
    pub(super) fn state_of(&self, instance: &Instance) -> RaftState {
        let since = instance.members_since();
        if self.caller.removed.is_later_than(since) {
            return RaftState::Removed;
        }
        match instance.state() {
            // A joining peer first receives older memberships, which lack it too. So its own log proves a removal only if
            // a member confirms it, or if this peer wrote it as the leader.
            RaftState::Removed if !self.caller.removed.is_at(since) && !instance.led_last() => {
                RaftState::Learner
            }
            state => state,
        }
    }

    /// Sets the role of this peer; returns true when it changed.
    fn set_state(&self, state: RaftState) -> bool {
        self.state.send_if_modified(|known| std::mem::replace(known, state) != state)
    }
}
