//! Visits the blocks of a pin.

use super::{
    BlockStore, Cancel, Result,
    marks::Marks,
    rows::{self, Location, NodePin},
};
use cid::Cid;
use cluster_core::ports::ipfs_connector::{IpfsError, IpfsPinStatus};
use cluster_unixfs::{
    cid_format::{self, DAG_PB},
    links::{links, may_link},
};
use std::collections::HashMap;

/// The blocks whose links were followed, by codec: the same bytes have other links in another codec.
pub(super) type Followed = HashMap<u64, Marks>;

/// What a walk has found.
pub(super) enum Visit {
    Stored(Location),
    /// The block is not stored. If it `may_link`, the walk cannot know which other blocks belong to the pin.
    Missing {
        cid: Cid,
        may_link: bool,
    },
}

impl BlockStore {
    /// Calls `visit` for each block of `pin`, except below the blocks in `skipped`. A running collection keeps all blocks
    /// that were visited. Returns the blocks whose links were followed.
    ///
    /// # Errors
    /// When `visit` or the disk fails, or the links of a block cannot be read.
    pub(super) fn walk(
        &self,
        pin: &NodePin,
        skipped: &Followed,
        cancel: &Cancel,
        mut visit: impl FnMut(Visit) -> Result<()>,
    ) -> Result<Followed> {
        let (mut open, mut followed) = (vec![pin.cid], Followed::new());
        while let Some(cid) = open.pop() {
            cancel.check()?;
            let may_link = pin.status == IpfsPinStatus::Recursive && may_link(&cid);
            if let Some(inlined) = cid_format::inlined(&cid) {
                open.extend(if may_link { links(&cid, inlined).map_err(bad_content)? } else { Vec::new() });
                continue;
            }
            let key = rows::key_of(&cid);
            let Some(location) = self.locate_and_keep(&key)? else {
                let was_leaf = cid.codec() == DAG_PB && self.lost(&key)?.is_some_and(|lost| lost.is_leaf);
                visit(Visit::Missing { cid, may_link: may_link && !was_leaf })?;
                continue;
            };
            if may_link && !(cid.codec() == DAG_PB && location.is_leaf) {
                let is_skipped = skipped.get(&cid.codec()).is_some_and(|marks| marks.has(location));
                if is_skipped || !followed.entry(cid.codec()).or_default().insert(location) {
                    continue;
                }
                let Some(block) = self.read(&key, location)? else {
                    visit(Visit::Missing { cid, may_link })?;
                    continue;
                };
                open.extend(links(&cid, &block).map_err(bad_content)?.into_iter().rev());
            }
            visit(Visit::Stored(location))?;
        }
        Ok(followed)
    }
}

pub(super) fn bad_content(error: impl std::error::Error) -> IpfsError {
    IpfsError::BadContent { cause: error.to_string() }
}
