//! A CID type large enough for inlined blocks.

use cid::CidGeneric;

/// A CID with room for an inlined block, as produced by `ipfs add --inline`. The standard [`Cid`](cid::Cid) holds only
/// 64 bytes of digest.
pub type LongCid = CidGeneric<MAX_INLINED>;

/// Maximum size in bytes of a block inlined in a CID.
pub const MAX_INLINED: usize = 128;
