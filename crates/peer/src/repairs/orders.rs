//! Checks and stores what an operator tells the planner, and reports on drains and on what a rebalance would do.

use super::{Repairs, survey::Answers};
use crate::membership::Leaving;
use cluster_core::{
    PeerId, PinKey,
    facts::Fact,
    pinset::counters::{Counter, Counters},
    planner::{Balance, PageRequest, Situation, Source},
    ports::{
        cluster_api::ApiError,
        repair_api::{Drain, Order, Problem, RebalancePlan},
    },
};
use std::{
    collections::HashSet,
    hash::{BuildHasher, RandomState},
    time::Duration,
};

/// Number of pins that a dry run reads at a time.
const PAGE: usize = 512;

fn pins(count: u64) -> String {
    if count == 1 { "1 pin".to_owned() } else { format!("{count} pins") }
}

impl Repairs {
    /// Fails unless this peer can know the state of the whole cluster.
    pub(super) fn require_overview(&self, what: &'static str) -> Result<(), ApiError> {
        if self.roster.is_follower {
            let cause =
                "this peer is a follower, to which other peers do not report; ask a trusted peer".to_owned();
            return Err(ApiError::Impossible { what, cause });
        }
        if self.pinset.is_readable() { Ok(()) } else { Err(ApiError::NotReady) }
    }

    pub(crate) async fn order(&self, order: Order) -> Result<(), ApiError> {
        self.require_overview("direct the planner")?;
        let situation = self.situation(&self.counters().await?);
        let (fact, is_so) = match order {
            Order::Drain(peer) => {
                self.require_known(&situation, peer)?;
                if !self.roster.facts().holds(Fact::Drains(peer)) {
                    self.check_drain(peer).await?;
                }
                (Fact::Drains(peer), true)
            }
            Order::Undrain(peer) => (Fact::Drains(self.require_known(&situation, peer)?), false),
            Order::Rebalance => {
                self.begin_balance(&situation, &self.ask(&situation, |_| true).await)?;
                (Fact::Rebalancing, true)
            }
            Order::StopRebalance => (Fact::Rebalancing, false),
            Order::Pause => (Fact::Paused, true),
            Order::Resume => (Fact::Paused, false),
        };
        self.facts.set(fact, is_so).await
    }

    fn require_known(&self, situation: &Situation, peer: PeerId) -> Result<PeerId, ApiError> {
        let is_known = situation.peers.contains_key(&peer)
            || self.roster.members().contains(&peer)
            || self.roster.facts().holds(Fact::Drains(peer));
        if is_known { Ok(peer) } else { Err(ApiError::UnknownPeer(peer.into())) }
    }

    /// Fails if the other peers cannot take the pins of `peer`.
    async fn check_drain(&self, peer: PeerId) -> Result<(), ApiError> {
        let refuse = |cause: String| Err(ApiError::Impossible { what: "drain the peer", cause });
        let (counters, mut sets) = self.counters_and_sets().await?;
        let situation = self.situation(&counters);
        let answers = self.ask(&situation, |_| true).await;
        let mut takers = self.sites(&answers).0;
        takers.retain(|other, site| *other != peer && site.takes_pins && site.may_confirm);
        if takers.is_empty() {
            return refuse(
                "no other running peer has room for pins. Add a peer, or free some space".to_owned(),
            );
        }
        let stays = |other: &PeerId| {
            *other != peer && situation.peers.get(other).is_some_and(|seen| !seen.is_leaving)
        };
        sets.retain(|(set, _)| set.peers.contains(&peer));
        let (mut short, mut factor) = (0, 0);
        for (set, count) in &sets {
            let staying = set.peers.iter().filter(|other| stays(other)).count();
            if staying + takers.keys().filter(|taker| !set.peers.contains(taker)).count() < set.min {
                (short, factor) = (short + count, factor.max(set.min));
            }
        }
        if short > 0 {
            return refuse(format!(
                "too few peers would be left for {} with a replication factor of up to {factor}. Add a peer, or lower the factor",
                pins(short)
            ));
        }
        // The peer's bytes are what has to move only if each of its pins needs a new copy.
        let must_all_move =
            counters.get(Counter::Everywhere) == 0 && sets.iter().all(|(set, _)| set.peers.len() <= set.min);
        let holdings =
            answers.get(&peer).and_then(|answer| answer.holdings.as_ref()).filter(|_| must_all_move);
        let needed = holdings.map_or(0, |has| has.bytes.min(has.repo.repo_size));
        match takers.values().fold(0_u64, |free, site| free.saturating_add(site.free)) {
            free if free < needed => refuse(format!(
                "it holds {needed} bytes, and the other peers have room for {free}. Add a peer, or free some space"
            )),
            _ => Ok(()),
        }
    }

    pub(crate) async fn drain(&self, peer: PeerId) -> Result<Drain, ApiError> {
        self.require_overview("report on a drain")?;
        let counters = self.counters().await?;
        let situation = self.situation(&counters);
        self.require_known(&situation, peer)?;
        let planner = situation.planner();
        let answers = self.ask(&situation, |other| *other == peer || Some(*other) == planner).await;
        let (progress, holdings) = (
            self.progress_in(&situation, &answers),
            answers.get(&peer).and_then(|answer| answer.holdings.as_ref()),
        );
        let mut problems = self.problems_of_planner(&situation, &progress);
        let is_draining = self.roster.facts().holds(Fact::Drains(peer));

        // The peer's own pinset counts too: this one may lack changes.
        let by_itself =
            holdings.map_or(0, |has| has.assigned.saturating_sub(counters.get(Counter::Everywhere)));
        let mut pins_left = counters.get(Counter::Peer(peer)).max(by_itself);
        if is_draining && pins_left == 0 && situation.peers.get(&peer).is_some_and(|seen| seen.is_heard) {
            pins_left =
                Box::pin(self.pins_at_risk.count(Leaving { peer, daemon: self.daemon_of(&peer) })).await?;
            let cause =
                "the other peers have not confirmed enough copies: `cluster-ctl status` shows what they lack";
            problems.extend((pins_left > 0).then(|| Problem {
                pins: pins_left,
                cause: cause.to_owned(),
                example: None,
            }));
        }
        let share = |bytes: u64, of: u64| {
            (u128::from(bytes) * u128::from(pins_left.min(of)) / u128::from(of.max(1))) as u64
        };
        let bytes_left = holdings.map(|has| share(has.bytes, has.pinned - has.unmeasured.min(has.pinned)));
        let is_safe = is_draining && pins_left == 0;
        problems.retain(|_| !is_safe);
        let time_left = progress.time_for(pins_left, bytes_left).filter(|_| is_draining && !is_safe);
        Ok(Drain { is_draining, pins_left, bytes_left, time_left, is_safe, problems })
    }

    fn begin_balance(&self, situation: &Situation, answers: &Answers) -> Result<Balance, ApiError> {
        let stays = |peer: &PeerId| situation.peers.get(peer).is_some_and(|seen| !seen.is_leaving);
        let balance = Balance::new(self.sites(answers), stays);
        if balance.held().len() < 2 {
            let cause = "that takes two running, trusted peers of this release that do not drain".to_owned();
            return Err(ApiError::Impossible { what: "rebalance", cause });
        }
        Ok(balance)
    }

    pub(crate) async fn plan_rebalance(&self) -> Result<RebalancePlan, ApiError> {
        self.require_overview("rebalance")?;
        let (counters, situation, answers) = self.once_measured().await?;
        let (mut balance, mut plan) = (self.begin_balance(&situation, &answers)?, RebalancePlan::default());
        // Nothing moves, so a later pass would come across the same copies again.
        let (hasher, mut moved) = (RandomState::new(), HashSet::new());
        while let Some((giver, after)) = balance.place() {
            let (keys, last) =
                self.page(PageRequest { source: Source::Allocated(giver), after, limit: PAGE }).await?;
            let name = |key: &PinKey| hasher.hash_one((giver, key));
            let pins = self
                .pinset
                .pins_of(keys.into_iter().filter(|key| !moved.contains(&name(key))).collect())
                .await?;
            let pins = pins.into_iter().map(|(pin, _)| pin).filter(|pin| balance.concerns(pin)).collect();
            for look in
                self.look_at(pins, &situation).await.iter().filter(|look| balance.offer(look).is_some())
            {
                moved.insert(name(&look.pin.key()));
                (plan.copies, plan.bytes) = (plan.copies + 1, plan.bytes.saturating_add(look.size));
            }
            balance.advance(last);
        }
        plan.peers = balance
            .held()
            .iter()
            .map(|(peer, after)| (self.describe(*peer, &counters, &answers), *after))
            .collect();
        Ok(plan)
    }

    /// Waits until the peers know the sizes of their pins.
    async fn once_measured(&self) -> Result<(Counters, Situation, Answers), ApiError> {
        loop {
            let counters = self.counters().await?;
            let situation = self.situation(&counters);
            let answers = self.ask(&situation, |_| true).await;
            if !self.sites(&answers).is_measuring() {
                return Ok((counters, situation, answers));
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}
