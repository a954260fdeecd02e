//! Judges the content again and again, for the metrics, without reading the sharded roots that are at rest.

use super::{RepairService, content_health::Unit};
use cluster_core::{
    PeerId,
    planner::Census,
    ports::{
        cluster_api::ApiError,
        repair_api::{ContentHealth, Misplaced},
    },
};
use std::sync::Arc;

/// What the count of roots follows from, as long as no shard lacks a copy.
#[derive(PartialEq, Eq)]
struct Basis {
    /// The last batch of the store. No root, claim or pin changes without another.
    batch: u64,
    /// The census in which each shard is a pin.
    by_shards: Census,
    misplaced_shards: Misplaced,
    /// The peers that have said what they hold.
    up: Vec<PeerId>,
}

/// Gives the figures of `health content`. Each call checks the copies of all shards, as it does those of whole pins: by the
/// holders' counts. It reads the roots only if a copy is lacking or something has changed.
pub struct HealthWatch {
    repairs: Arc<RepairService>,
    /// The last count of roots, if all was well.
    at_rest: Option<(Basis, ContentHealth)>,
}

fn is_well(health: &ContentHealth) -> bool {
    health.census.below_factor == 0 && health.stuck == 0 && health.doubt.is_none()
}

fn peers_up(health: &ContentHealth) -> Vec<PeerId> {
    health.peers.iter().filter(|content| content.is_up).map(|content| content.peer).collect()
}

impl HealthWatch {
    /// Creates a watch that has not counted yet.
    pub fn new(repairs: Arc<RepairService>) -> Self {
        Self { repairs, at_rest: None }
    }

    /// Judges the content. Outside the census, a number of pins may count each shard, and the problems are incomplete.
    ///
    /// # Errors
    /// When the store fails, or this peer cannot judge the copies.
    pub async fn figures(&mut self) -> Result<ContentHealth, ApiError> {
        let repairs = &self.repairs;
        if !repairs.sharding.is_used() {
            return repairs.judge_copies(Unit::Root, &[]).await;
        }
        let batch = repairs.pinset.newest_batch();
        let by_shards = repairs.judge_copies(Unit::Shard, &[]).await?;
        let basis = Basis {
            batch,
            by_shards: by_shards.census.clone(),
            misplaced_shards: by_shards.misplaced,
            up: peers_up(&by_shards),
        };
        if is_well(&by_shards)
            && let Some((counted, by_roots)) = &self.at_rest
            && *counted == basis
        {
            let ContentHealth { census, misplaced, sites, .. } = by_roots.clone();
            return Ok(ContentHealth { census, misplaced, sites, ..by_shards });
        }
        let by_roots = repairs.judge_copies(Unit::Root, &[]).await?;
        // A peer may have come or gone between the two.
        let is_at_rest = is_well(&by_shards) && is_well(&by_roots) && peers_up(&by_roots) == basis.up;
        self.at_rest = is_at_rest.then(|| (basis, by_roots.clone()));
        Ok(by_roots)
    }
}
