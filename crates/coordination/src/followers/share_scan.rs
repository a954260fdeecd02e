//! Reads the pins at the edge of a follower's share, in bounded memory.

use super::sample::keep_lowest;

use cluster_core::{
    PeerId, Pin, PinKey, UnixMillis,
    follower_share::{Ranked, Seed},
    pinset::{
        TrackedState,
        read::{Tracked, TrackedCursor},
        sharing::seed_of,
    },
    ports::{
        Datastore,
        cluster_api::ApiError,
        content::SMALL_PIN,
        ipfs_connector::{IpfsError, says_no_room},
    },
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
};

/// The most pins that one round adds or evicts.
pub(super) const WINDOW: usize = 16_384;

/// So many of the newest pins outside the share are suspected of being new versions.
const NEWEST: usize = 16;

#[derive(Default)]
pub(super) struct ShareScan {
    /// The best pins outside the share, and the number of all.
    pub(super) candidates: BinaryHeap<Ranked>,
    pub(super) outside: u64,
    /// The large ones among them that have come last.
    pub(super) newest: BinaryHeap<(Reverse<UnixMillis>, PinKey)>,
    /// The worst pins in it.
    pub(super) held: BinaryHeap<Reverse<Ranked>>,
    /// The pins in it whose size is known, and their bytes.
    pub(super) measured: u64,
    pub(super) bytes: u64,
    pub(super) unmeasured: u64,
    pub(super) queued: usize,
    /// The size of its largest complete pin.
    pub(super) largest: u64,
    /// What its unfinished pins may still add to the daemon.
    pub(super) pending_bytes: u64,
    /// What is left of [`StoredShare::planned`](super::StoredShare::planned), and whether one of these pins is queued.
    pub(super) planned: BTreeMap<PinKey, u64>,
    pub(super) is_updating: bool,
    /// Copies that wait to be released. The pins of the `replaced` ones have left the pinset.
    pub(super) surplus: Vec<Ranked>,
    pub(super) replaced: Vec<PinKey>,
    /// The bytes of those, and of the copies that are being unpinned.
    pub(super) leaving_bytes: u64,
    pub(super) is_unpinning: bool,
    /// Pins that have not fitted after all.
    pub(super) misfits: Vec<PinKey>,
    /// Whether the disk or the node was the cause of one.
    pub(super) is_disk_full: bool,
    /// Pins that this peer holds, although they are only for other peers, or are taken down.
    pub(super) strays: Vec<PinKey>,
}

impl ShareScan {
    /// With `takes_any`, the pins that are allocated to other peers are candidates too. The pins in `first` rank before all others.
    pub(super) fn read(
        store: &dyn Datastore,
        local: PeerId,
        takes_any: bool,
        limit: u64,
        may_take: impl Fn(&Pin) -> bool,
        planned: &BTreeMap<PinKey, u64>,
        first: &BTreeSet<PinKey>,
    ) -> Result<Self, ApiError> {
        let mut scan = Self::default();
        let mut cursor = TrackedCursor::all();
        let seed = Seed::of_peer(&local);
        let note =
            |list: &mut Vec<PinKey>, key: &PinKey| list.extend((list.len() < WINDOW).then(|| key.clone()));
        loop {
            let page = cursor.next_page(store, 1024)?;
            if page.is_empty() {
                return Ok(scan);
            }
            let view = store.snapshot()?;
            for Tracked { key, pin, row } in page {
                scan.is_unpinning |= row.state.wants_unpin() && row.state.is_queued();
                if row.state.is_kept() || row.state.wants_unpin() {
                    scan.leaving_bytes = scan.leaving_bytes.saturating_add(row.size);
                }
                if row.state == TrackedState::Replaced {
                    note(&mut scan.replaced, &key);
                }
                let Some(pin) = pin else { continue };
                let is_allocated = !pin.is_everywhere() && pin.allocations.contains(&local);
                let is_eligible =
                    is_allocated || ((takes_any || !pin.is_remote_for(&local)) && may_take(&pin));
                let rank = if first.contains(&key) { 0 } else { seed.rank(seed_of(&*view, &pin)?) };
                let ranked = Ranked { rank, key, size: row.size, shared: 0 };
                match row.state {
                    TrackedState::Remote | TrackedState::Surplus if is_eligible => {
                        if row.state.is_kept() && scan.surplus.len() < WINDOW {
                            scan.surplus.push(ranked.clone());
                        }
                        if row.size <= limit {
                            scan.outside += 1;
                            if row.size > SMALL_PIN {
                                keep_lowest(
                                    &mut scan.newest,
                                    (Reverse(row.since), ranked.key.clone()),
                                    NEWEST,
                                );
                            }
                            keep_lowest(&mut scan.candidates, ranked, WINDOW);
                        }
                    }
                    state if !state.is_wanted() => {}
                    // The planner moves an allocated one.
                    _ if says_no_room(&row.error) && is_allocated => {}
                    _ if says_no_room(&row.error) => {
                        scan.is_disk_full |= !row.error.contains(&IpfsError::OverFollowerLimit.to_string());
                        note(&mut scan.misfits, &ranked.key);
                    }
                    // Nobody may have it, so no room is kept for it.
                    TrackedState::PinError if row.size == 0 && is_eligible => {}
                    state => {
                        *(if row.size == 0 { &mut scan.unmeasured } else { &mut scan.measured }) += 1;
                        scan.bytes = scan.bytes.saturating_add(row.size);
                        scan.queued += usize::from(state.is_queued());
                        if state.wants_pin() {
                            let plan = planned.get(&ranked.key).copied();
                            scan.pending_bytes = scan.pending_bytes.saturating_add(plan.unwrap_or(row.size));
                            scan.planned.extend(plan.map(|bytes| (ranked.key.clone(), bytes)));
                            scan.is_updating |= plan.is_some() && state.is_queued();
                        } else {
                            scan.largest = scan.largest.max(row.size);
                        }
                        if !is_eligible {
                            note(&mut scan.strays, &ranked.key);
                        } else if !is_allocated {
                            keep_lowest(&mut scan.held, Reverse(ranked), WINDOW);
                        }
                    }
                }
            }
        }
    }
}
