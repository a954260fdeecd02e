//! Runs the planner, takes the operator's orders for it, and reports on the copies of content (reference/copies.md).

mod commands;
mod content_health;
mod counted_pins;
mod drain;
mod health_watch;
mod incomplete_copies;
mod lagging_peers;
mod live_copies;
mod placement_watch;
mod planner_worker;
mod problems;
mod recent_writes;
mod sharded_roots;
mod shared_blocks;
mod sites;
mod sizes;
mod state_health;
mod survey;

pub use health_watch::HealthWatch;

use crate::{
    DuplicateIdDetector, Informers, NameService, PinService, Sharding, SyncStatus, Tables,
    membership::Decommission, operator::disks::DiskService, ownership::mfs::MfsService,
    pins::copy_confirmer::CopyConfirmer, pinset_reader::PinsetReader, roster::Roster, status::ClusterStatus,
};
use cluster_core::{
    PeerId, PinKey,
    pinset::search::FoundPins,
    planner::{PlannerConfig, Progress},
    ports::repair_api::{Problem, Supposed},
    ports::{
        Members, RepairApi,
        cluster_api::Answer,
        repair_api::{ContentHealth, Drain, Figure, Order, RebalancePlan},
    },
    release::Release,
};
use content_health::Unit;
use parking_lot::Mutex;
use std::sync::Arc;

/// Connects the planner's state machine with the pinset and the other peers.
pub struct RepairService {
    pub(crate) config: PlannerConfig,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) decommission: Arc<Decommission>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) sharding: Arc<Sharding>,
    pub(crate) files: MfsService,
    pub(crate) naming: NameService,
    pub(crate) disks: DiskService,
    pub(crate) duplicate_ids: Arc<DuplicateIdDetector>,
    /// The list of members; `None` with the Merkle-CRDT.
    pub(crate) members: Option<Arc<dyn Members>>,
    pub(crate) confirmer: CopyConfirmer,
    pub(crate) informers: Informers,
    /// The work of this peer's planner, as of its last round.
    pub(crate) progress: Mutex<Progress>,
}

impl RepairApi for RepairService {
    fn content_health(&self, without: Vec<Supposed>) -> Answer<'_, ContentHealth> {
        Box::pin(async move {
            let disks = Box::pin(self.disks.problems());
            let (health, disks) =
                futures_util::future::join(self.judge_copies(Unit::Root, &without), disks).await;
            let mut health = health?;
            Box::pin(self.add_bytes_at_risk(&mut health)).await;
            health.problems.extend(disks);
            let too_old = self.roster.describe_writers_older_than(Release::PREVIOUS);
            health.problems.extend(too_old.map(Problem::general));
            health.problems.extend(self.naming.problem());
            Ok(health)
        })
    }

    fn counted_pins(&self, figure: Figure, after: Option<PinKey>, limit: usize) -> Answer<'_, FoundPins> {
        Box::pin(self.list_counted(figure, after, limit))
    }

    fn order(&self, order: Order) -> Answer<'_, ()> {
        Box::pin(self.store_order(order))
    }

    fn drain(&self, peer: PeerId) -> Answer<'_, Drain> {
        Box::pin(self.judge_drain(peer))
    }

    fn plan_rebalance(&self) -> Answer<'_, RebalancePlan> {
        Box::pin(self.simulate_rebalance())
    }
}
