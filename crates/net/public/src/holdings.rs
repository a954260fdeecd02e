//! The only thing that the public host can read: blocks of content.

use cid::Cid;
use cluster_core::ports::{BlockSource, ipfs_connector::IpfsError};
use cluster_ipns::Denylist;
use std::sync::Arc;

/// The blocks of the embedded node, known by their multihashes. Every call may block on the disk, and fails if that does.
pub trait Holdings: Send + Sync + 'static {
    /// Reads a block.
    fn read(&self, cid: &Cid) -> Result<Option<Vec<u8>>, IpfsError>;

    /// Returns whether a block is stored.
    fn has(&self, cid: &Cid) -> Result<bool, IpfsError>;

    /// Lists the next few blocks in some fixed order; none at the end.
    fn blocks_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>, IpfsError>;

    /// Lists the roots of the next few pins in the same way.
    fn roots_after(&self, last: Option<&Cid>) -> Result<Vec<Cid>, IpfsError>;
}

/// The blocks, and which of them strangers must not get.
#[derive(Clone)]
pub(crate) struct Offered {
    pub(crate) holdings: Arc<dyn Holdings>,
    pub(crate) denylist: Denylist,
}

impl BlockSource for Offered {
    fn block(&self, cid: &Cid) -> Option<Vec<u8>> {
        if self.denylist.denies_block(cid) { None } else { self.holdings.read(cid).ok()? }
    }
}
