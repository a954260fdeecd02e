//! The node's own pins. A pin is written only when all its blocks are stored.

use super::{
    BlockStore, Cancel, Result, index_failed, lock,
    marks::Marks,
    rows::{NodePin, PINS},
    walk::{Followed, Visit},
};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        datastore::{Batch, Cursor, Durability},
        ipfs_connector::{IpfsError, IpfsPinStatus, PinProgress},
    },
};
use std::collections::VecDeque;

/// A pin reports its progress each time that it has found this many blocks.
const REPORT_EVERY: u64 = 4096;

/// Number of pins that are read at a time.
const PAGE: usize = 1024;

/// How many unfinished pins are remembered. Far fewer fetch blocks at any time.
const UNFINISHED: usize = 1024;

/// The roots of the pins that are being made. A collection keeps their blocks.
#[derive(Default)]
pub(super) struct Pinning {
    walking: Vec<Cid>,
    /// These lacked a block, which the caller now fetches. The latest is last.
    unfinished: VecDeque<Cid>,
}

impl Pinning {
    pub(super) fn roots(&self) -> Vec<Cid> {
        self.walking.iter().chain(&self.unfinished).copied().collect()
    }

    fn on_unfinished(&mut self, root: Cid) {
        self.on_finished(&root);
        if self.unfinished.len() == UNFINISHED {
            self.unfinished.pop_front();
        }
        self.unfinished.push_back(root);
    }

    fn on_finished(&mut self, root: &Cid) {
        self.unfinished.retain(|other| other != root);
    }
}

/// Lists a root as walking until it is dropped.
struct Walking<'a>(&'a BlockStore, Cid);

impl Drop for Walking<'_> {
    fn drop(&mut self) {
        let roots = &mut lock(&self.0.pinning).walking;
        if let Some(place) = roots.iter().position(|root| *root == self.1) {
            roots.swap_remove(place);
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
    ) -> Result<()> {
        let status = if depth == PinDepth::DIRECT { IpfsPinStatus::Direct } else { IpfsPinStatus::Recursive };
        let (pin, uploads) = (NodePin { cid, status, is_broken: false }, self.uploads_of(&cid)?);
        if uploads.is_empty() && self.stored_pin(&cid)? == Some(pin) {
            return Ok(());
        }
        lock(&self.pinning).walking.push(cid);
        let _walking = Walking(self, cid);
        let reloads_before = self.packs()?.reloads();
        let damage_before = self.figures().damaged_blocks;
        let (mut pinned, mut progress) =
            (Marks::default(), PinProgress { bytes: Some(0), ..PinProgress::default() });
        self.walk(&pin, &Followed::new(), cancel, |visit| match visit {
            Visit::Missing { cid: missing, .. } => {
                let mut pinning = lock(&self.pinning);
                cancel.check()?;
                pinning.on_unfinished(cid);
                Err(IpfsError::MissingBlock(missing.into()))
            }
            Visit::Stored(location) => {
                if pinned.insert(location) {
                    progress.blocks += 1;
                    progress.bytes = progress.bytes.map(|bytes| bytes + location.length);
                    if progress.blocks.is_multiple_of(REPORT_EVERY) {
                        report(progress);
                    }
                }
                Ok(())
            }
        })?;
        report(progress);
        let mut batch = Batch::new();
        batch.put(PINS, cid.to_bytes(), pin.encode());
        for upload in uploads {
            self.add_release_if_pinned(upload, &pinned, &mut batch)?;
        }
        // Under the lock, so that a cancelled pin cannot overtake the unpin that follows it.
        let mut pinning = lock(&self.pinning);
        cancel.check()?;
        let mut packs = self.packs()?;
        if packs.reloads() != reloads_before {
            let cause = "a failed write to its index may have lost blocks of the pin".to_owned();
            return Err(IpfsError::Storage { cause });
        }
        packs.commit(&*self.index, batch, Durability::Flushed)?;
        pinning.on_finished(&cid);
        if self.figures().damaged_blocks != damage_before {
            // The lost block may be one that the walk had passed, and the search for broken pins may have missed this pin.
            self.due.on_damage();
        }
        Ok(())
    }

    pub(crate) fn unpin(&self, cid: &Cid) -> Result<()> {
        if self.config.unpin_disable {
            return Err(IpfsError::UnpinDisabled);
        }
        let mut pinning = lock(&self.pinning);
        pinning.on_finished(cid);
        if self.stored_pin(cid)?.is_some() {
            let mut batch = Batch::new();
            batch.delete(PINS, cid.to_bytes());
            self.commit(batch, Durability::Flushed)?;
        }
        self.due.on_garbage();
        Ok(())
    }

    /// Notes that `pin` lacks a block, unless it has changed since it was read.
    pub(super) fn note_broken(&self, pin: NodePin) -> Result<()> {
        let _changing = lock(&self.pinning);
        if !pin.is_broken && self.stored_pin(&pin.cid)? == Some(pin) {
            let mut batch = Batch::new();
            batch.put(PINS, pin.cid.to_bytes(), NodePin { is_broken: true, ..pin }.encode());
            self.commit(batch, Durability::Lazy)?;
            self.due.on_broken(pin.cid);
        }
        Ok(())
    }

    pub(crate) fn pin_status(&self, cid: &Cid) -> Result<IpfsPinStatus> {
        Ok(self
            .stored_pin(cid)?
            .filter(|pin| !pin.is_broken)
            .map_or(IpfsPinStatus::Unpinned, |pin| pin.status))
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
