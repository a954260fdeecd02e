//! The protobuf messages of bitswap (internals/wire-protocol.md#bitswap).

use bytes::{Buf, Bytes};
use prost::{
    DecodeError, Message,
    encoding::{DecodeContext, decode_key, skip_field},
};
use std::iter;

#[derive(Message)]
pub(super) struct Envelope {
    /// An encoded [`Wantlist`], so that [`fields`] can split it. Go always sends one.
    #[prost(bytes = "vec", required, tag = "1")]
    pub(super) wantlist: Vec<u8>,
    /// Blocks in the two oldest versions of the protocol.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(super) bare_blocks: Vec<Bytes>,
    #[prost(message, repeated, tag = "3")]
    pub(super) blocks: Vec<Block>,
    #[prost(message, repeated, tag = "4")]
    pub(super) presences: Vec<Presence>,
    /// Our own field. Its number is far from those of bitswap.
    #[prost(bytes = "vec", tag = "9096")]
    pub(super) announcement: Vec<u8>,
}

#[derive(Message)]
pub(super) struct Wantlist {
    #[prost(message, repeated, tag = "1")]
    pub(super) entries: Vec<Entry>,
    #[prost(bool, tag = "2")]
    pub(super) full: bool,
}

#[derive(Message)]
pub(super) struct Entry {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) cid: Vec<u8>,
    #[prost(int32, tag = "2")]
    pub(super) priority: i32,
    #[prost(bool, tag = "3")]
    pub(super) cancel: bool,
    /// 0 asks for the block, 1 only whether the peer has it.
    #[prost(uint64, tag = "4")]
    pub(super) want_type: u64,
    #[prost(bool, tag = "5")]
    pub(super) dont_have: bool,
}

#[derive(Message)]
pub(super) struct Block {
    /// The CID without its digest.
    #[prost(bytes = "vec", tag = "1")]
    pub(super) prefix: Vec<u8>,
    /// Not a `Vec`, which prost would copy, and twice.
    #[prost(bytes = "bytes", required, tag = "2")]
    pub(super) data: Bytes,
}

#[derive(Message)]
pub(super) struct Presence {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) cid: Vec<u8>,
    #[prost(bool, tag = "2")]
    pub(super) is_missing: bool,
}

/// Decodes each field of `input` as a message of its own. Decoded in one piece, 4 MiB of empty entries would take
/// about 100 MB. The caller must stop at the first error.
pub fn fields<M: Message + Default>(
    mut input: impl Buf + Clone,
) -> impl Iterator<Item = Result<M, DecodeError>> {
    iter::from_fn(move || {
        input.has_remaining().then(|| {
            let start = input.clone();
            let before = input.remaining();
            let (field, wire_type) = decode_key(&mut input)?;
            skip_field(wire_type, field, &mut input, DecodeContext::default())?;
            M::decode(start.take(before - input.remaining()))
        })
    })
}
