//! Finds out what removing a pin would free (reference/copies.md#rebalance).

use super::{BlockStore, Cancel, Result, ledger::Use, marks::Marks, rows, walk::bad_content};
use cid::Cid;
use cluster_core::ports::ipfs_connector::IpfsPinStatus;
use cluster_unixfs::{
    Walk,
    cid_format::{self, DAG_PB},
};

impl BlockStore {
    /// Returns the bytes of the blocks that only the pin `cid` needs; `None` unless that is counted.
    pub(crate) fn unshared_bytes(&self, cid: &Cid, cancel: &Cancel) -> Result<Option<u64>> {
        let Some(pin) = self.stored_pin(cid)?.filter(|pin| pin.is_counted) else { return Ok(None) };
        let is_recursive = pin.status == IpfsPinStatus::Recursive;
        let mut walk = Walk::new(cid_format::lengthen(cid), is_recursive).repeating();
        let mut seen = Marks::default();
        let mut bytes = 0;
        while let Some(cid) = walk.next() {
            cancel.check()?;
            if walk.follow_inlined(&cid).map_err(bad_content)? {
                continue;
            }
            let key = rows::key_of(&cid);
            let Some(location) = self.locate(&key)? else { return Ok(None) };
            // Another pin that needs this block needs those below it too. So a snapshot costs only as much as its changes.
            if !seen.insert(location.place()) || self.packs()?.use_of(location.place())? != Some(Use::Pins(1))
            {
                continue;
            }
            bytes += location.length;
            if walk.needs_bytes_of(&cid) && !(cid.codec() == DAG_PB && location.is_leaf) {
                let Some(block) = self.read(&key, location)? else { return Ok(None) };
                walk.follow(&cid, &block).map_err(bad_content)?;
            }
        }
        Ok(Some(bytes))
    }
}
