//! Visits the blocks of a pin.

use super::{
    BlockStore, Cancel, Result,
    marks::Marks,
    rows::{self, Location, NodePin},
};
use cluster_core::ports::ipfs_connector::{IpfsError, IpfsPinStatus};
use cluster_unixfs::{
    LongCid, Walk,
    cid_format::{self, DAG_PB},
};
use std::collections::HashMap;

/// What a walk has found.
pub(super) enum Visit<'a> {
    /// A block that the walk has not seen before.
    Stored(&'a LongCid, Location),
    /// The block is not stored. If it `may_link`, the walk cannot know which other blocks belong to the pin.
    Missing { cid: LongCid, may_link: bool },
    /// The block is not valid in its codec.
    Invalid(IpfsError),
}

impl BlockStore {
    /// Calls `visit` for each block of `pin`, and returns those that are stored. A running collection keeps them.
    ///
    /// # Errors
    /// When `visit` or the disk fails.
    pub(super) fn walk(
        &self,
        pin: &NodePin,
        cancel: &Cancel,
        visit: impl FnMut(Visit<'_>) -> Result<()>,
    ) -> Result<Marks> {
        self.walk_from(cid_format::lengthen(&pin.cid), pin.status == IpfsPinStatus::Recursive, cancel, visit)
    }

    /// Like [`BlockStore::walk`], for a root that need not be pinned.
    pub(super) fn walk_from(
        &self,
        root: LongCid,
        is_recursive: bool,
        cancel: &Cancel,
        mut visit: impl FnMut(Visit<'_>) -> Result<()>,
    ) -> Result<Marks> {
        // Marks take less memory than the CIDs that the walk would keep. The same bytes have other links in another codec.
        let mut followed: HashMap<u64, Marks> = HashMap::new();
        let mut walk = Walk::new(root, is_recursive).repeating();
        let mut stored = Marks::default();
        while let Some(cid) = walk.next() {
            cancel.check()?;
            let may_link = walk.needs_bytes_of(&cid);
            let found = if let Some(inlined) = cid_format::inlined(&cid) {
                walk.follow(&cid, inlined)
            } else {
                let key = rows::key_of(&cid);
                self.index_if_logged(&key)?;
                let Some(location) = self.locate_and_keep(&key)? else {
                    let was_leaf =
                        cid.codec() == DAG_PB && self.last_location(&key)?.is_some_and(|lost| lost.is_leaf);
                    visit(Visit::Missing { cid, may_link: may_link && !was_leaf })?;
                    continue;
                };
                if stored.insert(location.place()) {
                    visit(Visit::Stored(&cid, location))?;
                }
                let is_leaf = !may_link || (cid.codec() == DAG_PB && location.is_leaf);
                if is_leaf || !followed.entry(cid.codec()).or_default().insert(location.place()) {
                    continue;
                }
                let Some(block) = self.read(&key, location)? else {
                    visit(Visit::Missing { cid, may_link })?;
                    continue;
                };
                walk.follow(&cid, &block)
            };
            if let Err(error) = found {
                visit(Visit::Invalid(bad_content(error)))?;
            }
        }
        Ok(stored)
    }
}

pub(super) fn bad_content(error: impl std::error::Error) -> IpfsError {
    IpfsError::BadContent { cause: error.to_string() }
}
