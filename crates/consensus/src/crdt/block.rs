//! A block of the DAG: a dag-pb node that links to earlier blocks and holds a delta (internals/wire-protocol.md#blocks,
//! internals/wire-protocol.md#deltas).

use super::BlockId;
use prost::{
    Message,
    encoding::{decode_varint, encode_varint},
};

/// Maximum size in bytes of a delta written by this peer. Operations that do not fit go into another delta.
pub const MAX_DELTA: usize = 1024 * 1024;

/// Maximum priority accepted in a delta. Each new delta needs a higher priority than all earlier deltas, so a forged
/// priority near `u64::MAX` would block further writes. Honest peers increment by one and never reach this limit.
pub const MAX_PRIORITY: u64 = 1 << 62;

/// Maximum accepted block size in bytes. The network messages that carry blocks have the same limit.
pub const MAX_BLOCK: usize = 4 * 1024 * 1024;

/// A pin that a block adds.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Element {
    /// Key of the pin (`/` and base32).
    #[prost(string, tag = "1")]
    pub key: String,
    /// The encoded pin.
    #[prost(bytes = "vec", tag = "3")]
    pub value: Vec<u8>,
}

/// Marks an [`Element`] as removed. The element is identified by its key and the block that added it.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Tombstone {
    /// Key of the pin (`/` and base32).
    #[prost(string, tag = "1")]
    pub key: String,
    /// ID of the block that added the element (`/` and base32 multihash).
    #[prost(string, tag = "2")]
    pub id: String,
}

/// The changes that one block carries.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Delta {
    /// Pins that the block adds.
    #[prost(message, repeated, tag = "1")]
    pub elements: Vec<Element>,
    /// Removals of elements that earlier blocks added.
    #[prost(message, repeated, tag = "2")]
    pub tombstones: Vec<Tombstone>,
    /// Priority of the elements: the height of the block in the DAG. If a key has several elements, the one with the
    /// greatest priority wins.
    #[prost(uint64, tag = "3")]
    pub priority: u64,
    /// Name of the DAG. Later versions of the Go library write it; this peer leaves it empty
    /// (internals/wire-protocol.md#fields-of-later-versions).
    #[prost(string, tag = "4")]
    pub dag_name: String,
    /// A random number for a chain of blocks by one process, each of which has the one before as an ancestor. Go peers
    /// neither write nor read it.
    #[prost(fixed64, optional, tag = "100")]
    pub run: Option<u64>,
    /// Rows of tables that were written together with these pins, encrypted. Go peers do not read them.
    #[prost(bytes = "vec", repeated, tag = "101")]
    pub sealed_rows: Vec<Vec<u8>>,
}

/// A decoded block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// The blocks that this block links to, in encoded order.
    pub links: Vec<BlockId>,
    /// The pins that the block adds and removes.
    pub delta: Delta,
}

/// An error from decoding a DAG block.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BlockError {
    /// The block is too large.
    #[error("the block has {size} bytes; at most {MAX_BLOCK} are allowed")]
    TooLarge {
        /// Size of the refused block in bytes.
        size: usize,
    },
    /// The bytes are not a dag-pb node.
    #[error("the block is not a dag-pb node: {0}")]
    Node(&'static str),
    /// A link is not a valid [`BlockId`].
    #[error("a link in the block is not a dag-pb CID with a sha2-256 hash")]
    Link,
    /// The priority is above [`MAX_PRIORITY`].
    #[error(
        "invalid block in the pinset's history: its height (CRDT priority) is {priority}, but the limit is \
         {MAX_PRIORITY}"
    )]
    Priority {
        /// Priority of the refused block.
        priority: u64,
    },
    /// The dag-pb node's `Data` field is not a valid [`Delta`].
    #[error("the block does not contain valid pinset changes (a CRDT delta)")]
    Delta(#[from] prost::DecodeError),
}

impl Block {
    /// Encodes the block canonically: first the links in ascending order, each with an empty name and size zero, then
    /// the data.
    pub fn encode(&self) -> Vec<u8> {
        let mut links = self.links.clone();
        links.sort_unstable();
        let data = self.delta.encode_to_vec();
        let mut bytes = Vec::with_capacity(links.len() * 44 + data.len() + 8);
        for link in &links {
            // PBLink: Hash (1) = CID, Name (2) = "", Tsize (3) = 0. The last two are written although they are empty.
            bytes.extend_from_slice(&[0x12, 42, 0x0a, 36]);
            bytes.extend_from_slice(&link.cid_bytes());
            bytes.extend_from_slice(&[0x12, 0x00, 0x18, 0x00]);
        }
        bytes.push(0x0a);
        encode_varint(data.len() as u64, &mut bytes);
        bytes.extend_from_slice(&data);
        bytes
    }

    /// Decodes a block. Fields may come in any order, as dag-pb readers allow.
    ///
    /// # Errors
    /// When the bytes are not a block of the DAG. Never panics, whatever the bytes.
    pub fn decode(bytes: &[u8]) -> Result<Self, BlockError> {
        if bytes.len() > MAX_BLOCK {
            return Err(BlockError::TooLarge { size: bytes.len() });
        }
        let mut rest = bytes;
        let mut links = Vec::new();
        let mut data: Option<&[u8]> = None;
        while !rest.is_empty() {
            let (field, body) = take_field(&mut rest)?;
            match field {
                1 if data.is_none() => data = Some(body),
                1 => return Err(BlockError::Node("it has two data fields")),
                2 => links.push(decode_link(body)?),
                _ => return Err(BlockError::Node("it has an unknown field")),
            }
        }
        let data = data.ok_or(BlockError::Node("it has no data field"))?;
        let delta = Delta::decode(data)?;
        if delta.priority > MAX_PRIORITY {
            return Err(BlockError::Priority { priority: delta.priority });
        }
        Ok(Self { links, delta })
    }
}

/// Reads one length-delimited field: its number and its bytes.
fn take_field<'a>(rest: &mut &'a [u8]) -> Result<(u64, &'a [u8]), BlockError> {
    let short = |_| BlockError::Node("it ends early");
    let tag = decode_varint(rest).map_err(short)?;
    if tag & 7 != 2 {
        return Err(BlockError::Node("one of its fields is not length-delimited"));
    }
    let len = usize::try_from(decode_varint(rest).map_err(short)?)
        .map_err(|_| BlockError::Node("it ends early"))?;
    let (body, after) = rest.split_at_checked(len).ok_or(BlockError::Node("it ends early"))?;
    *rest = after;
    Ok((tag >> 3, body))
}

fn decode_link(mut rest: &[u8]) -> Result<BlockId, BlockError> {
    let mut hash = None;
    while !rest.is_empty() {
        if rest.starts_with(&[0x18]) {
            // Skip Tsize, which nothing uses.
            rest = &rest[1..];
            decode_varint(&mut rest).map_err(|_| BlockError::Node("it ends early"))?;
            continue;
        }
        let (field, body) = take_field(&mut rest)?;
        if field == 1 {
            hash = Some(BlockId::from_cid_bytes(body).map_err(|_| BlockError::Link)?);
        }
    }
    hash.ok_or(BlockError::Link)
}

#[cfg(test)]
mod tests;
