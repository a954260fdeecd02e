//! The CID of a block.

/// The CID of a block, whose digest may have 128 bytes, as in Kubo. That of a pin's root, a [`Cid`](cid::Cid), has at most 64.
pub type LongCid = cid::CidGeneric<128>;
