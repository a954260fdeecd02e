//! CAR files: a header that lists the root CIDs, followed by a sequence of blocks.

mod header;
mod reader;

pub use header::{CarHeaderError, car_header};
pub use reader::{CarError, CarReader};

use crate::Block;
use prost::encoding::encode_varint;

/// Returns the length prefix and CID that precede a block's data in a CAR file.
pub fn before_block(block: &Block) -> Vec<u8> {
    let cid = block.cid.to_bytes();
    let mut bytes = Vec::with_capacity(cid.len() + 5);
    encode_varint((cid.len() + block.data.len()) as u64, &mut bytes);
    bytes.extend(cid);
    bytes
}
