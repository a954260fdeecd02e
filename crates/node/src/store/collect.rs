//! Garbage collection, while uploads and pins go on (reference/embedded-node.md#garbage-collection).
//!
//! A collection marks what must stay, removes the rest from the index, and then compacts the packs. A block stays if:
//! * it was written after the collection began;
//! * it belongs to a pin, or to an upload or a pin that had begun before the collection;
//! * a later upload or pin found it stored. Those use [`BlockStore::locate_and_keep`].

use super::{
    BlockStore, Cancel, Result, lock,
    marks::Marks,
    pages,
    rows::{self, LOCATIONS, Location, NodePin, UPLOADED},
    walk::{Followed, Visit},
};
use cid::Cid;
use cluster_core::ports::{
    datastore::{Batch, Cursor, Durability, MAX_PAGE},
    ipfs_connector::{IpfsError, IpfsPinStatus},
};
use std::sync::{Arc, Mutex};

/// The state of a running collection.
pub(super) struct Collection {
    /// Blocks from this location on were written after the collection began.
    young: Location,
    verdicts: Mutex<Verdicts>,
}

/// What a walk of all pins has found.
pub(super) enum Pins {
    Whole,
    LackLeaves,
    /// It is not known which blocks belong below `missing`.
    LackLinks {
        root: Box<Cid>,
        missing: Box<Cid>,
    },
}

/// No block is in both sets: whoever comes first decides.
#[derive(Default)]
struct Verdicts {
    kept: Marks,
    removed: Marks,
}

impl Collection {
    /// Keeps a block, unless it is too late for that.
    fn keep(&self, location: Location) -> bool {
        let mut verdicts = lock(&self.verdicts);
        let is_there = !verdicts.removed.has(location);
        if is_there {
            verdicts.kept.insert(location);
        }
        is_there
    }

    fn is_garbage(&self, location: Location) -> bool {
        location < self.young && !lock(&self.verdicts).kept.has(location)
    }

    /// Decides to remove a block, unless somebody has kept it meanwhile.
    fn remove(&self, location: Location) -> bool {
        let mut verdicts = lock(&self.verdicts);
        !verdicts.kept.has(location) && verdicts.removed.insert(location)
    }
}

impl BlockStore {
    /// Looks up a block, and makes sure that a running collection does not remove it.
    pub(super) fn locate_and_keep(&self, key: &[u8]) -> Result<Option<Location>> {
        // In this order, because the collection may remove the block and end right after the lookup.
        let collection = lock(&self.collection).clone();
        Ok(self
            .locate(key)?
            .filter(|location| collection.is_none_or(|collection| collection.keep(*location))))
    }

    /// Removes all blocks that are neither pinned nor being added, and passes them to `report`. The caller makes sure that
    /// only one collection runs.
    pub(crate) fn collect(&self, report: &dyn Fn(Vec<Cid>), cancel: &Cancel) -> Result<()> {
        self.restore_lost(cancel)?;
        let collection = {
            // No batch of an upload is half done while this lock is held.
            let packs = self.packs()?;
            let collection = Arc::new(Collection { young: packs.end(), verdicts: Mutex::default() });
            *lock(&self.collection) = Some(collection.clone());
            collection
        };
        let swept = self.mark(cancel).and_then(|()| self.sweep(&collection, report, cancel));
        *lock(&self.collection) = None;
        swept.and_then(|()| self.compact(cancel))
    }

    fn mark(&self, cancel: &Cancel) -> Result<()> {
        // Blocks pass from an upload to a running pin, and from there to a stored pin. Looking in the same order cannot
        // miss blocks that pass on meanwhile.
        self.visit_uploaded(Cursor::all(UPLOADED), |key| {
            cancel.check()?;
            self.locate_and_keep(key).map(drop)
        })?;
        let running = lock(&self.pinning).roots();
        for cid in running {
            let pin = NodePin { cid, status: IpfsPinStatus::Recursive, is_broken: false };
            match self.walk(&pin, &Followed::new(), cancel, |_| Ok(())) {
                // A recursive pin fails at the same block, and a direct pin needs only the root.
                Ok(_) | Err(IpfsError::BadContent { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let damage_before = self.figures().damaged_blocks;
        match self.walk_pins(cancel)? {
            Pins::Whole => self.forget_lost(damage_before),
            Pins::LackLeaves => Ok(()),
            Pins::LackLinks { root, missing } => Err(IpfsError::Storage {
                cause: format!(
                    "no garbage was collected: the pin {root} has lost the block {missing}, so it is not known which other \
                     blocks it needs. Wait until the block is fetched again, or remove the pin"
                ),
            }),
        }
    }

    /// Walks all pins, and notes those that lack a block.
    pub(super) fn walk_pins(&self, cancel: &Cancel) -> Result<Pins> {
        let (mut whole, mut found, mut after) = (Followed::new(), Pins::Whole, None);
        loop {
            let page = self.pins_after(after)?;
            let Some(last) = page.last() else { return Ok(found) };
            after = Some(last.cid);
            for pin in page {
                let mut is_whole = true;
                let followed = self.walk(&pin, &whole, cancel, |visit| {
                    if let Visit::Missing { cid, may_link } = visit {
                        is_whole = false;
                        if may_link {
                            found = Pins::LackLinks { root: pin.cid.into(), missing: cid.into() };
                        } else if matches!(found, Pins::Whole) {
                            found = Pins::LackLeaves;
                        }
                    }
                    Ok(())
                })?;
                // Only whole DAGs are skipped later, so that every pin that shares a lost block is found.
                match is_whole {
                    true => followed
                        .into_iter()
                        .for_each(|(codec, marks)| whole.entry(codec).or_default().add_all(marks)),
                    false => self.note_broken(pin)?,
                }
            }
        }
    }

    fn sweep(&self, collection: &Collection, report: &dyn Fn(Vec<Cid>), cancel: &Cancel) -> Result<()> {
        for page in pages(&*self.index, Cursor::all(LOCATIONS), MAX_PAGE) {
            cancel.check()?;
            let mut garbage = Vec::new();
            for (key, row) in page? {
                let location = Location::decode(&row)?;
                garbage.extend(collection.is_garbage(location).then_some((key, location)));
            }
            if garbage.is_empty() {
                continue;
            }
            let (mut packs, mut batch, mut removed) = (self.packs()?, Batch::new(), Vec::new());
            for (key, location) in garbage {
                if self.locate(&key)? == Some(location) && collection.remove(location) {
                    packs.remove(&key, location, &mut batch);
                    removed.push(rows::cid_of(&key)?);
                }
            }
            packs.commit(&*self.index, batch, Durability::Lazy)?;
            drop(packs);
            report(removed);
        }
        Ok(())
    }
}
