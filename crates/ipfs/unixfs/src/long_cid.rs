//! A CID type large enough for every block.

use cid::CidGeneric;

/// The CID of a block. It has room for an inlined block, as produced by `ipfs add --inline`, and for the longest digest
/// that Kubo takes. The standard [`Cid`](cid::Cid) holds only 64 bytes.
pub type LongCid = CidGeneric<MAX_INLINED>;

/// Maximum size in bytes of a block inlined in a CID.
pub const MAX_INLINED: usize = 128;
