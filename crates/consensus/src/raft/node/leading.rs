//! Leader-only operations: changing the membership, transferring leadership and assigning a new cluster its ID.

use super::{
    super::{
        cluster_id::ClusterId,
        codec::{StoredMembership, position},
        member_change::{ChangeRefused, Decision, FormerVoters, MemberChange},
        type_config::TypeConfig,
    },
    Answer, Instance, NodeId, ProposalBytes, RaftNode, Request,
};
use cluster_core::PeerId;
use openraft::{
    ChangeMembers, Precondition, ServerState,
    async_runtime::WatchReceiver as _,
    errors::{ChangeMembershipError, ClientWriteError, RaftError},
    type_config::{TypeConfigExt as _, alias::InstantOf},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How long the leader may spend on one membership change before the requesting peer retries.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum number of entries that a learner may be behind when it is promoted to voter. A lagging voter would delay
/// every commit whose majority depends on it.
pub(super) const MAX_VOTER_LAG: u64 = 100;

/// Pause before the next attempt, while another change is in progress.
const BUSY_DELAY: Duration = Duration::from_millis(50);

/// Timeout of a short call to a peer that may be offline.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

impl RaftNode {
    /// Changes the membership, if this peer is the leader.
    pub(super) async fn change(&self, change: MemberChange) -> Answer {
        let Some(instance) = self.instance() else { return Answer::NotLeader(None) };
        match tokio::time::timeout(CHANGE_TIMEOUT, self.change_now(&instance, change)).await {
            Ok(answer) => answer,
            Err(_) => Answer::Failed("no majority of the voters has agreed to the change yet".to_owned()),
        }
    }

    /// Changes the membership. Tries again as long as another change is in progress.
    async fn change_now(&self, instance: &Instance, change: MemberChange) -> Answer {
        loop {
            let began = TypeConfig::now();
            // First confirm that this peer is still the leader. If it is not, its list of members may be out
            // of date.
            let answer = instance.confirmed_index().await;
            if !matches!(answer, Answer::ReadIndex(_)) {
                return answer;
            }
            let Some(settled) = instance.settled_members() else {
                tokio::time::sleep(BUSY_DELAY).await;
                continue;
            };
            if let MemberChange::AddLearner(peer) = change
                && let Ok(stranger @ Answer::Stranger { .. }) =
                    self.caller.call(peer, &Request::Greet, CALL_TIMEOUT).await
            {
                return stranger;
            }
            let (members, then) = match change.decide(settled.membership(), instance.local) {
                Decision::Nothing => return Answer::Changed(settled.log_id().map_or(0, |id| id.index)),
                Decision::Refuse(refused) => return Answer::Refused(refused),
                Decision::HandOver => return self.hand_over(instance, None).await,
                Decision::Write(members, then) => (members, then),
            };
            let until = Instant::now() + self.config.election;
            while let Some(cause) = would_lose_majority(instance, change, began) {
                if Instant::now() >= until {
                    return Answer::Failed(cause);
                }
                tokio::time::sleep(BUSY_DELAY).await;
            }
            // The decision holds only for these members: removing a voter that was demoted meanwhile would leave it a learner.
            let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *settled.log_id() };
            let retains = then == FormerVoters::BecomeLearners;
            match instance.raft.change_membership_if(members, retains, [unchanged]).await {
                Ok(written) => {
                    if let MemberChange::Remove(peer) = change {
                        // Notify the removed peer directly, because the entry that removes it is not replicated to it.
                        let removal = Request::Removed(position(&written.log_id));
                        // Best effort: if this call fails, the removed peer finds out when its next vote request is
                        // refused.
                        let _ = self.caller.call(peer, &removal, CALL_TIMEOUT).await;
                    }
                    return Answer::Changed(written.log_id.index);
                }
                Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                    return Answer::NotLeader(to.leader_id.map(|node| node.peer()));
                }
                Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                    ChangeMembershipError::EmptyMembership(_),
                ))) => return Answer::Refused(ChangeRefused::LastVoter(change.peer())),
                // A concurrent membership change won the race. Retry.
                Err(RaftError::APIError(
                    ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_),
                )) => tokio::time::sleep(BUSY_DELAY).await,
                Err(error) => return Answer::Failed(error.to_string()),
            }
        }
    }

    /// Demotes a voter that has come back with an empty store. It has lost its log and the record of its votes, so it
    /// cannot safely vote. The demotion needs a majority of the other voters.
    pub(super) async fn take_vote(&self, instance: &Instance, peer: PeerId) -> Answer {
        let answer = instance.confirmed_index().await;
        if !matches!(answer, Answer::ReadIndex(_)) {
            return answer;
        }
        // Check that the peer's store is still empty, so that a delayed request cannot demote a voter that has since
        // caught up.
        let greeting = self.caller.call(peer, &Request::Greet, CALL_TIMEOUT).await;
        if !matches!(greeting, Ok(Answer::Greeting(None))) {
            return Answer::Failed("the store of the peer that asked is not empty any more".to_owned());
        }
        if instance.voters().contains(&peer) {
            tracing::warn!(
                target: "raft", %peer,
                "another member restarted with an empty store; its Raft voting rights are suspended until it has \
                 caught up"
            );
        }
        match self.change_now(instance, MemberChange::Demote(peer)).await {
            Answer::Changed(_) => Answer::Welcome,
            answer => answer,
        }
    }

    /// Returns whether a member votes and how many entries it lacks, if this peer is the leader.
    pub(super) fn lag(&self, peer: PeerId) -> Answer {
        let Some(instance) = self.instance() else { return Answer::NotLeader(None) };
        let metrics = instance.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state != ServerState::Leader {
            return Answer::NotLeader(metrics.current_leader.map(|node| node.peer()));
        }
        let node = NodeId::from(peer);
        let members = metrics.membership_config.membership();
        if members.get_node(&node).is_none() {
            return Answer::Refused(ChangeRefused::NotMember(peer));
        }
        let is_voter = members.voter_ids().any(|voter| voter == node);
        let matched = metrics.replication.as_ref().and_then(|known| known.get(&node).copied()).flatten();
        let end = metrics.last_log_index.map_or(0, |last| last + 1);
        Answer::Lag { is_voter, lag: matched.map(|matched| end.saturating_sub(matched.index + 1)) }
    }

    /// Makes a given voter the leader, if this peer is the leader now.
    pub(super) async fn hand_over_to(&self, to: PeerId) -> Answer {
        let Some(instance) = self.instance() else { return Answer::NotLeader(None) };
        if instance.leader() != Some(instance.local) {
            return Answer::NotLeader(instance.leader());
        }
        let known = instance.roles();
        if !known.iter().any(|(peer, _)| *peer == to) {
            return Answer::Refused(ChangeRefused::NotMember(to));
        }
        if !instance.voters().contains(&to) {
            return Answer::Refused(ChangeRefused::NotVoter(to));
        }
        if to == instance.local {
            let answer = instance.confirmed_index().await;
            return if matches!(answer, Answer::ReadIndex(_)) { Answer::Done } else { answer };
        }
        self.hand_over(&instance, Some(to)).await
    }

    /// Transfers leadership to `to`, or else to the voter that lacks the fewest entries. On success, the answer names
    /// the new leader.
    pub(super) async fn hand_over(&self, instance: &Instance, to: Option<PeerId>) -> Answer {
        let failed = |cause: &str| Answer::Failed(cause.to_owned());
        let until = Instant::now() + self.config.election * 4;
        let mut metrics = instance.raft.metrics();
        let to = loop {
            if metrics.borrow_watched().state != ServerState::Leader {
                return Answer::NotLeader(instance.leader());
            }
            // This peer stops accepting changes once the transfer starts, so first check that the successor is online.
            if let Some(to) = instance.able_to_lead(self.config.election, to) {
                break to;
            }
            if tokio::time::timeout_at(until, metrics.changed()).await.is_err() {
                return failed(
                    "no other voter is online and up to date, so none can take the leadership over",
                );
            }
        };
        tracing::info!(target: "raft", %to, "handing the leadership over to another member");
        if let Err(error) = instance.raft.trigger().transfer_leader(to.into()).await {
            return Answer::Failed(error.to_string());
        }
        let mut server = instance.raft.server_metrics();
        let gone = async {
            loop {
                let leader = server.borrow_watched().current_leader;
                if let Some(leader) = leader.filter(|leader| leader.peer() != instance.local) {
                    return Some(leader.peer());
                }
                server.changed().await.ok()?;
            }
        };
        match tokio::time::timeout_at(until.max(Instant::now() + self.config.election * 2), gone).await {
            Ok(Some(leader)) => Answer::NotLeader(Some(leader)),
            Ok(None) => failed("the peer is stopping"),
            Err(_) => failed("no member has taken the leadership over yet"),
        }
    }
}

impl Instance {
    pub(super) fn voters(&self) -> BTreeSet<PeerId> {
        let metrics = self.raft.server_metrics();
        let members = metrics.borrow_watched().membership_config.clone();
        members.membership().voter_ids().map(|node| node.peer()).collect()
    }

    /// Returns the membership; `None` while a change of it is in progress.
    pub(super) fn settled_members(&self) -> Option<Arc<StoredMembership>> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = &metrics.membership_config;
        let is_settled = *members == metrics.committed_membership_config
            && members.membership().get_joint_config().len() == 1;
        is_settled.then(|| members.clone())
    }

    /// Returns the other members that have answered since `since`, each with the number of entries that it lacks. Empty
    /// if this peer is not the leader.
    fn present(&self, since: InstantOf<TypeConfig>) -> Vec<(u64, PeerId)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let (Some(heard), Some(replication)) = (&metrics.heartbeat, &metrics.replication) else {
            return Vec::new();
        };
        let last = metrics.last_log_index.unwrap_or_default();
        let present = replication.iter().filter_map(|(node, matched)| {
            (**heard.get(node)?.as_ref()? >= since).then_some(())?;
            Some((last.saturating_sub(matched.as_ref()?.index), node.peer()))
        });
        present.filter(|(_, peer)| *peer != self.local).collect()
    }

    /// Returns a voter that can take over as leader: it answered within `recent` and has almost all of the log. Only
    /// `wanted` is considered, if given.
    fn able_to_lead(&self, recent: Duration, wanted: Option<PeerId>) -> Option<PeerId> {
        let voters = self.voters();
        let is_wanted = |peer: &PeerId| wanted.is_none_or(|wanted| wanted == *peer);
        let present = self.present(TypeConfig::now() - recent).into_iter();
        let able = present.filter(|(_, peer)| voters.contains(peer) && is_wanted(peer));
        // Limit the successor's lag, because the cluster has no leader while the successor catches up.
        able.min_by_key(|(lag, _)| *lag).filter(|(lag, _)| *lag <= MAX_LEADER_LAG).map(|(_, peer)| peer)
    }
}

/// Returns a refusal if the change would leave fewer than a majority of voters online and up to date. The cluster could
/// then commit nothing, not even to complete or undo the change. A member counts as online if it has answered after the
/// instant `since`.
fn would_lose_majority(
    instance: &Instance,
    change: MemberChange,
    since: InstantOf<TypeConfig>,
) -> Option<String> {
    let mut voters = instance.voters();
    let is_other = match change {
        MemberChange::AddLearner(_) => false,
        MemberChange::Promote(peer) => voters.insert(peer),
        MemberChange::Demote(peer) | MemberChange::Remove(peer) => voters.remove(&peer),
    };
    if !is_other {
        return None;
    }
    let able: BTreeSet<PeerId> = instance
        .present(since)
        .into_iter()
        .filter_map(|(lag, peer)| (lag <= MAX_VOTER_LAG).then_some(peer))
        .chain([instance.local])
        .collect();
    let there = voters.intersection(&able).count();
    (there <= voters.len() / 2).then(|| {
        let missing: Vec<String> = voters.difference(&able).map(PeerId::to_string).collect();
        format!(
            "after this change, only {there} of the {} voters would be online and up to date. First bring back: {}",
            voters.len(),
            missing.join(", ")
        )
    })
}

/// Maximum number of entries that the target of a leadership transfer may be behind. It must catch up before it stands
/// for election.
const MAX_LEADER_LAG: u64 = 64;

/// Whenever this peer is the leader, assigns the cluster an ID if it has none, and completes any membership change that
/// a previous leader left in joint consensus (where commits need a majority of both the old and new voters).
pub(super) async fn do_leader_duties(node: Arc<RaftNode>) {
    let mut current = node.current.subscribe();
    loop {
        let leading = async {
            if let Some(instance) = node.instance() {
                node.do_duties(&instance).await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            biased;
            () = node.stop.cancelled() => return,
            () = leading => {}
            changed = current.changed() => if changed.is_err() { return },
        }
    }
}

impl RaftNode {
    async fn do_duties(&self, instance: &Instance) {
        let mut metrics = instance.raft.server_metrics();
        loop {
            if self.caller.identity.get().is_none() {
                self.give_cluster_id(instance).await;
            }
            if instance.is_change_unfinished() {
                instance.complete_change().await;
            }
            let needs_id = instance.leader() == Some(instance.local) && self.caller.identity.get().is_none();
            tokio::select! {
                biased;
                changed = metrics.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(CALL_TIMEOUT), if needs_id || instance.is_change_unfinished() => {}
            }
        }
    }

    /// Gives the cluster an ID, if this peer is the leader and there is none yet.
    async fn give_cluster_id(&self, instance: &Instance) {
        let Answer::ReadIndex(index) = instance.confirmed_index().await else { return };
        if !instance.wait_until_applied(index).await || self.caller.identity.get().is_some() {
            return;
        }
        let id = ClusterId::random();
        tracing::info!(target: "raft", cluster = %id, "assigning an ID to the new Raft cluster");
        // Ignore a failed proposal: this peer or the next leader will soon propose an ID again.
        let _ = instance.proposer.propose(ProposalBytes(id.founding().into())).await;
    }
}

impl Instance {
    /// Returns whether this peer is the leader and the committed membership is a joint configuration (old and new
    /// voters). A change of one voter takes a single entry, so this is a half-done change of an earlier release.
    fn is_change_unfinished(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let members = &metrics.membership_config;
        metrics.state == ServerState::Leader
            && *members == metrics.committed_membership_config
            && members.membership().get_joint_config().len() > 1
    }

    /// Completes a half-done membership change. A voter that was being removed is only demoted to learner; its removal
    /// has to be requested again.
    async fn complete_change(&self) {
        let none = ChangeMembers::AddVoterIds(BTreeSet::<NodeId>::new());
        tracing::info!(target: "raft", "completing a membership change that an earlier leader had begun");
        if let Err(error) = self.raft.change_membership(none, true).await {
            let error: RaftError<TypeConfig, _> = error;
            tracing::debug!(target: "raft", %error, "cannot complete the membership change yet");
        }
    }
}
