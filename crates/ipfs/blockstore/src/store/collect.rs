//! Garbage collection, while uploads and pins go on (reference/embedded-node.md#garbage-collection).
//!
//! A collection removes blocks from the index, and then compacts the packs. It looks only at the blocks that no counted
//! pin needs, and takes those whose [kind](BlockKind::of) is *discarded*. A block is needed after all if:
//! * it was written after the collection began;
//! * it belongs to a pin that is not counted, or to an upload or a pin that had begun before the collection;
//! * it belongs to a file system, or to the last copy of a pin;
//! * a later upload or pin found it stored. Those use [`BlockStore::locate_and_keep`].
//!
//! The caller makes sure that no other collection or upkeep runs.

use super::{
    BlockStore, Cancel, Result,
    counts::MissingBlocks,
    ledger::{self, Entry, Use},
    marks::Marks,
    rows::{self, Location, Place, UPLOADED},
    space::Need,
};
use cluster_core::{
    garbage::BlockKind,
    ports::{
        datastore::{Batch, Cursor, Durability},
        ipfs_connector::IpfsError,
    },
};
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, OnceLock},
};

/// So many blocks are removed in one commit. Uploads wait for one commit at most.
const STEP: usize = 1024;

/// The state of a running collection.
pub(super) struct Collection {
    /// Where the packs ended when the collection began.
    ends: super::packs::Ends,
    /// The recoveries of the index so far. Another one may undo counts on which the collection relies.
    reloads: u64,
    verdicts: Mutex<Verdicts>,
    /// Set if not all needed blocks are known. Then only the old garbage may go, which has these stamps.
    only: OnceLock<Range<u64>>,
}

/// No block is in both sets: whoever comes first decides.
#[derive(Default)]
struct Verdicts {
    kept: Marks,
    removed: Marks,
}

impl Collection {
    /// Keeps a block, unless it is too late for that.
    fn keep(&self, place: Place) -> bool {
        let mut verdicts = self.verdicts.lock();
        let is_there = !verdicts.removed.has(place);
        if is_there {
            verdicts.kept.insert(place);
        }
        is_there
    }

    fn kind_of(&self, place: Place, entry: Entry) -> BlockKind {
        let is_new = !self.ends.include(place);
        let may_be_needed = self.only.get().is_some_and(|old| !old.contains(&unpinned_since(entry)));
        entry.kind(is_new || may_be_needed || self.verdicts.lock().kept.has(place))
    }

    /// Returns since when a block is garbage, if it is.
    fn garbage_since(&self, place: Place, entry: Entry) -> Option<u64> {
        (self.kind_of(place, entry) == BlockKind::Discarded).then(|| unpinned_since(entry))
    }

    /// Decides to remove a block, unless somebody has kept it meanwhile.
    fn remove(&self, place: Place) -> bool {
        let mut verdicts = self.verdicts.lock();
        !verdicts.kept.has(place) && verdicts.removed.insert(place)
    }
}

/// What an upload has left without a word counts as the oldest garbage.
fn unpinned_since(entry: Entry) -> u64 {
    if let Use::Unpinned(stamp) = entry.used { stamp } else { 0 }
}

/// Why more blocks may be needed than a collection has marked.
struct Doubt {
    error: IpfsError,
    /// Whether even the old garbage may be needed.
    covers_old_garbage: bool,
}

impl BlockStore {
    /// Looks up a block, and makes sure that a running collection does not remove it.
    pub(super) fn locate_and_keep(&self, key: &[u8]) -> Result<Option<Location>> {
        // In this order, because the collection may remove the block and end right after the lookup.
        let collection = self.collection.lock().clone();
        Ok(self
            .locate(key)?
            .filter(|location| collection.is_none_or(|collection| collection.keep(location.place()))))
    }

    /// Removes all blocks that are neither pinned nor being added, and passes them to `report`.
    pub(crate) fn collect(&self, report: &dyn Fn(Vec<LongCid>), cancel: &Cancel) -> Result<()> {
        self.check_pins_are_known()?;
        // Or else a block that was put again would be reported as removed. A full disk must not prevent the collection.
        _ = self.empty_log();
        self.restore_lost(cancel)?;
        self.pin_last_copies()?;
        self.remove_garbage(u64::MAX, report, cancel)?;
        self.compact(cancel)
    }

    pub(crate) fn keep_garbage_while(&self, is_behind: Box<dyn Fn() -> bool + Send + Sync>) {
        _ = self.due.is_behind.set(is_behind);
    }

    /// Collects the oldest garbage until there is room for `need`. Returns whether there has been.
    pub(crate) fn make_room(&self, need: Need, cancel: &Cancel) -> Result<bool> {
        let shortfall = || self.space.measured_shortfall(&*self.index, need);
        if shortfall()? == 0 {
            return Ok(true);
        }
        self.check_pins_are_known()?;
        if self.due.is_behind.get().is_some_and(|is_behind| is_behind()) {
            return Ok(false);
        }
        self.pin_last_copies()?;
        let before = self.figures().bytes;
        // Less would not be worth the copying of a pack.
        let mut least = self.space.pack_size() / 4;
        self.compact(cancel)?;
        let has_room = loop {
            // Not measured again: other batches may take the room at once, and the caller would be refused beside more garbage.
            let short @ 1.. = shortfall()? else { break true };
            if !self.remove_garbage(short.max(least), &drop, cancel)? {
                break self.compact_for_room(&shortfall, cancel)?;
            }
            self.compact(cancel)?;
            // Garbage that is spread over many packs gives no space back at first.
            least = least.saturating_mul(2);
        };
        if let freed_bytes @ 1.. = before.saturating_sub(self.figures().bytes) {
            tracing::info!(target: "node", freed_bytes, "collected the oldest garbage, because its space is needed");
        }
        Ok(has_room)
    }

    /// Removes about `goal` bytes of garbage from the index, the oldest first. Returns whether there was any.
    fn remove_garbage(&self, goal: u64, report: &dyn Fn(Vec<LongCid>), cancel: &Cancel) -> Result<bool> {
        self.release_aborted();
        self.keep_wanted(cancel)?;
        let collection = loop {
            self.update_counts(cancel)?;
            self.follow_unclaimed(cancel)?;
            // While this lock is held, no batch of an upload is half done, and no block is lost.
            let packs = self.packs()?;
            if !self.needs_recount()? && !self.must_follow_unclaimed(&packs) {
                let ends = packs.ends()?;
                let reloads = packs.reloads();
                let collection = Arc::new(Collection {
                    ends,
                    reloads,
                    verdicts: Mutex::default(),
                    only: Default::default(),
                });
                *self.collection.lock() = Some(collection.clone());
                break collection;
            }
        };
        let swept = self.mark(cancel).and_then(|doubt| {
            if let Some(doubt) = doubt {
                let may_take_old = goal < u64::MAX && !doubt.covers_old_garbage;
                _ = collection.only.set(self.old_garbage()?.filter(|_| may_take_old).ok_or(doubt.error)?);
            }
            self.sweep(&collection, goal, report, cancel)
        });
        *self.collection.lock() = None;
        swept.map(|()| collection.verdicts.lock().removed.iter().next().is_some())
    }

    /// Returns why more blocks may be needed than it has marked, if so.
    fn mark(&self, cancel: &Cancel) -> Result<Option<Doubt>> {
        // Blocks pass from an upload to a running pin, from there to a stored pin, and then into the counts. Looking in the
        // same order cannot miss blocks that pass on meanwhile.
        self.visit_uploaded(Cursor::all(UPLOADED), |key| {
            cancel.check()?;
            self.locate_and_keep(key).map(drop)
        })?;
        let of_roots = self.walk_roots(cancel, |_| Ok(()))?;
        let running = self.pinning.lock().walking.clone();
        running.iter().try_for_each(|pin| self.walk(pin, cancel, |_| Ok(())).map(drop))?;
        let (what, root, missing, covers_old_garbage) = match (self.count_pins(cancel)?, of_roots) {
            (MissingBlocks::Links { root, missing, was_garbage }, _) => ("pin", root, missing, was_garbage),
            (_, MissingBlocks::Links { root, missing, was_garbage }) => {
                ("file system", root, missing, was_garbage)
            }
            (MissingBlocks::Nothing, MissingBlocks::Nothing) => return self.forget_lost().map(|()| None),
            _ => return Ok(None),
        };
        let cause = format!(
            "no garbage was collected: the {what} {root} has lost the block {missing}, so it is not known which other \
             blocks it needs. Wait until the block is fetched again or its disk is back, or remove the {what}"
        );
        Ok(Some(Doubt { error: IpfsError::Storage { cause }, covers_old_garbage }))
    }

    fn sweep(
        &self,
        collection: &Collection,
        goal: u64,
        report: &dyn Fn(Vec<LongCid>),
        cancel: &Cancel,
    ) -> Result<()> {
        let (oldest_of_packs, newest) = self.find_garbage(collection, goal, cancel)?;
        // Of the last unpin that is reached, a pack more than the goal may go. It is of little use once it lacks a part.
        let limit = goal.saturating_add(self.space.pack_size());
        let mut chosen_bytes = 0;
        for (_, number) in oldest_of_packs.into_iter().filter(|(oldest, _)| *oldest <= newest) {
            let mut garbage = ledger::of_pack(&*self.index, number)?;
            garbage.retain(|(place, entry)| {
                let goes = collection
                    .garbage_since(*place, *entry)
                    .is_some_and(|stamp| stamp < newest || (stamp == newest && chosen_bytes < limit));
                chosen_bytes += if goes { entry.size } else { 0 };
                goes
            });
            for step in self.identify(number, &garbage, cancel)?.chunks(STEP) {
                cancel.check()?;
                report(self.remove(collection, step)?);
            }
        }
        Ok(())
    }

    /// Returns the packs that have garbage, each after the stamp of its oldest and in that order, and the stamp up to which
    /// garbage must go to reach `goal`.
    fn find_garbage(
        &self,
        collection: &Collection,
        goal: u64,
        cancel: &Cancel,
    ) -> Result<(Vec<(u64, u64)>, u64)> {
        let mut oldest_of_packs = Vec::new();
        let mut bytes_by_stamp = BTreeMap::<u64, u64>::new();
        let mut sum = 0;
        for (number, _) in self.loose_packs()? {
            cancel.check()?;
            let mut oldest = None::<u64>;
            let mut kept = Vec::new();
            let mut unclaimed = Vec::new();
            for (place, entry) in ledger::of_pack(&*self.index, number)? {
                let is_judged = collection.ends.include(place) && collection.only.get().is_none();
                match (collection.kind_of(place, entry), entry.used) {
                    (BlockKind::Discarded, _) => {
                        let stamp = unpinned_since(entry);
                        oldest = Some(oldest.map_or(stamp, |oldest| oldest.min(stamp)));
                        *bytes_by_stamp.entry(stamp).or_default() += entry.size;
                        sum += entry.size;
                    }
                    (BlockKind::Wanted, Use::Unpinned(_)) if is_judged => kept.push(place),
                    (BlockKind::Unclaimed, Use::Held) => unclaimed.push(place),
                    (BlockKind::Wanted | BlockKind::Unclaimed, _) => {}
                }
            }
            oldest_of_packs.extend(oldest.map(|oldest| (oldest, number)));
            while let Some(newest) = bytes_by_stamp.last_entry().filter(|newest| sum - newest.get() >= goal) {
                sum -= newest.remove();
            }
            if !kept.is_empty() || !unclaimed.is_empty() {
                // The figures of free and of unclaimed space follow the ledger.
                let mut packs = self.packs()?;
                packs.hold(kept.into_iter())?;
                let now = Use::Unpinned(self.due.stamp());
                packs.change(unclaimed.into_iter(), |used| if used == Use::Held { now } else { used })?;
                packs.commit(Batch::new(), Durability::Lazy)?;
            }
        }
        oldest_of_packs.sort_unstable();
        Ok((oldest_of_packs, bytes_by_stamp.pop_last().map_or(0, |(stamp, _)| stamp)))
    }

    fn remove(&self, collection: &Collection, blocks: &[(Vec<u8>, Location)]) -> Result<Vec<LongCid>> {
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        let mut removed = Vec::new();
        if packs.reloads() != collection.reloads {
            let cause = "a write to its index failed during the collection: try again".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        for (key, location) in blocks {
            let entry = packs.entry(location.place())?;
            let is_discarded = entry.is_some_and(|entry| entry.kind(false) == BlockKind::Discarded);
            if is_discarded && collection.remove(location.place()) {
                packs.remove(key, *location, &mut batch)?;
                removed.push(rows::cid_of(key)?);
            }
        }
        packs.commit(batch, Durability::Lazy).map(|()| removed)
    }
}
