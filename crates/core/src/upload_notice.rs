//! How version 0.3.0 speaks of the roots of an upload: with blocks whose content is in their CID
//! (internals/wire-protocol.md#uploads).

use crate::ports::content::{ContentBlock, LongCid};
use multihash::Multihash;

const IDENTITY: u64 = 0;
const RAW: u64 = 0x55;

/// A codec from the range for private use.
const PIECE_OF: u64 = 0x30_c101;

/// Returns the root that a block with this CID names, if it is a notice.
pub fn root_in_notice(cid: &LongCid) -> Option<LongCid> {
    (cid.codec() == PIECE_OF && cid.hash().code() == IDENTITY).then(|| cid.hash().digest().try_into().ok())?
}

/// Makes the block that says that an upload is a CAR file with this root; `None` if that is too long.
pub fn piece_of(root: &LongCid) -> Option<ContentBlock> {
    inlined(PIECE_OF, root.to_bytes())
}

/// Makes a last block that nobody pins. Version 0.3.0 stops protecting an upload once its last block is pinned, which is
/// too early if there are other roots.
pub fn never_pinned(random: u64) -> Option<ContentBlock> {
    inlined(RAW, random.to_be_bytes().to_vec())
}

fn inlined(codec: u64, data: Vec<u8>) -> Option<ContentBlock> {
    // Version 0.3.0 refuses a block whose CID holds more.
    let hash = Multihash::<64>::wrap(IDENTITY, &data).and_then(|hash| hash.resize()).ok()?;
    Some(ContentBlock { cid: LongCid::new_v1(codec, hash), data: data.into() })
}
