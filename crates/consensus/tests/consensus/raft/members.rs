//! Adding and removing members, and transferring leadership.

use super::{
    cluster::{Cluster, TIME_LIMIT, until},
    failing::{add, add_many, pin},
};
use crate::simulate;
use cluster_core::ports::consensus::{BarrierError, MembershipError, RaftRole, RaftState, SubmitError};
use std::time::Duration;
use tokio::time::sleep;

/// Timeout for calls that are expected to fail.
const BRIEF: Duration = Duration::from_secs(2);

fn role(cluster: &Cluster, seen_by: usize, of: usize) -> Option<RaftRole> {
    let roles = cluster.members[seen_by].node().roles();
    roles.into_iter().find(|(peer, _)| *peer == cluster.members[of].peer).map(|(_, role)| role)
}

/// A new peer can be added through a follower. It catches up from a snapshot and the log, and then counts towards the
/// majority.
#[test]
fn a_new_peer_becomes_a_voter() {
    simulate(async {
        for log_kept in [1000, 40] {
            let mut cluster = Cluster::start(log_kept).await;
            let leader = cluster.leader().await;
            let follower = (leader + 1) % 3;
            add_many(&cluster.members[leader], 200).await;
            if log_kept < 200 {
                cluster.purged(leader).await;
            }
            let new = cluster.newcomer().await;
            assert_eq!(cluster.members[new].node().status().state, RaftState::Waiting);
            assert!(!cluster.members[new].node().is_ready());
            let peer = cluster.members[new].peer;
            cluster.members[follower].node().add_member(peer, TIME_LIMIT).await.unwrap();
            assert_eq!(role(&cluster, follower, new), Some(RaftRole::Voter), "whoever requested it sees it");
            cluster.becomes(new, RaftState::Follower).await;
            cluster.members[new].node().read_barrier(TIME_LIMIT).await.unwrap();
            assert!((0..200).all(|number| cluster.members[new].read(&pin(number).key()).is_some()));
            assert!(cluster.members[new].node().is_ready());
            // Adding an existing voter again writes nothing to the log.
            let before = cluster.members[leader].node().status().last;
            cluster.members[follower].node().add_member(peer, TIME_LIMIT).await.unwrap();
            assert_eq!(cluster.members[leader].node().status().last, before);
            // With one follower stopped, the new voter is needed for a majority of three out of four.
            cluster.stop_member(follower).await;
            cluster.members[new].consensus().submit(add(300)).await.unwrap();
            cluster.start_member(follower).await;
            cluster.agree().await;
            cluster.stop().await;
        }
    });
}

/// A new peer first receives memberships from before it was added.
#[test]
fn a_peer_that_catches_up_does_not_take_itself_for_removed() {
    simulate(async {
        for log_kept in [10_000, 40] {
            let mut cluster = Cluster::start(log_kept).await;
            let leader = cluster.leader().await;
            add_many(&cluster.members[leader], 1000).await;
            let new = cluster.newcomer().await;
            let mut states = cluster.members[new].node().state();
            tokio::select! {
                biased;
                _ = states.wait_for(|state| *state == RaftState::Removed) => panic!("it would stop"),
                added = cluster.members[leader].node().add_member(cluster.members[new].peer, TIME_LIMIT) => added.unwrap(),
            }
            cluster.stop().await;
        }
    });
}

/// An unreachable peer is not promoted to voter, since the cluster could lose its majority. `add_member` can be retried
/// later.
#[test]
fn a_peer_that_does_not_catch_up_gets_no_vote() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let new = cluster.newcomer().await;
        let peer = cluster.members[new].peer;
        cluster.wires.cut_off(peer);
        let added = cluster.members[leader].node().add_member(peer, Duration::from_secs(2)).await;
        assert_eq!(added, Err(MembershipError::NotCaughtUp { peer, lag: None }));
        assert_eq!(role(&cluster, leader, new), Some(RaftRole::Learner));
        cluster.wires.reconnect(peer);
        cluster.members[leader].node().add_member(peer, TIME_LIMIT).await.unwrap();
        assert_eq!(role(&cluster, leader, new), Some(RaftRole::Voter));
        cluster.stop().await;
    });
}

#[test]
fn a_member_reports_a_leader_that_it_does_not_hear() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let member = &cluster.members[(cluster.leader().await + 1) % 3];
        member.consensus().submit(add(1)).await.unwrap();
        cluster.wires.cut_off(member.peer);
        let warning = until("a warning", || async { member.node().status().outage }).await;
        assert!(warning.contains("has not heard the leader"), "{warning}");
        cluster.wires.reconnect(member.peer);
        until("no warning", || async { member.node().status().outage.is_none().then_some(()) }).await;
        cluster.stop().await;
    });
}

#[test]
fn a_voter_loses_its_vote_and_gets_it_back() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let one = (leader + 1) % 3;
        let two = (leader + 2) % 3;
        let peer = cluster.members[one].peer;
        let other = cluster.members[two].node().clone();
        other.demote(peer, TIME_LIMIT).await.unwrap();
        cluster.becomes(one, RaftState::Learner).await;
        assert_eq!(role(&cluster, two, one), Some(RaftRole::Learner));
        let refused = other.transfer_leadership(peer, TIME_LIMIT).await;
        assert_eq!(refused, Err(MembershipError::NotVoter { peer }));
        cluster.members[one].consensus().submit(add(1)).await.unwrap();
        cluster.members[one].node().read_barrier(TIME_LIMIT).await.unwrap();
        other.promote(peer, TIME_LIMIT).await.unwrap();
        cluster.becomes(one, RaftState::Follower).await;
        // Demoting the leader makes another voter take over.
        let peer = cluster.members[leader].peer;
        cluster.members[leader].node().demote(peer, TIME_LIMIT).await.unwrap();
        cluster.becomes(leader, RaftState::Learner).await;
        assert_ne!(cluster.leader().await, leader);
        cluster.members[leader].consensus().submit(add(2)).await.unwrap();
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// A removed member learns of its removal and stops sending requests. The cluster keeps working, even if the removed
/// member was the leader.
#[test]
fn a_removed_member_sees_it() {
    simulate(async {
        for leads in [false, true] {
            let mut cluster = Cluster::start(1000).await;
            let leader = cluster.leader().await;
            let gone = if leads { leader } else { (leader + 1) % 3 };
            let left = (0..3).find(|number| *number != gone).unwrap();
            let peer = cluster.members[gone].peer;
            cluster.members[left].node().remove_member(peer, TIME_LIMIT).await.unwrap();
            cluster.becomes(gone, RaftState::Removed).await;
            assert_eq!(role(&cluster, left, gone), None);
            // Removing the same peer again is a no-op.
            cluster.members[left].node().remove_member(peer, TIME_LIMIT).await.unwrap();
            let refused = cluster.members[gone].consensus().submit(add(1)).await;
            assert!(matches!(refused, Err(SubmitError::Busy { .. })), "{refused:?}");
            let read = cluster.members[gone].node().read_barrier(TIME_LIMIT).await;
            assert_eq!(read, Err(BarrierError::Removed));
            cluster.working(left).await;
            cluster.members[left].consensus().submit(add(2)).await.unwrap();
            // The removed peer starts no elections, so the remaining members' term stays the same.
            let term = cluster.members[left].node().status().term;
            tokio::time::sleep(Duration::from_secs(2)).await;
            assert_eq!(cluster.members[left].node().status().term, term);
            assert!(cluster.members[gone].read(&pin(2).key()).is_none(), "it is sent nothing");
            // The removed peer can be added again with its old store.
            cluster.members[left].node().add_member(peer, TIME_LIMIT).await.unwrap();
            cluster.becomes(gone, RaftState::Follower).await;
            cluster.members[gone].node().read_barrier(TIME_LIMIT).await.unwrap();
            assert!(cluster.members[gone].read(&pin(2).key()).is_some());
            cluster.agree().await;
            cluster.stop().await;
        }
    });
}

/// A member that was removed while offline learns of its removal when it next requests votes.
#[test]
fn a_member_that_was_away_learns_that_it_was_removed() {
    simulate(async {
        let mut cluster = Cluster::start_of(4, 1000).await;
        let leader = cluster.leader().await;
        let gone = (leader + 1) % 4;
        let peer = cluster.members[gone].peer;
        cluster.stop_member(gone).await;
        cluster.members[leader].node().remove_member(peer, TIME_LIMIT).await.unwrap();
        cluster.members[leader].consensus().submit(add(1)).await.unwrap();
        // Stop the leader known to the removed member, so that the member has to start an election when it returns.
        cluster.stop_member(leader).await;
        cluster.working((leader + 2) % 4).await;
        cluster.start_member(gone).await;
        cluster.becomes(gone, RaftState::Removed).await;
        assert!(!cluster.members[gone].node().is_ready(), "it knows nothing of what came since");
        cluster.stop().await;
    });
}

/// A removal is refused unless a majority of the remaining voters is online, since it could then be neither completed
/// nor undone.
#[test]
fn a_voter_that_is_needed_for_a_majority_cannot_be_removed() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let away = (leader + 1) % 3;
        let needed = (leader + 2) % 3;
        cluster.stop_member(away).await;
        let node = cluster.members[leader].node().clone();
        let peer = cluster.members[needed].peer;
        let missing = cluster.members[away].peer;
        for done in [node.remove_member(peer, BRIEF).await, node.demote(peer, BRIEF).await] {
            let Err(MembershipError::TimedOut { cause }) = done else { panic!("{done:?}") };
            assert!(cause.contains("only 1 of the 2 voters"), "{cause}");
            assert!(cause.contains(&missing.to_string()), "{cause}");
        }
        // The membership is unchanged, and the cluster still accepts pins.
        assert_eq!(role(&cluster, leader, needed), Some(RaftRole::Voter));
        cluster.members[leader].consensus().submit(add(1)).await.unwrap();
        cluster.start_member(away).await;
        node.remove_member(peer, TIME_LIMIT).await.unwrap();
        cluster.becomes(needed, RaftState::Removed).await;
        cluster.members[leader].consensus().submit(add(2)).await.unwrap();
        cluster.stop().await;
    });
}

/// Both changes wait for the third voter, so the leader decides on the removal while the peer still votes.
#[test]
fn a_voter_that_is_demoted_during_its_removal_does_not_stay_a_learner() {
    simulate(async {
        for offset in (5..50).step_by(10).map(Duration::from_millis) {
            let mut cluster = Cluster::start(1000).await;
            let leader = cluster.leader().await;
            let gone = (leader + 1) % 3;
            let third = cluster.members[(leader + 2) % 3].peer;
            let node = cluster.members[leader].node();
            let peer = cluster.members[gone].peer;
            cluster.wires.cut_off(third);
            let (_, removed, ()) = tokio::join!(
                biased;
                node.demote(peer, TIME_LIMIT),
                async {
                    sleep(offset).await;
                    node.remove_member(peer, TIME_LIMIT).await
                },
                async {
                    sleep(offset * 2).await;
                    cluster.wires.reconnect(third);
                }
            );
            assert_eq!((removed, role(&cluster, leader, gone)), (Ok(()), None), "{offset:?}");
            cluster.stop().await;
        }
    });
}

#[test]
fn the_last_voter_stays() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let one = (leader + 1) % 3;
        let two = (leader + 2) % 3;
        cluster.members[one].node().leave(TIME_LIMIT).await.unwrap();
        cluster.becomes(one, RaftState::Removed).await;
        // When the leader leaves, the only remaining voter takes over.
        cluster.members[leader].node().leave(TIME_LIMIT).await.unwrap();
        cluster.becomes(leader, RaftState::Removed).await;
        cluster.becomes(two, RaftState::Leader).await;
        let peer = cluster.members[two].peer;
        let node = cluster.members[two].node();
        assert_eq!(node.leave(TIME_LIMIT).await, Err(MembershipError::LastVoter { peer }));
        assert_eq!(node.demote(peer, TIME_LIMIT).await, Err(MembershipError::LastVoter { peer }));
        let other = cluster.members[one].peer;
        assert_eq!(node.promote(other, TIME_LIMIT).await, Err(MembershipError::NotMember { peer: other }));
        cluster.members[two].consensus().submit(add(1)).await.unwrap();
        assert_eq!(node.members(), [peer]);
        cluster.stop().await;
    });
}

#[test]
fn the_leadership_is_handed_over() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        for _ in 0..3 {
            let leader = cluster.leader().await;
            let follower = (leader + 1) % 3;
            let next = (leader + 2) % 3;
            let peer = cluster.members[next].peer;
            cluster.members[follower].node().transfer_leadership(peer, TIME_LIMIT).await.unwrap();
            cluster.becomes(next, RaftState::Leader).await;
            cluster.members[follower].node().transfer_leadership(peer, TIME_LIMIT).await.unwrap();
            assert_eq!(cluster.leader().await, next);
            cluster.members[leader].consensus().submit(add(1)).await.unwrap();
        }
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// A leader transfers leadership before shutting down, so the cluster need not wait for an election timeout.
#[test]
fn a_leader_steps_aside_while_there_is_somebody_else() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let one = (leader + 1) % 3;
        let two = (leader + 2) % 3;
        assert!(!cluster.members[one].node().step_aside(TIME_LIMIT).await, "it does not lead");
        let term = cluster.members[leader].node().status().term;
        assert!(cluster.members[leader].node().step_aside(TIME_LIMIT).await);
        let next = cluster.leader().await;
        assert_ne!(next, leader);
        assert_eq!(
            cluster.members[next].node().status().term,
            term + 1,
            "nobody stood for election by itself"
        );
        cluster.stop_member(leader).await;
        cluster.members[next].consensus().submit(add(1)).await.unwrap();
        cluster.stop_member(if next == one { two } else { one }).await;
        assert!(!cluster.members[next].node().step_aside(BRIEF).await, "nobody could take it");
        cluster.stop().await;
    });
}

/// Without a majority, changing the membership fails with an error.
#[test]
fn without_a_majority_no_member_comes_or_goes() {
    simulate(async {
        let mut cluster = Cluster::start(1000).await;
        let leader = cluster.leader().await;
        let one = (leader + 1) % 3;
        let two = (leader + 2) % 3;
        cluster.stop_member(one).await;
        cluster.stop_member(two).await;
        let lost = cluster.members[one].peer;
        let removed = cluster.members[leader].node().remove_member(lost, Duration::from_secs(3)).await;
        assert!(matches!(removed, Err(MembershipError::TimedOut { .. })), "{removed:?}");
        cluster.start_member(one).await;
        cluster.start_member(two).await;
        cluster.working(leader).await;
        cluster.agree().await;
        cluster.stop().await;
    });
}

/// The leader's status reports each member's replication progress.
#[test]
fn the_status_says_how_members_stand() {
    simulate(async {
        let mut cluster = Cluster::start(40).await;
        let leader = cluster.leader().await;
        for number in 0..150 {
            cluster.members[leader].consensus().submit(add(number)).await.unwrap();
        }
        let node = cluster.members[leader].node().clone();
        let away = (leader + 1) % 3;
        cluster.stop_member(away).await;
        for number in 150..170 {
            cluster.members[leader].consensus().submit(add(number)).await.unwrap();
        }
        let status = until("figures of all members", || async {
            let status = node.status();
            (status.applied == status.last && status.members.iter().all(|member| member.lag.is_some()))
                .then_some(status)
        })
        .await;
        assert_eq!((status.state, status.leader), (RaftState::Leader, Some(cluster.members[leader].peer)));
        assert!(status.is_ready && status.term > 0 && status.failure.is_none());
        assert!(status.last > Some(170) && status.committed == status.last && status.snapshot > Some(100));
        assert_eq!(status.log_entries, status.last.unwrap() - status.purged.unwrap());
        for member in &status.members {
            assert_eq!(member.role, RaftRole::Voter);
            let is_away = member.peer == cluster.members[away].peer;
            assert_eq!(member.lag >= Some(20), is_away, "{member:?}");
        }
        let follower = (leader + 2) % 3;
        let seen = cluster.members[follower].node().status();
        assert_eq!((seen.state, seen.leader), (RaftState::Follower, status.leader));
        assert!(seen.members.iter().all(|member| member.lag.is_none()), "only a leader knows");
        assert_eq!(
            cluster.members[follower].consensus().raft_health().map(|health| health.term),
            Some(status.term)
        );
        cluster.start_member(away).await;
        cluster.agree().await;
        cluster.stop().await;
    });
}
