//! What the peer that adds content tells the receivers besides the blocks (reference/wire-protocol.md#notices-among-blocks).
//!
//! A notice travels as a block with an identity CID. Go peers and older releases take it like any such block.

use cid::{Cid, multihash::Multihash};
use cluster_core::ports::ipfs_connector::ContentBlock;
use cluster_unixfs::cid_format;

const IDENTITY: u64 = 0;

/// Codecs from the range for private use.
const PIECE_OF: u64 = 0x30_c101;
const FAILED: u64 = 0x30_c102;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UploadNotice {
    /// The blocks of this stream come from a CAR file with this root. They may be only some of the root's blocks.
    PieceOf(Cid),
    /// No pin will follow the stream that has ended with this block.
    Failed(Cid),
}

impl UploadNotice {
    /// Reads the notice in the CID of a block, if it is one.
    pub(crate) fn of(cid: &Cid) -> Option<Self> {
        let notice = match cid.codec() {
            PIECE_OF => Self::PieceOf,
            FAILED => Self::Failed,
            _ => return None,
        };
        Cid::try_from(cid_format::inlined(cid)?).ok().map(notice)
    }

    /// Returns the block to send; `None` if the CID in it is too long.
    pub(crate) fn block(self) -> Option<ContentBlock> {
        let (codec, data) = match self {
            Self::PieceOf(root) => (PIECE_OF, root.to_bytes()),
            Self::Failed(last) => (FAILED, last.to_bytes()),
        };
        let hash = Multihash::wrap(IDENTITY, &data).ok()?;
        Some(ContentBlock { cid: Cid::new_v1(codec, hash), data: data.into() })
    }
}
