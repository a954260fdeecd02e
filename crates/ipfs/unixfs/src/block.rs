//! The results of an import: blocks to store, and links to the roots of files and folders.

use crate::{CidFormat, ImportError, LongCid, cid_format};
use bytes::Bytes;

/// A block produced by an import, for the caller to store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// The CID that names the block.
    pub cid: LongCid,
    /// The bytes of the block.
    pub data: Bytes,
}

/// The CID and cumulative size of a file, folder or symlink, as stored in its parent folder's link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    /// The CID of the entry's root block. If inlining is enabled, a small entry is embedded in this CID (see
    /// [`cid_format::inlined`]). Any other CID can be converted to a [`Cid`] with [`cid_format::shorten`].
    pub cid: LongCid,
    /// Size of the root block and of all blocks below it; a block that is linked twice counts twice. This is the size
    /// that `ipfs add` prints.
    pub cumulative_size: u64,
}

/// Computes the CID of a block. Also returns the `Block` to store, unless it is inlined in the CID.
pub(crate) fn name_block(
    cids: CidFormat,
    codec: u64,
    data: impl Into<Bytes>,
) -> Result<(LongCid, Option<Block>), ImportError> {
    let data = data.into();
    let cid = cids.cid(codec, &data)?;
    Ok((cid, cid_format::inlined(&cid).is_none().then_some(Block { cid, data })))
}
