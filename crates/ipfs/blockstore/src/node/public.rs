//! What the node does for its host on the public network.

use crate::{Node, PublicHost, store::Result};
use bytes::Bytes;
use cid::Cid;
use cluster_unixfs::cid_format;
use std::sync::{Arc, Weak};

/// The calls that read block the caller's thread. So they take no turn from the cluster's readers, and the caller must
/// limit them itself. They fail when the disk does.
impl Node {
    /// Makes `host` the node's face to the public, for as long as it lives. A second call does nothing.
    pub fn go_public(&self, host: Weak<dyn PublicHost>) {
        _ = self.public.set(host);
    }

    pub(crate) fn public_host(&self) -> Option<Arc<dyn PublicHost>> {
        self.public.get()?.upgrade()
    }

    /// Reads a block.
    pub fn read_here(&self, cid: &Cid) -> Result<Option<Bytes>> {
        self.store.check_answers()?;
        self.store.get(&cid_format::lengthen(cid))
    }

    /// Returns whether a block is stored.
    pub fn has_here(&self, cid: &Cid) -> Result<bool> {
        self.store.has(&cid_format::lengthen(cid))
    }

    /// Lists the next blocks whose hashes fit into a [`Cid`]; none at the end.
    pub fn blocks_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>> {
        self.store.blocks_after(last)
    }

    /// Lists the roots of the next pins; none at the end.
    pub fn roots_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>> {
        Ok(self.store.pins_after(last.copied())?.iter().map(|pin| pin.cid).collect())
    }
}
