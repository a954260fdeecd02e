//! Finds out, without asking any peer, whether pins could be spread better (reference/copies.md#the-spread).

use super::RepairService;
use cluster_core::{
    PeerId, pinset::holder_sets::HolderSet, placement::PeerTags, planner::Situation,
    ports::cluster_api::ApiError,
};
use std::time::Duration;
use tokio::time::Instant;

/// A check that has taken some time is not repeated for this many times as long.
const PAUSE_FACTOR: u32 = 200;
const MAX_PAUSE: Duration = Duration::from_secs(4);

/// All that the answer depends on.
#[derive(PartialEq, Eq)]
struct Inputs {
    /// The newest batch of the store.
    batch: u64,
    tags: PeerTags,
    takers: Vec<PeerId>,
}

/// Keeps the last answer, because many peers have very many sets of holders.
#[derive(Default)]
pub(super) struct SpreadWatch {
    inputs: Option<Inputs>,
    next_check: Option<Instant>,
    is_poor: bool,
}

impl SpreadWatch {
    /// Returns whether a pin that the cluster has placed could be spread better over the peers that take pins now.
    pub(super) async fn check(
        &mut self,
        repairs: &RepairService,
        situation: &Situation,
    ) -> Result<bool, ApiError> {
        let began = Instant::now();
        if self.next_check.is_some_and(|next| began < next) {
            return Ok(self.is_poor);
        }
        let roster = &repairs.roster;
        let tags = roster.tags_of(situation.peers.keys());
        if !tags.differ() {
            *self = Self::default();
            return Ok(false);
        }
        let mut takers = roster.eligible(&[]);
        takers.retain(|peer| roster.may_confirm(peer) && roster.state(peer).is_up());
        takers.sort_unstable();
        let inputs = Inputs { batch: repairs.pinset.newest_batch(), tags, takers };
        if self.inputs.as_ref() != Some(&inputs) {
            let sets = repairs.pinset.view(HolderSet::load_all).await?;
            let is_poor = |set: &HolderSet| {
                set.is_placed_by_cluster && inputs.tags.is_poorly_spread(set, &inputs.takers)
            };
            self.is_poor = sets.iter().any(|(set, _)| is_poor(set));
            self.inputs = Some(inputs);
            self.next_check = Some(began + (began.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE));
        }
        Ok(self.is_poor)
    }
}
