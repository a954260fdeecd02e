//! The node's own pins. A pin counts as pinned only when all its blocks are stored, but keeps what there is from its
//! first attempt until it is removed.

use super::{
    BlockStore, Cancel, Result, index_failed,
    rows::{Health, NodePin, PINS, UNCOUNTED, UNPINS},
    walk::Visit,
};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        datastore::{Batch, Cursor, Durability},
        ipfs_connector::{IpfsError, IpfsPinStatus, PinProgress},
    },
};
use cluster_unixfs::cid_format::lengthen;
use std::sync::atomic::Ordering::SeqCst;

/// A pin reports its progress each time that it has found this many blocks.
const REPORT_EVERY: u64 = 4096;

/// Number of pins that are read at a time.
pub(super) const PAGE: usize = 1024;

/// What goes on with the pins at the moment.
#[derive(Default)]
pub(super) struct Pinning {
    /// The pins that are being made. A collection keeps their blocks.
    pub(super) walking: Vec<NodePin>,
    /// While the counts are set back to zero, no pin may add to them.
    pub(super) is_resetting: bool,
}

/// Lists a pin as walking until it is dropped.
struct Walking<'a>(&'a BlockStore, NodePin);

impl Drop for Walking<'_> {
    fn drop(&mut self) {
        let pins = &mut self.0.pinning.lock().walking;
        if let Some(place) = pins.iter().position(|pin| *pin == self.1) {
            pins.swap_remove(place);
        }
    }
}

impl BlockStore {
    /// Pins stored content, and releases the uploads that brought it.
    pub(crate) fn pin(
        &self,
        cid: Cid,
        depth: PinDepth,
        report: &dyn Fn(PinProgress),
        cancel: &Cancel,
        durability: Durability,
    ) -> Result<()> {
        let wanted = NodePin::unfinished(cid, depth);
        let uploads = self.uploads_of(&lengthen(&cid))?;
        if uploads.is_empty() && self.pin_status(&cid)? == wanted.status {
            return Ok(());
        }
        self.pinning.lock().walking.push(wanted);
        let _walking = Walking(self, wanted);
        let reloads_before = self.packs()?.reloads();
        let mut progress = PinProgress { bytes: Some(0), ..PinProgress::default() };
        let walked = self.walk(&wanted, cancel, |visit| match visit {
            // A new pin need not wait: it may only share the block.
            Visit::Missing { cid: missing, .. }
                if self.is_late(&missing)?
                    && self.stored_pin(&cid)?.is_some_and(|old| old.health != Health::Unfinished) =>
            {
                Err(IpfsError::DiskLate)
            }
            Visit::Missing { cid: missing, .. } => Err(IpfsError::MissingBlock(missing.into())),
            Visit::Invalid(error) => Err(error),
            Visit::Stored(_, location) => {
                progress.blocks += 1;
                progress.bytes = progress.bytes.map(|bytes| bytes + location.length);
                if progress.blocks.is_multiple_of(REPORT_EVERY) {
                    report(progress.clone());
                }
                Ok(())
            }
        });
        let mut batch = Batch::new();
        if let Ok(blocks) = &walked {
            report(PinProgress { total: progress.bytes, ..progress });
            for upload in uploads {
                self.add_release_if_pinned(upload, blocks, &mut batch)?;
            }
        }
        // Under the lock, so that a cancelled pin cannot overtake the unpin that follows it.
        let pinning = self.pinning.lock();
        cancel.check()?;
        let blocks = match walked {
            Ok(blocks) => blocks,
            Err(error) => {
                self.add_unfinished(wanted, &mut batch)?;
                return self.commit(batch, Durability::Lazy).and(Err(error));
            }
        };
        let mut packs = self.packs()?;
        if packs.reloads() != reloads_before {
            let cause = "a failed write to its index may have lost blocks of the pin".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        let old = self.stored_pin(&cid)?;
        let replaced = old.filter(|old| old.status != wanted.status);
        replaced.into_iter().for_each(|old| self.add_unpin(old, &mut batch));
        let is_counted = old.is_some_and(|old| old.is_counted && replaced.is_none())
            || (!pinning.is_resetting && packs.count(&blocks)?);
        if !is_counted {
            packs.hold(blocks.iter())?;
        }
        add_pin(NodePin { health: Health::Whole, is_counted, ..wanted }, old, &mut batch);
        packs.commit(batch, durability)?;
        if replaced.is_some() {
            self.due.on_unpin();
        }
        if !is_counted || old.is_some_and(|old| old.health == Health::Broken) {
            self.due.on_uncounted();
        }
        Ok(())
    }

    /// Adds to `batch` that `pin` keeps its blocks, unless a stored pin does that. The caller holds the lock of the pins.
    pub(super) fn add_unfinished(&self, pin: NodePin, batch: &mut Batch) -> Result<()> {
        let old = self.stored_pin(&pin.cid)?;
        if old.is_none_or(|old| old.status != pin.status && old.status == IpfsPinStatus::Direct) {
            old.into_iter().for_each(|old| self.add_unpin(old, batch));
            add_pin(pin, old, batch);
        }
        Ok(())
    }

    /// The caller must sync the index.
    pub(super) fn unpin(&self, cid: &Cid, cancel: &Cancel) -> Result<()> {
        if self.config.unpin_disable {
            return Err(IpfsError::UnpinDisabled);
        }
        let _changing = self.pinning.lock();
        cancel.check()?;
        let Some(pin) = self.stored_pin(cid)? else { return Ok(()) };
        let mut batch = Batch::new();
        batch.delete(PINS, cid.to_bytes());
        if !pin.is_counted {
            batch.delete(UNCOUNTED, cid.to_bytes());
        }
        self.add_unpin(pin, &mut batch);
        self.commit(batch, Durability::Lazy)?;
        self.due.on_unpin();
        if pin.health == Health::Broken {
            self.due.on_uncounted();
        }
        Ok(())
    }

    /// Leaves the walk that takes `pin` out of the counts to the upkeep.
    fn add_unpin(&self, pin: NodePin, batch: &mut Batch) {
        batch.put(UNPINS, [&self.due.stamp().to_be_bytes(), &pin.cid.to_bytes()[..]].concat(), pin.encode());
    }

    /// Lets a broken pin hold up collections no longer. It still keeps the blocks that can be reached from its root.
    /// The caller makes sure that no other upkeep runs.
    pub(crate) fn abandon(&self, cid: &Cid) -> Result<()> {
        let is_broken = self.stored_pin(cid)?.is_some_and(|pin| pin.health == Health::Broken);
        if is_broken && self.due.is_blocked.load(SeqCst) {
            // Nobody has removed the pin, and any unpinned block may be below a link that it has lost.
            self.doubt_garbage(|pack| pack.live_blocks > pack.pinned_blocks)?;
        }
        let _changing = self.pinning.lock();
        if let Some(pin) = self.stored_pin(cid)?.filter(|pin| pin.health == Health::Broken) {
            let mut batch = Batch::new();
            add_pin(NodePin { health: Health::Unfinished, ..pin }, Some(pin), &mut batch);
            self.commit(batch, Durability::Lazy)?;
            self.due.on_uncounted();
        }
        Ok(())
    }

    pub(crate) fn pin_status(&self, cid: &Cid) -> Result<IpfsPinStatus> {
        Ok(self.stored_pin(cid)?.map_or(IpfsPinStatus::Unpinned, NodePin::reported_status))
    }

    /// Reads the next pins; none at the end.
    pub(crate) fn pins_after(&self, after: Option<Cid>) -> Result<Vec<NodePin>> {
        let mut cursor =
            after.into_iter().fold(Cursor::all(PINS), |cursor, cid| cursor.after(cid.to_bytes()));
        let page = cursor.next_page(&*self.index, PAGE).map_err(index_failed)?;
        page.iter().map(|(key, row)| NodePin::decode(key, row)).collect()
    }

    pub(super) fn stored_pin(&self, cid: &Cid) -> Result<Option<NodePin>> {
        let key = cid.to_bytes();
        self.row(PINS, &key)?.map(|row| NodePin::decode(&key, &row)).transpose()
    }
}

/// Adds the rows of `pin`, which takes the place of `old`, to `batch`.
pub(super) fn add_pin(pin: NodePin, old: Option<NodePin>, batch: &mut Batch) {
    let key = pin.cid.to_bytes();
    batch.put(PINS, &key[..], pin.encode());
    if !pin.is_counted {
        batch.put(UNCOUNTED, key, []);
    } else if old.is_some_and(|old| !old.is_counted) {
        batch.delete(UNCOUNTED, key);
    }
}
