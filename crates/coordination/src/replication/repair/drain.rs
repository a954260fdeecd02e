//! Begins and ends drains, and reports on them (reference/copies.md#drain).

use super::RepairService;
use crate::{
    membership::{Leaving, Purpose, Risk},
    pinset_reader::pages::PINS_PER_CALL,
    roster::inventory_query::InventoryQuery,
    sync::status::Changes,
};
use cluster_core::{
    PeerId,
    pinset::{counters::Counter, holder_sets::HolderSet},
    placement::PeerSpaces,
    planner::{PageRequest, PinCopies, Situation, Source},
    ports::{
        cluster_api::ApiError,
        members::MemberChange,
        repair_api::{Drain, Problem},
        rpc::Holdings,
    },
    shards::RootsAmong,
    tables::{Drains, Rows, VoteSuspended, Write},
};

/// How many of the pins that are not in the pinset are named.
const NAMED: usize = 1000;

const DENIED: &str = "if a pin does not move: Kubo cannot copy content that `cluster-ctl deny ls` lists. `deny rm` lets it move, and \
    `pin rm --force` gives it up";

fn pins(count: u64) -> String {
    if count == 1 { "1 pin".to_owned() } else { format!("{count} pins") }
}

impl RepairService {
    pub(super) async fn begin_drain(&self, peer: PeerId) -> Result<(), ApiError> {
        if !self.roster.rows().has::<Drains>(&peer)
            && let Err(refusal) = self.check_drain(peer).await
        {
            // The peer may hold back the change that has lowered a factor.
            if peer == self.roster.local
                || !self.roster.is_writer(&peer)
                || self.sync_status.get_changes(peer, Changes::All).await.is_err()
            {
                return Err(refusal);
            }
            self.check_drain(peer).await?;
        }
        // A repeated order leaves the row as it is: the readings of last copies count from its time.
        let unless_draining = |rows: &Rows| {
            let is_new = !rows.has::<Drains>(&peer);
            Ok(Vec::from_iter(is_new.then(|| Write::set::<Drains>(&peer, true))))
        };
        self.tables.write(unless_draining).await?;
        let Some(members) = &self.members else { return Ok(()) };
        // Raft must keep its majority when the draining peers are switched off.
        for leaving in self.roster.leaving() {
            let voters = self.roster.voters();
            let staying = self.staying_voters();
            if voters.contains(&leaving) && staying > 0 && 2 * staying <= voters.len() {
                self.tables.set::<VoteSuspended>(leaving, true).await?;
                members.change(MemberChange::Demote(leaving)).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn end_drain(&self, peer: PeerId) -> Result<(), ApiError> {
        self.tables.set::<Drains>(peer, false).await?;
        if let Some(members) =
            self.members.as_ref().filter(|_| self.roster.rows().has::<VoteSuspended>(&peer))
        {
            members.change(MemberChange::Promote(peer)).await?;
            self.tables.clear::<VoteSuspended>(peer).await?;
        }
        Ok(())
    }

    fn staying_voters(&self) -> usize {
        let staying = self.roster.staying();
        self.roster.voters().iter().filter(|voter| staying.contains(voter)).count()
    }

    /// Fails if the other peers cannot take the pins of `peer`.
    async fn check_drain(&self, peer: PeerId) -> Result<(), ApiError> {
        let refuse = |cause: String| Err(ApiError::Impossible { what: "drain the peer", cause });
        let (counters, mut sets) = self.counters_and_sets().await?;
        let situation = self.situation(&counters);
        let answers = self.ask(&situation, |_| true).await;
        let PeerSpaces { peers: mut takers, layout } = self.spaces(&situation, &answers);
        takers.retain(|other, space| *other != peer && space.takes_pins && space.may_confirm);
        if takers.is_empty() {
            return refuse(
                "no other running peer has room for pins; followers and peers that drain do not count. Add a peer, or free some space".to_owned(),
            );
        }
        let stays = |other: &PeerId| {
            *other != peer && situation.peers.get(other).is_some_and(|seen| !seen.is_leaving)
        };
        sets.retain(|(set, _)| set.peers.contains(&peer));
        let mut short = 0;
        let mut factor = 0;
        let mut short_sets = Vec::new();
        for (set, count) in &sets {
            let staying = set.peers.iter().filter(|other| stays(other)).count();
            let rule = layout.rule(&set.policy);
            let lacking = Vec::from_iter(takers.keys().filter(|taker| !set.peers.contains(taker)));
            if staying + lacking.len() >= set.min
                && staying + lacking.iter().filter(|taker| rule.allows(taker)).count() < set.min
            {
                let ruled_out = lacking.iter().filter_map(|taker| {
                    Some(format!(
                        "{} {}",
                        self.roster.name_of(taker),
                        layout.objection_to(taker, &set.policy)?
                    ))
                });
                let ruled_out = Vec::from_iter(ruled_out).join("; ");
                return refuse(format!(
                    "too few peers would be left for the policy {}. Add one that it allows, or change it. Ruled out: {ruled_out}",
                    set.policy
                ));
            }
            if staying + lacking.len() < set.min {
                short += count;
                factor = factor.max(set.min);
                short_sets.push(set.clone());
            }
        }
        if short > 0 {
            let roots = self.roots_on(peer, Some(short_sets.as_slice())).await?;
            let example = roots.example().map(|root| format!(", such as {root}")).unwrap_or_default();
            return refuse(format!(
                "too few peers would be left for {} with a replication factor of up to {factor}{example}. Add a peer, or lower the factor",
                pins(roots.pins(short))
            ));
        }
        // The peer's bytes are what has to move only if each of its pins needs a new copy.
        let must_all_move =
            counters.get(Counter::Everywhere) == 0 && sets.iter().all(|(set, _)| set.peers.len() <= set.min);
        let holdings =
            answers.get(&peer).and_then(|answer| answer.holdings.as_ref()).filter(|_| must_all_move);
        let needed = holdings.map_or(0, Holdings::stored_bytes);
        let free = takers.values().fold(0_u64, |free, space| free.saturating_add(space.free));
        if free < needed
            && self
                .bytes_on_takers(peer, &situation, PeerSpaces { peers: takers, ..PeerSpaces::default() })
                .await?
                < needed - free
        {
            return refuse(format!(
                "it holds {needed} bytes, and the other peers have room for {free}. Add a peer, or free some space"
            ));
        }
        Ok(())
    }

    /// Finds the sharded roots among the pins that are allocated to `peer`, or among those of them that have one of `sets`.
    async fn roots_on(&self, peer: PeerId, sets: Option<&[HolderSet]>) -> Result<RootsAmong, ApiError> {
        let mut roots = RootsAmong::default();
        if !self.sharding.is_used() {
            return Ok(roots);
        }
        let mut after = None;
        loop {
            let request = PageRequest { source: Source::Allocated(peer), after, limit: PINS_PER_CALL };
            let (keys, last) = self.page(request).await?;
            let mut page = self.pinset.pins_of(keys).await?;
            if let Some(sets) = sets {
                page.retain(|(pin, _)| HolderSet::of(pin).is_some_and(|set| sets.contains(&set)));
            }
            let cids = Vec::from_iter(page.iter().map(|(pin, _)| pin.cid));
            let found = self.pinset.roots_among(cids).await?;
            roots.include(&found);
            if last.is_none() {
                return Ok(roots);
            }
            after = last;
        }
    }

    /// Words the `problems` of a drain by roots. `roots` are those among the `stored_left` pins of the peer.
    async fn name_roots(
        &self,
        problems: &mut [Problem],
        roots: &RootsAmong,
        stored_left: u64,
    ) -> Result<(), ApiError> {
        if !self.sharding.is_used() {
            return Ok(());
        }
        for problem in problems {
            let Some(example) = problem.example else { continue };
            let of_example = self.pinset.roots_among(vec![example]).await?;
            problem.example = of_example.example().or(problem.example);
            // The planner does not say how many of its pins are shards, so this is the most that they can be.
            problem.pins = problem.pins.min(roots.pins(problem.pins.max(stored_left)));
        }
        Ok(())
    }

    /// Estimates how many bytes of the first pins of `peer` the `takers` have already, as parts of other pins.
    async fn bytes_on_takers(
        &self,
        peer: PeerId,
        situation: &Situation,
        takers: PeerSpaces,
    ) -> Result<u64, ApiError> {
        let first = PageRequest { source: Source::Allocated(peer), after: None, limit: PINS_PER_CALL };
        let pins = self.pinset.pins_of(self.page(first).await?.0).await?;
        let mut surveyed = self.ask_holders(pins.into_iter().map(|(pin, _)| pin).collect(), situation).await;
        self.ask_about_sharing(&mut surveyed, &takers, None).await;
        let shared =
            |found: &PinCopies| takers.peers.keys().map(|taker| found.size - found.size_on(taker)).max();
        Ok(surveyed.iter().filter_map(shared).fold(0, u64::saturating_add))
    }

    pub(super) async fn judge_drain(&self, peer: PeerId) -> Result<Drain, ApiError> {
        self.require_overview("report on a drain").await?;
        let counters = self.counters().await?;
        let situation = self.situation(&counters);
        self.require_known(&situation, peer)?;
        let planner = situation.planner();
        let answers = self.ask(&situation, |other| *other == peer || Some(*other) == planner).await;
        let progress = self.progress_in(&situation, &answers);
        let answer = answers.get(&peer);
        let holdings = answer.and_then(|answer| answer.holdings.as_ref());
        let is_draining = self.roster.rows().has::<Drains>(&peer);

        // The peer's own pinset counts too: this one may lack changes.
        let by_itself =
            holdings.map_or(0, |has| has.assigned.saturating_sub(counters.get(Counter::Everywhere)));
        let allocated = counters.get(Counter::Peer(peer)).max(by_itself);
        if is_draining && allocated > 0 {
            // Otherwise `batching` would hold up its last pins, and each step of the planner.
            for writer in answers.keys() {
                _ = InventoryQuery::SendAll.put::<bool>(&self.roster, *writer).await;
            }
        }
        let risk = match answer {
            _ if !is_draining || allocated > 0 => Risk::default(),
            Some(_) => {
                self.decommission
                    .judge(Leaving {
                        peer,
                        daemon: self.daemon_of(&peer),
                        is_daemon_down: false,
                        purpose: Purpose::SwitchOff,
                    })
                    .await?
            }
            None => {
                let doubt = "the peer or its IPFS daemon does not answer, so nobody can ask what only it holds. If it is gone \
                             for good, remove it with `cluster-ctl peers rm --forget`";
                Risk { doubt: Some(doubt.to_owned()), ..Risk::default() }
            }
        };
        // Each shard moves by itself, so the verdict and the estimates go by the stored pins.
        let stored_left = allocated + risk.at_risk + risk.unknown_pins.len() as u64;
        let roots = if allocated > 0 { Box::pin(self.roots_on(peer, None)).await? } else { risk.roots() };
        let mut problems = self.obstacles(peer, &risk);
        // An `undrain` during the judgement may have let new pins in.
        let is_safe = is_draining
            && stored_left == 0
            && risk.doubt.is_none()
            && problems.is_empty()
            && self.roster.rows().has::<Drains>(&peer);
        let mut of_pins =
            if is_safe { risk.damaged } else { self.problems_of_planner(&situation, &progress) };
        self.name_roots(&mut of_pins, &roots, stored_left).await?;
        problems.extend(of_pins);
        let has_kubo = !self.roster.last_ping(&peer).has_node(&peer);
        if stored_left > 0 && has_kubo && !self.roster.takedowns.is_empty() {
            problems.push(Problem::general(DENIED));
        }
        let share = |bytes: u64, of: u64| {
            (u128::from(bytes) * u128::from(stored_left.min(of)) / u128::from(of.max(1))) as u64
        };
        let bytes_left =
            holdings.map(|has| share(has.stored_bytes(), has.pinned - has.unmeasured.min(has.pinned)));
        Ok(Drain {
            is_draining,
            pins_left: roots.pins(stored_left),
            shards_left: roots.shards(),
            bytes_left,
            time_left: progress.time_for(stored_left, bytes_left).filter(|_| is_draining && stored_left > 0),
            is_safe,
            doubt: risk.doubt.filter(|_| stored_left == 0),
            is_silent: answer.is_none(),
            unknown_pins: risk.unknown_pins.into_iter().take(NAMED).collect(),
            problems,
        })
    }

    /// Lists what speaks against switching `peer` off, besides the pins that are still allocated to it.
    fn obstacles(&self, peer: PeerId, risk: &Risk) -> Vec<Problem> {
        let unconfirmed =
            "the other peers have not confirmed enough copies: `cluster-ctl status` shows what they lack";
        let unread = "they will have a single copy, which its peer is still reading to check it";
        let lacking = risk.at_risk - risk.unread;
        let no_majority = "without it, the running voters are no majority of Raft: start the others, or drain it again so \
                           that it gives up its vote";
        let voters = self.roster.voters();
        let lacks_majority = voters.contains(&peer)
            && self.roster.leaving().contains(&peer)
            && 2 * self.staying_voters() <= voters.len();
        let problem = |stored: u64, roots: &RootsAmong, cause: &str| {
            (stored > 0).then(|| Problem {
                pins: roots.pins(stored),
                cause: cause.to_owned(),
                example: roots.example(),
            })
        };
        let problems = [
            problem(lacking, &risk.lacking_roots, unconfirmed),
            problem(risk.unread, &risk.unread_roots, unread),
            risk.unknown_pins_problem(),
            lacks_majority.then(|| Problem::general(no_majority)),
            self.duplicate_id_problem(),
        ];
        problems.into_iter().flatten().chain(risk.left_behind.iter().map(Problem::general)).collect()
    }
}
