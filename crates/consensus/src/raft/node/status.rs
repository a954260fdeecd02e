//! The status of this member, for operators.

use super::{Current, NodeId, RaftNode};
use cluster_core::ports::consensus::{RaftHealth, RaftMember, RaftRole, RaftState};
use openraft::{Instant as _, async_runtime::WatchReceiver as _};
use std::time::Duration;

/// After so many election timeouts, a silent leader or majority is reported.
const SILENT_ELECTIONS: u32 = 5;

impl RaftNode {
    /// Returns the status of this member. Does not read the disk.
    pub fn status(&self) -> RaftHealth {
        let mut health = RaftHealth {
            state: RaftState::Stopped,
            failure: self.caller.runs.complaint().or_else(|| self.caller.foreign_peer.complaint()),
            outage: None,
            leader: None,
            term: 0,
            is_ready: self.is_ready(),
            last: None,
            committed: None,
            applied: None,
            snapshot: None,
            purged: None,
            log_entries: 0,
            members: Vec::new(),
        };
        let instance = match &*self.current.borrow() {
            Current::Up(instance) => instance.clone(),
            Current::Down(cause) => {
                health.state = RaftState::Failed;
                health.failure = Some(cause.to_string());
                return health;
            }
            Current::Stopped => return health,
        };
        health.state = self.state_of(&instance);
        let metrics = instance.raft.metrics();
        let metrics = metrics.borrow_watched();
        health.leader = metrics.current_leader.map(|node| node.peer());
        health.term = metrics.current_term;
        health.last = metrics.last_log_index;
        health.committed = metrics.cluster_committed.map(|id| id.index);
        health.applied = instance.progress.borrow().map(|position| position.index);
        health.snapshot = metrics.snapshot.map(|id| id.index);
        health.purged = metrics.purged.map(|id| id.index);
        let end = |index: Option<u64>| index.map_or(0, |index| index + 1);
        health.log_entries = end(health.last).saturating_sub(end(health.purged));
        let member = |(peer, role)| {
            let node = NodeId::from(peer);
            let matched = metrics.replication.as_ref().and_then(|known| known.get(&node).copied().flatten());
            let heard = metrics.heartbeat.as_ref().and_then(|known| known.get(&node).copied().flatten());
            RaftMember {
                peer,
                role,
                lag: matched.map(|matched| end(health.last).saturating_sub(matched.index + 1)),
                heard: heard.map(|at| at.elapsed()),
            }
        };
        health.members = instance.roles().into_iter().map(member).collect();
        health.outage = self.outage(&health, metrics.last_quorum_acked.map(|at| at.elapsed()));
        health
    }

    /// `since_majority` is the time since a majority last answered this leader.
    fn outage(&self, health: &RaftHealth, since_majority: Option<Duration>) -> Option<String> {
        let limit = Duration::from_millis(self.settings.election_timeout_max) * SILENT_ELECTIONS;
        let voters = health.members.iter().filter(|member| member.role == RaftRole::Voter).count();
        let majority = format!("{} of the {voters} voters", voters / 2 + 1);
        match (health.state, health.leader) {
            (RaftState::Waiting | RaftState::Removed, _) => None,
            (RaftState::Leader, _) => (voters > 1 && since_majority.is_none_or(|silence| silence > limit)).then(|| {
                format!("the leader has lost its majority: no change can be made until {majority} run and reach each other")
            }),
            (_, None) => Some(format!("there is no leader: an election needs a majority, {majority}")),
            // While the other members hear the leader, they elect no new one, and this member sees no lag.
            (_, Some(leader)) => {
                let seconds = self.caller.runs.silence_of(&leader).filter(|silence| *silence > limit)?.as_secs();
                Some(format!(
                    "this peer has not heard the leader for {seconds} s, and may be behind: it is cut off, or the cluster has \
                     lost its majority of {majority}"
                ))
            }
        }
    }
}
