//! Blocks that could not be read. They count as missing, but the node remembers where they were: the fault may pass, and
//! this may be the only copy (reference/embedded-node.md#damaged-blocks).

use super::{
    BlockStore, Cancel, Result,
    disk::Io,
    ledger::{Source, Use},
    pack_file,
    packs::Packs,
    pages,
    rows::{self, LOST, Location, META, RECOUNT},
};
use cluster_core::ports::datastore::{Batch, Cursor, Durability, MAX_PAGE};
use std::collections::BTreeSet;

impl BlockStore {
    pub(super) fn lose(&self, packs: &mut Packs, key: &[u8], location: Location) -> Result<()> {
        let folder = &self.disk_of(location.pack)?.unwrap_or(&self.disks.home).packs;
        tracing::error!(
            target: "node", cid = %rows::cid_of(key)?, file = %pack_file::path(folder, location.pack).display(),
            "a stored block is damaged; if a pin needs it, it is fetched again. Check the disk"
        );
        let mut batch = Batch::new();
        batch.put(META, RECOUNT, []);
        batch.put(LOST, key, location.encode());
        packs.remove(key, location, &mut batch)?;
        packs.commit(batch, Durability::Lazy)?;
        self.space.count_damage();
        Ok(())
    }

    /// Returns where a lost block was.
    pub(super) fn lost(&self, key: &[u8]) -> Result<Option<Location>> {
        self.row(LOST, key)?.map(|row| Location::decode(&row)).transpose()
    }

    /// Returns where a missing block was, if it is lost or on a disk that is out of service.
    pub(super) fn last_location(&self, key: &[u8]) -> Result<Option<Location>> {
        Ok(self.lost(key)?.or(super::indexed_location(&*self.index, key)?))
    }

    /// Stores the lost blocks that can be read again, and forgets those that are back.
    pub(super) fn restore_lost(&self, cancel: &Cancel) -> Result<()> {
        // The origin of a block is lost with it, and it may be the root of unclaimed content.
        let source = match self.figures().unclaimed_bytes {
            0 => Source::Stored,
            _ => Source::Found { may_link: true },
        };
        self.visit_lost(|key, location| {
            cancel.check()?;
            // A file that still fails holds up nothing else.
            let block = self
                .disk_of(location.pack)?
                .and_then(|disk| pack_file::read(disk, Io::Lookup, key, location).ok()?);
            let mut packs = self.packs()?;
            let mut batch = Batch::new();
            match (self.locate(key)?, block) {
                (Some(_), _) => {}
                (None, Some(block)) => packs.append(
                    (key, pack_file::head(key, &block), &block),
                    (Use::Held, source),
                    &mut None,
                    &mut batch,
                )?,
                (None, None) => return Ok(()),
            }
            batch.delete(LOST, key);
            self.due.on_uncounted();
            packs.commit(batch, Durability::Lazy)
        })
    }

    /// Forgets the lost blocks, once no pin needs them. Stops if more are lost, for which that is not known.
    pub(super) fn forget_lost(&self) -> Result<()> {
        for page in pages(&*self.index, Cursor::all(LOST), MAX_PAGE) {
            let mut packs = self.packs()?;
            let mut batch = Batch::new();
            if !self.needs_recount()? {
                page?.into_iter().for_each(|(key, _)| batch.delete(LOST, key));
                packs.commit(batch, Durability::Lazy)?;
            }
        }
        Ok(())
    }

    pub(super) fn packs_with_lost_blocks(&self) -> Result<BTreeSet<u64>> {
        let mut packs = BTreeSet::new();
        self.visit_lost(|_, location| {
            packs.insert(location.pack);
            Ok(())
        })?;
        Ok(packs)
    }

    fn visit_lost(&self, mut visit: impl FnMut(&[u8], Location) -> Result<()>) -> Result<()> {
        pages(&*self.index, Cursor::all(LOST), MAX_PAGE)
            .try_for_each(|page| page?.iter().try_for_each(|(key, row)| visit(key, Location::decode(row)?)))
    }
}
