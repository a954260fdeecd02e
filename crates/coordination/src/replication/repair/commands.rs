//! Checks and stores what an operator tells the planner, and reports on what a rebalance would do.

use super::{RepairService, survey::Answers};
use cluster_core::{
    PeerId,
    pinset::counters::Counters,
    placement::PeerSpaces,
    planner::{Balance, Mover, PageRequest, Situation, Source, SpreadScope, Spreading, Swap},
    ports::{
        ConsistencyApi,
        cluster_api::ApiError,
        repair_api::{Order, RebalancePlan},
    },
    tables::{Drains, Paused, Rebalancing},
};
use std::{
    collections::HashSet,
    hash::{BuildHasher, RandomState},
    time::Duration,
};

/// Number of pins that a dry run reads at a time.
const PAGE: usize = 512;

impl RepairService {
    /// Fails unless this peer can know the state of the whole cluster.
    pub(super) async fn require_overview(&self, what: &'static str) -> Result<(), ApiError> {
        if self.roster.is_follower {
            let cause =
                "this peer is a follower, to which other peers do not report; ask a trusted peer".to_owned();
            return Err(ApiError::Impossible { what, cause });
        }
        self.roster.check_not_removed(what)?;
        self.pinset.check_readable().await
    }

    pub(super) async fn store_order(&self, order: Order) -> Result<(), ApiError> {
        self.require_overview("direct the planner").await?;
        let situation = self.situation(&self.counters().await?);
        match order {
            Order::Drain(peer) => self.begin_drain(self.require_known(&situation, peer)?).await,
            Order::Undrain(peer) => self.end_drain(self.require_known(&situation, peer)?).await,
            Order::Rebalance => {
                Self::begin_balance(
                    &situation,
                    self.spaces(&situation, &self.ask(&situation, |_| true).await),
                )?;
                self.tables.set::<Rebalancing>((), true).await
            }
            Order::StopRebalance => self.tables.set::<Rebalancing>((), false).await,
            Order::Pause => self.tables.set::<Paused>((), true).await,
            Order::Resume => self.tables.set::<Paused>((), false).await,
        }
    }

    pub(super) fn require_known(&self, situation: &Situation, peer: PeerId) -> Result<PeerId, ApiError> {
        let is_known = situation.peers.contains_key(&peer)
            || self.roster.members().contains(&peer)
            || (!self.roster.is_raft && self.roster.knows(&peer))
            || self.roster.rows().has::<Drains>(&peer);
        if is_known { Ok(peer) } else { Err(ApiError::UnknownPeer(peer.into())) }
    }

    fn begin_balance(situation: &Situation, spaces: PeerSpaces) -> Result<Balance, ApiError> {
        let balance = Balance::new(spaces, |peer| situation.stays(peer));
        if balance.held().len() < 2 {
            let cause =
                "that takes two running, trusted peers that neither drain nor run Go IPFS Cluster".to_owned();
            return Err(ApiError::Impossible { what: "rebalance", cause });
        }
        Ok(balance)
    }

    pub(super) async fn simulate_rebalance(&self) -> Result<RebalancePlan, ApiError> {
        self.require_overview("rebalance").await?;
        let (counters, situation, answers) = self.once_measured().await?;
        let spaces = self.spaces(&situation, &answers);
        let (_, sets) = self.counters_and_sets().await?;
        let mut plan = RebalancePlan::default();
        let mut spreading =
            Spreading::new(spaces.clone(), &sets, SpreadScope::All, |peer| situation.stays(peer));
        let mut dry_run = DryRun {
            service: self,
            situation: &situation,
            spaces: &spaces,
            hasher: RandomState::new(),
            moved: HashSet::new(),
        };
        dry_run.count_moves(&mut spreading, &mut plan).await?;
        let mut balance = Self::begin_balance(&situation, spreading.into_spaces())?;
        dry_run.count_moves(&mut balance, &mut plan).await?;
        let living = self.living(&situation, &answers, &[]).await;
        let sharded = Box::pin(self.judge_sharded(&living)).await?;
        plan.peers = balance
            .held()
            .iter()
            .map(|(peer, after)| (self.describe(*peer, &counters, &answers, &sharded), *after))
            .collect();
        Ok(plan)
    }

    /// Waits until the peers know the sizes of their pins.
    async fn once_measured(&self) -> Result<(Counters, Situation, Answers), ApiError> {
        loop {
            let counters = self.counters().await?;
            let situation = self.situation(&counters);
            let answers = self.ask(&situation, |_| true).await;
            if !self.spaces(&situation, &answers).is_measuring() {
                return Ok((counters, situation, answers));
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

/// Goes through the pins as the planner would, and moves nothing.
struct DryRun<'a> {
    service: &'a RepairService,
    situation: &'a Situation,
    spaces: &'a PeerSpaces,
    hasher: RandomState,
    /// Hashes of the copies that were counted, each a holder and a key. A later pass comes across them again.
    moved: HashSet<u64>,
}

impl DryRun<'_> {
    async fn count_moves(&mut self, mover: &mut dyn Mover, plan: &mut RebalancePlan) -> Result<(), ApiError> {
        let service = self.service;
        while let Some((holder, after)) = mover.place() {
            let (mut keys, last) =
                service.page(PageRequest { source: Source::Allocated(holder), after, limit: PAGE }).await?;
            keys.retain(|key| !self.moved.contains(&self.hasher.hash_one((holder, key))));
            let pins = service.pinset.pins_of(keys).await?.into_iter().map(|(pin, _)| pin);
            let pins = pins.filter(|pin| mover.concerns(pin)).collect();
            let mut surveyed = service.ask_holders(pins, self.situation).await;
            service.ask_about_sharing(&mut surveyed, self.spaces, Some(holder)).await;
            for found in &surveyed {
                let Some(Swap { giver, taker }) = mover.offer(found) else { continue };
                self.moved.insert(self.hasher.hash_one((giver, found.pin.key())));
                plan.copies += 1;
                plan.bytes = plan.bytes.saturating_add(found.size_on(&taker));
            }
            mover.advance(last);
        }
        Ok(())
    }
}
