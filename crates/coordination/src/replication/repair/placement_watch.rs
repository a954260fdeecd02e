//! Finds out, without asking any peer, whether pins are not where they belong (reference/copies.md#the-spread).

use super::RepairService;
use crate::roster::ping_value::DEFAULT_TAGS;
use cluster_core::{
    pinset::holder_sets::HolderSet,
    planner::{Misplacement, Situation},
    ports::cluster_api::ApiError,
    release::Release,
    tables::{KnownTags, Rows, Write},
};
use std::time::Duration;
use tokio::time::Instant;

/// After a change of the pinset alone, a check that has taken some time is not repeated for this many times as long.
const PAUSE_FACTOR: u32 = 200;
const MAX_PAUSE: Duration = Duration::from_secs(4);

/// Keeps the last answer, because many peers have very many sets of holders.
#[derive(Default)]
pub(super) struct PlacementWatch {
    found: Misplacement,
    /// The batch of the store that it is from, and until when it is used even if there is a newer one.
    checked: Option<(u64, Instant)>,
}

impl PlacementWatch {
    pub(super) async fn check(
        &mut self,
        repairs: &RepairService,
        situation: &Situation,
    ) -> Result<&Misplacement, ApiError> {
        let roster = &repairs.roster;
        let layout = roster.layout_of(situation.peers.keys());
        if layout.is_uniform() {
            *self = Self::default();
            return Ok(&self.found);
        }
        let mut takers = roster.eligible(&[]);
        takers.retain(|peer| roster.may_confirm(peer) && roster.state(peer).is_up());
        takers.sort_unstable();

        let began = Instant::now();
        let batch = repairs.pinset.newest_batch();
        let is_outdated = self.checked.is_none_or(|(checked, until)| checked != batch && began >= until);
        if is_outdated || !self.found.has_basis(&layout, &takers) {
            let sets = repairs.pinset.view(HolderSet::load_all).await?;
            self.found = Misplacement::of(sets.iter().map(|(set, _)| set), layout, takers);
            self.checked = Some((batch, began + (began.elapsed() * PAUSE_FACTOR).min(MAX_PAUSE)));
        }
        Ok(&self.found)
    }
}

impl RepairService {
    /// Stores the tags that have changed, so that the site of a dead peer is known after all others have restarted. Only the planner
    /// does, because two peers that hear different tags would overwrite each other for ever.
    pub(super) async fn remember_tags(&self, situation: &Situation) -> Result<(), ApiError> {
        let roster = &self.roster;
        let changes = |rows: &Rows| {
            let running = situation.peers.iter().filter(|(_, seen)| seen.state.is_running());
            let heard = Vec::from_iter(running.filter_map(|(peer, _)| Some((peer, roster.tags(peer)?))));
            let uses_tags = rows.keys::<KnownTags>().next().is_some()
                || heard.iter().any(|(_, tags)| !tags.is_empty() && *tags != *DEFAULT_TAGS);
            let changed = heard
                .iter()
                .filter(|(peer, tags)| uses_tags && rows.get::<KnownTags>(peer).as_ref() != Some(tags));
            Vec::from_iter(changed.map(|(peer, tags)| Write::put::<KnownTags>(peer, tags)))
        };
        let may_write =
            || roster.writers_older_than(Release::V0_7).is_empty() && roster.may_log_current_entries();
        if changes(&roster.rows()).is_empty() || !may_write() {
            return Ok(());
        }
        self.tables.write(|rows| Ok(changes(rows))).await
    }
}
