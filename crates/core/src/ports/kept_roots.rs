//! The interface to the roots of file systems, which the embedded node protects (ADR 0027).

use super::{BoxFuture, content::ContentBlock, datastore::Durability, ipfs_error::IpfsError};
use crate::Cid;

/// A root whose blocks the node does not collect. Unlike a pin, it is replaced without a walk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptRoot {
    /// The root.
    pub cid: Cid,
    /// Whatever the caller stores with it.
    pub note: Vec<u8>,
}

/// The roots that the embedded node keeps, each under a name.
pub trait KeptRoots: Send + Sync {
    /// Reads them all.
    fn all(&self) -> BoxFuture<'_, Result<Vec<(String, KeptRoot)>, IpfsError>>;

    /// Begins to store the blocks of a new root.
    fn stage(&self) -> Box<dyn StagedRoot>;
}

/// Blocks that are protected until this is dropped.
pub trait StagedRoot: Send + Sync {
    /// Verifies and stores blocks.
    fn put(&self, blocks: Vec<ContentBlock>) -> BoxFuture<'_, Result<(), IpfsError>>;

    /// Replaces or removes a root. Each of its blocks must have been put, or belong to the root before. Not cancel safe.
    fn set(
        &self,
        name: String,
        root: Option<KeptRoot>,
        durability: Durability,
    ) -> BoxFuture<'_, Result<(), IpfsError>>;
}
