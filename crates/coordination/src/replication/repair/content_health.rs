//! Answers "is my content safe?" (reference/copies.md#is-the-content-safe). The counts by holder set say how many copies
//! each pin has if all running peers are complete. Only the copies that are not complete are then listed, and taken off.

use super::{
    RepairService, lagging_peers::count_without_lagging, live_copies::Living, sharded_roots::ShardedRoots,
    sites::SupposedLosses, survey::Answers,
};
use crate::{membership::inventory::LocalStates, sync::status::Changes};
use cluster_core::{
    PeerId,
    pinset::{
        counters::{Counter, Counters},
        holder_sets::HolderSet,
    },
    planner::{Progress, Situation},
    ports::{
        cluster_api::ApiError,
        repair_api::{ContentHealth, PeerContent, Problem, Supposed},
        rpc::Holdings,
    },
    tables::{Drains, Retired},
};
use std::{collections::BTreeSet, sync::Arc};

/// What counts as one pin.
#[derive(Clone, Copy)]
pub(super) enum Unit {
    /// A sharded root, as people count. All roots and their shards must be read for that.
    Root,
    /// Each of its shards.
    Shard,
}

/// What the pinset and the peers say, from which the verdict is worked out.
pub(super) struct Evidence {
    pub(super) states: LocalStates,
    pub(super) counters: Counters,
    pub(super) situation: Situation,
    pub(super) answers: Answers,
    /// For each peer that lags, how many of its pins it has not heard of.
    pub(super) unheard_pins: Vec<(PeerId, u64)>,
    pub(super) living: Living,
    pub(super) losses: SupposedLosses,
    pub(super) sharded: ShardedRoots,
    /// How many pins each set of holders has. The parts of the `sharded` roots are not among them.
    pub(super) whole_pins: Vec<(HolderSet, u64)>,
}

impl Evidence {
    /// Counts the whole pins whose set is wanted, and the roots that have such a part.
    pub(super) fn count_pins(&self, is_wanted: impl Fn(&HolderSet) -> bool) -> u64 {
        let whole: u64 = self.whole_pins.iter().filter(|(set, _)| is_wanted(set)).map(|(_, pins)| pins).sum();
        whole + self.sharded.roots_among(&self.living, is_wanted).len() as u64
    }
}

/// Returns the number of pins that `peer` should hold.
pub(super) fn assigned(counters: &Counters, peer: &PeerId) -> u64 {
    counters.get(Counter::Peer(*peer)) + counters.get(Counter::Everywhere)
}

impl RepairService {
    pub(super) async fn judge_copies(
        &self,
        unit: Unit,
        without: &[Supposed],
    ) -> Result<ContentHealth, ApiError> {
        self.require_overview("judge the copies").await?;
        // The peers are asked before the sync. So a new upload is either in an answer, or its pin is among the changes.
        let mut states = LocalStates::of_writers(&self.sync_status).await;
        self.await_fresh_roots(&mut states).await;
        let may_be_behind = self.sync_status.catch_up(Changes::Sent).await.err();
        let other_state = Box::pin(self.state_health(&states)).await?;
        let evidence = self.gather_evidence(states, unit, without).await?;
        let Evidence { situation, sharded, living, whole_pins, .. } = &evidence;

        let mut problems = self.problems_of_absent_peers(&evidence);
        problems.extend(self.problems_of_lagging_peers(&evidence));
        let mut census = count_without_lagging(&evidence);
        problems.extend(self.correct_by_actual_copies(&evidence, &mut census).await?);
        sharded.add_to(&mut census);

        // The planner counts shards, of which many may belong to one root.
        let progress = self.progress_in(situation, &evidence.answers);
        let most_stuck = sharded.most_stuck(&census, whole_pins, living, &self.roster.leaving());
        let of_planner = self.problems_of_planner(situation, &progress);
        problems.extend(
            of_planner.into_iter().map(|problem| Problem { pins: problem.pins.min(most_stuck), ..problem }),
        );
        problems.extend(self.roster.clock_problems().into_iter().map(Problem::general));
        problems.extend(self.problems_of_policies(&evidence));
        sharded.explain(&mut problems);

        let peers = self.describe_peers(&evidence).await;
        problems.extend(peers.iter().filter_map(|peer| self.problem_of_full_kubo(peer)));
        let mut health = ContentHealth {
            census,
            misplaced: self.count_misplaced(&evidence),
            sites: Vec::new(),
            without: None,
            on_untrusted: self.count_pins_that_need_untrusted(&evidence),
            doubt: self.doubt(&evidence, may_be_behind),
            silent_state: None,
            moving_copies: progress.copies,
            moving_bytes: progress.bytes,
            stuck: progress.stuck.iter().map(|stuck| stuck.pins).sum::<u64>().min(most_stuck),
            problems,
            planner: situation.planner(),
            is_paused: situation.is_paused,
            is_rebalancing: situation.is_rebalancing,
            peers,
        };
        other_state.add_to(&mut health, living);
        evidence.losses.report(&mut health);
        Ok(health)
    }

    async fn gather_evidence(
        &self,
        states: LocalStates,
        unit: Unit,
        without: &[Supposed],
    ) -> Result<Evidence, ApiError> {
        let (counters, mut whole_pins) = self.counters_and_sets().await?;
        let situation = self.situation(&counters);
        let mut answers = self.ask(&situation, |_| true).await;
        let unheard_pins = self.find_lagging_peers(&situation, &counters, &mut answers).await?;
        let mut living = self.living(&situation, &answers, &whole_pins).await;
        let losses = self.supposed_losses(&situation, without)?;
        living.losses =
            losses.all().map(|peers| peers.iter().map(|peer| self.daemon_of(peer)).collect()).collect();
        whole_pins.push((living.everywhere(), counters.get(Counter::Everywhere)));
        let sharded = match unit {
            Unit::Root => Box::pin(self.judge_sharded(&living)).await?,
            Unit::Shard => ShardedRoots::default(),
        };
        sharded.subtract_from(&mut whole_pins);
        Ok(Evidence {
            states,
            counters,
            situation,
            answers,
            unheard_pins,
            living,
            losses,
            sharded,
            whole_pins,
        })
    }

    /// Returns the gravest reason why the counts may be wrong. With one, the verdict is never "safe".
    fn doubt(&self, evidence: &Evidence, may_be_behind: Option<String>) -> Option<String> {
        let unconfirmed_copies = evidence.living.presumed.first().map(|peer| {
            let name = self.roster.name_of(peer);
            format!("pins need the copies on {name}, which this peer cannot call. They are counted, but not confirmed")
        });
        let uncounted_losses = evidence.answers.iter().find_map(|(peer, answer)| {
            answer.holdings.as_ref().filter(|holdings| holdings.has_losses)?;
            let name = self.roster.name_of(peer);
            Some(format!("{name} has found content missing from its disk, and is finding out how much"))
        });
        evidence
            .states
            .lost_state(&self.roster)
            .or(may_be_behind)
            .or(evidence.states.content_without_state(&self.roster))
            .or(self.distrust_by_all_writers())
            .or(unconfirmed_copies)
            .or(uncounted_losses)
            .or(self.duplicate_id_problem().map(|problem| problem.cause))
    }

    /// Counts the pins that would be further below their minimum without the peers that are no writers.
    fn count_pins_that_need_untrusted(&self, evidence: &Evidence) -> u64 {
        let Evidence { answers, living, .. } = evidence;
        let untrusted = Vec::from_iter(answers.keys().copied().filter(|peer| !self.roster.is_writer(peer)));
        let needs_them =
            |set: &HolderSet| living.copies(set, &untrusted) < living.copies(set, &[]).min(set.min);
        evidence.count_pins(needs_them)
    }

    async fn describe_peers(&self, evidence: &Evidence) -> Vec<PeerContent> {
        let Evidence { states, counters, situation, answers, sharded, .. } = evidence;
        // An absent writer may have no allocations, as when every pin is for every peer.
        let mut listed = BTreeSet::from_iter(situation.peers.keys().copied());
        let writers = self.sync_status.writers().await;
        listed.extend(writers.into_iter().filter(|(_, is_present)| !is_present).map(|(peer, _)| peer));

        let describe = |peer: PeerId| {
            let mut content = self.describe(peer, counters, answers, sharded);
            content.unclaimed_bytes = states.answered.get(&peer).map_or(0, |state| state.unclaimed_bytes);
            // Unlike a node, Kubo makes no room when a pin needs it. So all that it stores counts.
            if let Some(answer) = answers.get(&peer).filter(|_| self.has_kubo(&peer)) {
                content.bytes = answer.repo.repo_size;
            }
            content
        };
        listed.into_iter().map(describe).collect()
    }

    pub(super) fn has_kubo(&self, peer: &PeerId) -> bool {
        !self.roster.last_ping(peer).has_node(peer)
    }

    /// Returns the work of the peer that plans, if it is among `answers`.
    pub(super) fn progress_in(&self, situation: &Situation, answers: &Answers) -> Progress {
        let holdings = situation.planner().and_then(|planner| answers.get(&planner)?.holdings.as_ref());
        holdings.map(|holdings| holdings.progress.clone()).unwrap_or_default()
    }

    pub(super) fn describe(
        &self,
        peer: PeerId,
        counters: &Counters,
        answers: &Answers,
        sharded: &ShardedRoots,
    ) -> PeerContent {
        let answer = answers.get(&peer);
        let rows = self.roster.rows();
        PeerContent {
            peer,
            peername: self.roster.last_ping(&peer).peername,
            tags: self.roster.tags(&peer).map(Arc::unwrap_or_clone).unwrap_or_default(),
            is_up: answer.is_some(),
            reachability: self.roster.state(&peer).reachability(),
            is_draining: rows.has::<Drains>(&peer),
            is_retired: rows.has::<Retired>(&peer) || !self.roster.is_admitted(&peer),
            pins: sharded.assigned_to(&peer, assigned(counters, &peer)),
            bytes: answer.map_or(0, |answer| {
                answer.holdings.as_ref().map_or(answer.repo.repo_size, Holdings::stored_bytes)
            }),
            capacity: answer.map_or(0, |answer| answer.repo.storage_max),
            unclaimed_bytes: 0,
        }
    }
}
