//! Checks and stores what an operator tells the planner, and reports on what a rebalance would do.

use super::{RepairService, survey::Answers};
use cluster_core::{
    PeerId, PinKey,
    pinset::counters::Counters,
    planner::{Balance, PageRequest, Situation, Source},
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
                self.begin_balance(&situation, &self.ask(&situation, |_| true).await)?;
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

    fn begin_balance(&self, situation: &Situation, answers: &Answers) -> Result<Balance, ApiError> {
        let stays = |peer: &PeerId| situation.peers.get(peer).is_some_and(|seen| !seen.is_leaving);
        let balance = Balance::new(self.spaces(situation, answers), stays);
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
        let mut balance = self.begin_balance(&situation, &answers)?;
        let mut plan = RebalancePlan::default();
        let spaces = self.spaces(&situation, &answers);
        // Nothing moves, so a later pass would come across the same copies again.
        let hasher = RandomState::new();
        let mut moved = HashSet::new();
        while let Some((giver, after)) = balance.place() {
            let (keys, last) =
                self.page(PageRequest { source: Source::Allocated(giver), after, limit: PAGE }).await?;
            let name = |key: &PinKey| hasher.hash_one((giver, key));
            let pins = self
                .pinset
                .pins_of(keys.into_iter().filter(|key| !moved.contains(&name(key))).collect())
                .await?;
            let pins = pins.into_iter().map(|(pin, _)| pin).filter(|pin| balance.concerns(pin)).collect();
            let mut surveyed = self.ask_holders(pins, &situation).await;
            self.ask_about_sharing(&mut surveyed, &spaces, Some(giver)).await;
            for found in &surveyed {
                let Some(taker) = balance.offer(found) else { continue };
                moved.insert(name(&found.pin.key()));
                plan.copies += 1;
                plan.bytes = plan.bytes.saturating_add(found.size_on(&taker));
            }
            balance.advance(last);
        }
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
