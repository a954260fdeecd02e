//! Says in words what is wrong with the peers and the planner, and what to do about it.

use super::{RepairService, content_health::Evidence};
use cluster_core::{
    PeerId, go_duration,
    planner::{Progress, Situation},
    ports::repair_api::{PeerContent, Problem},
};

impl RepairService {
    /// Describes each peer that has pins, and has not said what it holds.
    pub(super) fn problems_of_absent_peers(&self, evidence: &Evidence) -> Vec<Problem> {
        let Evidence { situation, answers, living, sharded, .. } = evidence;
        let absent =
            situation.peers.iter().filter(|(peer, seen)| seen.pins > 0 && !answers.contains_key(peer));
        let problems = absent.map(|(peer, seen)| {
            let name = self.roster.name_of(peer);
            let prospect = match seen.is_leaving {
                true => "its copies are being replaced".to_owned(),
                false => self.prospect_of_healing(situation),
            };
            let is_unreachable = seen.state.is_partitioned() || living.presumed.contains(peer);
            let cause = if seen.state.is_up() && is_unreachable {
                format!("{name} is running, but unreachable from this peer: see `cluster-ctl health network`")
            } else if seen.state.is_up() {
                format!("{name} has not said what it holds: it or its IPFS daemon has just stopped, or it does not trust this peer")
            } else if seen.state.is_running() {
                format!("the IPFS daemon of {name} is down; {prospect}")
            } else {
                format!("{name} is silent; {prospect}")
            };
            Problem { pins: sharded.allocated_to(peer, seen.pins), cause, example: None }
        });
        problems.collect()
    }

    /// The settings of the peer that plans decide, not those of this one.
    fn prospect_of_healing(&self, situation: &Situation) -> String {
        let planners_offer = situation.planner().and_then(|planner| situation.peers.get(&planner)?.candidacy);
        if !planners_offer.map_or(self.config.heals, |offer| !offer.never_heals) {
            return "disable_repinning is set, so its copies are replaced only if you drain it".to_owned();
        }
        format!(
            "its copies are replaced once that has lasted {}",
            go_duration::print_short(self.roster.grace_period())
        )
    }

    pub(super) fn problems_of_lagging_peers(&self, evidence: &Evidence) -> Vec<Problem> {
        let problem = |&(peer, unheard): &(PeerId, u64)| {
            let remedy = match self.roster.has_failing_store(&peer) {
                true => "its store refuses writes. Free space on that disk, or raise its quota",
                false => "check that it trusts their author, or with Raft that it reaches the leader",
            };
            let cause = format!("{} has not heard of them: {remedy}", self.roster.name_of(&peer));
            let assigned = super::content_health::assigned(&evidence.counters, &peer);
            Problem { pins: unheard.min(evidence.sharded.assigned_to(&peer, assigned)), cause, example: None }
        };
        evidence.unheard_pins.iter().map(problem).collect()
    }

    pub(super) fn problem_of_full_kubo(&self, content: &PeerContent) -> Option<Problem> {
        let is_full = content.capacity > 0 && content.bytes >= content.capacity;
        (is_full && self.has_kubo(&content.peer)).then(|| {
            Problem::general(format!(
                "the Kubo of {} is full, and gets no new pins: collect its garbage with `cluster-ctl ipfs gc`, or raise its \
                 Datastore.StorageMax",
                self.roster.name_of(&content.peer)
            ))
        })
    }

    /// What one of two duplicates answers says nothing about the other. Untrusted duplicates must not hold up anything.
    pub(super) fn duplicate_id_problem(&self) -> Option<Problem> {
        let duplicate =
            self.roster.name_of(self.duplicate_ids.list().iter().find(|peer| self.roster.is_trusted(peer))?);
        Some(Problem::general(format!(
            "two running peers have the identity of {duplicate}: stop the copy, and give it a new one"
        )))
    }

    pub(super) fn problems_of_planner(&self, situation: &Situation, progress: &Progress) -> Vec<Problem> {
        let stuck = progress.stuck.iter().map(|stuck| Problem {
            pins: stuck.pins,
            cause: stuck.obstacle.explanation().to_owned(),
            example: Some(stuck.example),
        });
        let cut_off = "this peer hears fewer than half of the trusted peers, and takes itself for cut off: no copy moves \
                       until more are back, or you drain those that are gone";
        let paused = "repairs are paused: `cluster-ctl repair resume` lets copies move again";
        let general = [(situation.is_cut_off(), cut_off), (situation.is_paused, paused)];
        stuck
            .chain(general.into_iter().filter(|(is_so, _)| *is_so).map(|(_, cause)| Problem::general(cause)))
            .collect()
    }
}
