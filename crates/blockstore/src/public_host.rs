//! What ties the node to the public IPFS network, without the node using a network.

use crate::{Node, store::Result};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{PeerId, ports::ipfs_connector::IpfsId};
use cluster_unixfs::cid_format;
use std::sync::{Arc, Weak};

/// The host through which strangers reach the node.
pub trait PublicHost: Send + Sync + 'static {
    /// Returns the ID and the addresses that the node reports as its own.
    fn id(&self) -> IpfsId;

    /// Returns the strangers that are connected.
    fn peers(&self) -> Vec<PeerId>;

    /// These blocks can be read now. May block.
    fn on_stored(&self, cids: &[Cid]);

    /// A pin is complete. May block.
    fn on_pinned(&self, root: &Cid);
}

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
