//! Runs the planner, takes the operator's orders for it, and reports on the copies of content (reference/copies.md).

mod content_health;
mod counted_pins;
mod draining;
mod living;
mod orders;
mod planning;
mod state_health;
mod survey;

use crate::{
    Contact, Informers, MetricsBoard, Pinning, Tables, Twins, confirming::Confirming,
    file_systems::FileSystems, membership::Departure, pinset_reader::PinsetReader, roster::Roster,
    status::ClusterStatus,
};
use cluster_core::{
    planner::{PlannerConfig, Progress},
    ports::Members,
};
use parking_lot::Mutex;
use std::sync::Arc;

/// Connects the planner's state machine with the pinset and the other peers.
pub struct Repairs {
    pub(crate) config: PlannerConfig,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pinning: Arc<Pinning>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) departure: Arc<Departure>,
    pub(crate) contact: Arc<Contact>,
    pub(crate) files: FileSystems,
    pub(crate) twins: Arc<Twins>,
    /// The list of members; `None` with the Merkle-CRDT.
    pub(crate) members: Option<Arc<dyn Members>>,
    pub(crate) confirming: Confirming,
    pub(crate) metrics: MetricsBoard,
    pub(crate) informers: Informers,
    /// The work of this peer's planner, as of its last round.
    pub(crate) progress: Mutex<Progress>,
}
