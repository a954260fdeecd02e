//! Lists the pins that a figure of `health content` counts (reference/copies.md#is-the-content-safe).

use super::RepairService;
use crate::{replication::repair::live_copies::Living, status::PinCall};
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter, TrackerStatus,
    pinset::tracker_row::is_complete_surplus,
    pinset::{
        counters::Counter,
        holder_sets::HolderSet,
        mutation::{IRREGULAR, peer_prefix},
        search::FoundPins,
    },
    planner::Census,
    ports::{
        cluster_api::{ApiError, GlobalPinStatus},
        datastore::{Cursor, Tree},
        repair_api::Figure,
    },
};
use std::collections::BTreeSet;

/// So many pins are examined for one page.
const EXAMINED: usize = 500;

/// Up to [`EXAMINED`] keys in their order. With fewer, the list has ended.
type Keys = Vec<PinKey>;

impl RepairService {
    pub(super) async fn list_counted(
        &self,
        figure: Figure,
        after: Option<PinKey>,
        limit: usize,
    ) -> Result<FoundPins, ApiError> {
        self.require_overview("judge the copies").await?;
        let (counters, mut sets) = self.counters_and_sets().await?;
        let situation = self.situation(&counters);
        let running = self.ask(&situation, |_| true).await;
        let living = self.living(&situation, &running, &sets).await;
        sets.push((living.everywhere(), counters.get(Counter::Everywhere)));

        // The indexes find the pins with which something is wrong. Only a scan finds the others.
        let places = self.places(&living);
        let is_misplaced = |set: &HolderSet| match figure {
            Figure::Misplaced => places.is_misplaced(set),
            Figure::AgainstPolicy => places.is_against_policy(set),
            _ => false,
        };
        let is_about_places = matches!(figure, Figure::Misplaced | Figure::AgainstPolicy);
        let counts_sound_pins = sets.iter().filter(|(_, pins)| *pins > 0).any(|(set, _)| {
            let is_sound = !set.is_irregular() && set.peers.iter().all(|peer| running.contains_key(peer));
            is_sound && is_counted(figure, &living, set, &[], &[])
        });
        let sharded = Box::pin(self.judge_sharded(&living)).await?;
        let is_after = |key: &PinKey| after.as_ref().is_none_or(|after| key > after);
        let leaving = self.roster.leaving();
        let moving = if figure == Figure::Stuck {
            sharded.moving_roots(&leaving)
        } else {
            sharded.roots_among(&living, is_misplaced)
        };
        let roots = Vec::from_iter(sharded.roots.iter().filter(|(key, (pin, census))| {
            is_after(key) && (counts(figure, census) || moving.contains(&pin.cid))
        }));
        let lists = if counts_sound_pins || figure == Figure::AtFactor {
            vec![self.all_keys(after).await?]
        } else if is_about_places {
            let holders = BTreeSet::from_iter(
                sets.iter().filter(|(set, _)| is_misplaced(set)).filter_map(|(set, _)| set.peers.first()),
            );
            let mut lists = Vec::new();
            for holder in holders {
                lists.push(self.pinset.indexed(peer_prefix(holder), after.clone(), EXAMINED).await?);
            }
            lists
        } else {
            let away =
                situation.peers.iter().filter(|(peer, seen)| seen.is_leaving || !running.contains_key(peer));
            let mut lists = vec![self.incomplete(after.clone()).await?];
            for prefix in
                away.map(|(peer, _)| peer_prefix(peer)).chain([IRREGULAR.to_vec()]).collect::<Vec<_>>()
            {
                lists.push(self.pinset.indexed(prefix, after.clone(), EXAMINED).await?);
            }
            lists
        };
        // Beyond the end of a full list, a pin could still be missing.
        let end =
            lists.iter().filter(|keys| keys.len() >= EXAMINED).filter_map(|keys| keys.last()).min().cloned();
        let is_due = |key: &PinKey| end.as_ref().is_none_or(|end| key <= end);
        let roots =
            Vec::from_iter(roots.into_iter().filter(|(key, _)| is_due(key)).map(|(_, (pin, _))| pin.clone()));
        let keys = lists.into_iter().flatten().filter(|key| is_due(key) && !sharded.parts.contains_key(key));
        let pins = self.pinset.pins_of(BTreeSet::from_iter(keys).into_iter().collect()).await?;
        let may_be_listed =
            |pin: &Pin| !is_about_places || HolderSet::of(pin).is_some_and(|set| is_misplaced(&set));
        let pins = Vec::from_iter(pins.into_iter().map(|(pin, _)| pin).filter(may_be_listed));
        let waiting = self.waiting_owners(pins.iter()).await?;

        let is_listed = |GlobalPinStatus { pin, peers, .. }: &GlobalPinStatus| {
            let Some(set) = HolderSet::of(pin).or_else(|| pin.is_everywhere().then(|| living.everywhere()))
            else {
                return false;
            };
            if is_about_places {
                return true;
            }
            let is_pinned =
                |peer: &PeerId| peers.iter().any(|on| on.peer == *peer && on.status == TrackerStatus::Pinned);
            let lacking = Vec::from_iter(
                set.peers.iter().copied().filter(|peer| !is_pinned(peer) && !living.presumed.contains(peer)),
            );
            let surplus =
                peers.iter().filter(|on| is_complete_surplus(&on.surplus) && !set.peers.contains(&on.peer));
            let has_running_holder = set.peers.iter().any(|peer| running.contains_key(peer));
            if waiting.contains_key(&pin.key())
                && has_running_holder
                && living.copies(&set, &lacking) + surplus.clone().count() == 0
            {
                return figure == Figure::NeverArrived;
            }
            let must_move = set.is_irregular() || pin.allocations.iter().any(|peer| leaving.contains(peer));
            (figure == Figure::Stuck && must_move)
                || is_counted(figure, &living, &set, &lacking, &Vec::from_iter(surplus.map(|on| on.peer)))
        };
        let statuses = self.status.call_allocated_for(pins, PinCall::ListedStatus).await;
        let mut pins =
            Vec::from_iter(statuses.into_iter().filter(is_listed).map(|status| status.pin).chain(roots));
        pins.sort_by_cached_key(|pin| pin.key());
        pins.dedup_by_key(|pin| pin.cid);
        let next = if pins.len() > limit { pins.get(limit - 1).map(|pin| pin.key()) } else { end };
        pins.truncate(limit);
        Ok(FoundPins { pins, next: next.map(|key| key.as_bytes().to_vec()) })
    }

    async fn all_keys(&self, after: Option<PinKey>) -> Result<Keys, ApiError> {
        let cursor =
            after.into_iter().map(|key| key.as_bytes().to_vec()).fold(Cursor::all(Tree::Pins), Cursor::after);
        let rows = self.pinset.read(move |store| Ok({ cursor }.next_page(store, EXAMINED)?)).await?;
        Ok(rows.iter().filter_map(|(key, _)| PinKey::from_bytes(key).ok()).collect())
    }

    /// Lists the pins that a running holder has not completed.
    async fn incomplete(&self, after: Option<PinKey>) -> Result<Keys, ApiError> {
        use TrackerStatus::{PinError, PinQueued, Pinning, UnexpectedlyUnpinned};
        let filter = StatusFilter::of(&[PinQueued, Pinning, PinError, UnexpectedlyUnpinned]);
        let found = self.status.page(filter, after, EXAMINED).await?;
        Ok(found.statuses.iter().map(|status| status.pin.key()).collect())
    }
}

fn is_counted(
    figure: Figure,
    living: &Living,
    set: &HolderSet,
    lacking: &[PeerId],
    surplus: &[PeerId],
) -> bool {
    let mut census = Census::default();
    census.count(1, &living.judge(set, lacking, surplus));
    counts(figure, &census)
}

fn counts(figure: Figure, census: &Census) -> bool {
    let count = match figure {
        Figure::AtFactor => census.at_factor,
        Figure::BelowFactor | Figure::Stuck => census.below_factor,
        Figure::BelowMinimum => census.below_minimum,
        Figure::SingleCopy => census.single_copy(),
        Figure::NoCopy => census.no_copy(),
        Figure::NeverArrived => census.never_arrived,
        // That does not depend on the copies.
        Figure::Misplaced | Figure::AgainstPolicy => 0,
    };
    count > 0
}
