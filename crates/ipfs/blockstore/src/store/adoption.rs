//! Packs do not say what is pinned. So after the index has learnt blocks from them, nothing is collected until the pinset has been
//! walked once (reference/embedded-node.md#rebuilding-the-index).

use super::{
    BlockStore, Cancel, Result, open,
    rows::{self, HAS_ADOPTED, Health, META, NodePin, PINS_UNKNOWN, READ_DAMAGE},
};
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        datastore::{Batch, Durability},
        ipfs_connector::IpfsError,
    },
};
use cluster_unixfs::cid_format::lengthen;

impl BlockStore {
    pub(crate) fn has_unknown_pins(&self) -> Result<bool> {
        Ok(self.row(META, PINS_UNKNOWN)?.is_some())
    }

    pub(super) fn check_pins_are_known(&self) -> Result<()> {
        if self.has_unknown_pins()? {
            let cause = "no garbage was collected: its index was built again from the packs, and is yet to be compared with the \
                         pinset. The peer's log says why that has failed";
            return Err(IpfsError::Storage { cause: cause.to_owned() });
        }
        Ok(())
    }

    pub(crate) fn adopt_pins(
        &self,
        mut next_page: impl FnMut() -> Result<Option<Vec<(Cid, PinDepth)>>>,
        cancel: &Cancel,
    ) -> Result<()> {
        let were_unknown = self.has_unknown_pins()?;
        let reloads_before = self.packs()?.reloads();
        let mut batch = Batch::new();
        let is_damaged = self.row(META, READ_DAMAGE)?.is_some();
        // Also if the pins count as known: an index from a backup may lack a pin whose blocks it has.
        while self.adopt_page(&mut next_page, is_damaged)? {
            cancel.check()?;
        }
        self.keep_wanted(cancel)?;
        if were_unknown {
            // Until they are counted, their blocks would be offered as free space.
            self.update_counts(cancel)?;
            self.count_pins(cancel)?;
            batch.delete(META, PINS_UNKNOWN);
            batch.delete(META, rows::OLD_GARBAGE);
        }
        batch.delete(META, READ_DAMAGE);
        batch.put(META, HAS_ADOPTED, []);
        let mut packs = self.packs()?;
        if packs.reloads() != reloads_before {
            return Err(IpfsError::Storage {
                cause: "a failed write to its index may have lost pins".to_owned(),
            });
        }
        packs.commit(batch, Durability::Flushed)?;
        drop(packs);
        if were_unknown {
            let unclaimed_bytes = self.figures().unclaimed_bytes;
            tracing::info!(target: "node", unclaimed_bytes, "the pins are known: garbage can be collected again");
        }
        open::remove_old_index(&self.config.folder)
    }

    fn adopt_page(
        &self,
        next_page: impl FnOnce() -> Result<Option<Vec<(Cid, PinDepth)>>>,
        is_damaged: bool,
    ) -> Result<bool> {
        // Read under the lock, or a root could be adopted right after its unpin, and would be kept for ever.
        let _changing = self.pinning.lock();
        let mut batch = Batch::new();
        let Some(roots) = next_page()? else { return Ok(false) };
        for (cid, depth) in roots {
            // A block that a pin lacks may be a damaged one, with intact blocks below it that must stay.
            let health = if is_damaged { Health::Broken } else { Health::Unfinished };
            let pin = NodePin { health, ..NodePin::unfinished(cid, depth) };
            // Otherwise a pin without its root would keep nothing, and every collection would have to look at it.
            if self.pin_status(&cid)? != pin.status && (is_damaged || self.has(&lengthen(&cid))?) {
                self.add_unfinished(pin, &mut batch)?;
            }
        }
        self.due.on_uncounted();
        self.commit(batch, Durability::Lazy).map(|()| true)
    }
}
