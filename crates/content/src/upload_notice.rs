//! What the peer that adds content tells the receivers besides the blocks (reference/wire-protocol.md#notices-among-blocks).
//!
//! A notice travels as a block with an identity CID. Go peers and older releases take it like any such block.

use cid::{Cid, multihash::Multihash};
use cluster_core::ports::ipfs_connector::ContentBlock;
use cluster_unixfs::LongCid;
use cluster_unixfs::cid_format;

const IDENTITY: u64 = 0;

/// Codecs from the range for private use.
const PIECE_OF: u64 = 0x30_c101;
const FAILED: u64 = 0x30_c102;

/// A notice among the blocks of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UploadNotice {
    /// The blocks of this stream come from a CAR file with this root. They may be only some of the root's blocks.
    PieceOf(Cid),
    /// No pin will follow the stream that has ended with this block.
    Failed(LongCid),
}

impl UploadNotice {
    /// Reads the notice in the CID of a block, if it is one.
    pub fn of(cid: &LongCid) -> Option<Self> {
        let named = cid_format::inlined(cid)?;
        match cid.codec() {
            PIECE_OF => named.try_into().ok().map(Self::PieceOf),
            FAILED => named.try_into().ok().map(Self::Failed),
            _ => None,
        }
    }

    /// Returns the block to send; `None` if the CID in it is too long.
    pub fn block(self) -> Option<ContentBlock> {
        let (codec, data) = match self {
            Self::PieceOf(root) => (PIECE_OF, root.to_bytes()),
            Self::Failed(last) => (FAILED, last.to_bytes()),
        };
        // Older releases refuse a block whose CID holds more.
        let hash = Multihash::<64>::wrap(IDENTITY, &data).and_then(|hash| hash.resize()).ok()?;
        Some(ContentBlock { cid: LongCid::new_v1(codec, hash), data: data.into() })
    }
}
