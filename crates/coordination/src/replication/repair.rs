//! Runs the planner, takes the operator's orders for it, and reports on the copies of content (reference/copies.md).

mod commands;
mod content_health;
mod counted_pins;
mod drain;
mod live_copies;
mod planner_worker;
mod state_health;
mod survey;

use crate::{
    DuplicateIdDetector, Informers, MetricsBoard, PinService, SyncStatus, Tables, membership::Decommission,
    ownership::mfs::MfsService, pins::copy_confirmer::CopyConfirmer, pinset_reader::PinsetReader,
    roster::Roster, status::ClusterStatus,
};
use cluster_core::{
    planner::{PlannerConfig, Progress},
    ports::Members,
};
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
    pub(crate) files: MfsService,
    pub(crate) duplicate_ids: Arc<DuplicateIdDetector>,
    /// The list of members; `None` with the Merkle-CRDT.
    pub(crate) members: Option<Arc<dyn Members>>,
    pub(crate) confirmer: CopyConfirmer,
    pub(crate) metrics: MetricsBoard,
    pub(crate) informers: Informers,
    /// The work of this peer's planner, as of its last round.
    pub(crate) progress: Mutex<Progress>,
}
