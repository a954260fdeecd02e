//! The UnixFS protobuf message in a DAG-PB node's `Data` field, which marks the node as a file, folder or symlink.

use super::Malformed;
use crate::{Attributes, Mtime};
use bytes::Bytes;
use prost::Message;

/// The type of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Kind {
    /// Raw file data, used for leaves in the trickle layout.
    #[default]
    Raw = 0,
    /// A folder in one block.
    Folder = 1,
    /// A file, or a part of one.
    File = 2,
    /// A symlink.
    Symlink = 4,
    /// A HAMT shard of a large folder.
    Shard = 5,
}

/// A UnixFS message.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct UnixFs {
    /// The type of the node.
    pub kind: Kind,
    /// Bytes of a file, a symlink's target, or the occupied slots of a shard.
    pub data: Option<Bytes>,
    /// The number of file bytes in and below the node.
    pub file_size: Option<u64>,
    /// The number of file bytes under each of the node's links.
    pub block_sizes: Vec<u64>,
    /// The multihash code of the function that hashes entry names in a HAMT shard.
    pub hash_type: Option<u64>,
    /// The number of slots in a HAMT shard.
    pub fanout: Option<u64>,
    /// Permissions and modification time.
    pub attributes: Attributes,
}

/// The protobuf form of [`UnixFs`].
#[derive(Message)]
struct Schema {
    #[prost(uint64, optional, tag = "1")]
    kind: Option<u64>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    data: Option<Bytes>,
    #[prost(uint64, optional, tag = "3")]
    file_size: Option<u64>,
    #[prost(uint64, repeated, packed = "false", tag = "4")]
    block_sizes: Vec<u64>,
    #[prost(uint64, optional, tag = "5")]
    hash_type: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    fanout: Option<u64>,
    #[prost(uint32, optional, tag = "7")]
    mode: Option<u32>,
    #[prost(message, optional, tag = "8")]
    mtime: Option<UnixTime>,
}

#[derive(Message)]
struct UnixTime {
    #[prost(int64, optional, tag = "1")]
    seconds: Option<i64>,
    #[prost(fixed32, optional, tag = "2")]
    nanos: Option<u32>,
}

impl UnixFs {
    /// Makes a message without content.
    pub fn new(kind: Kind, attributes: Attributes) -> Self {
        Self { kind, attributes, ..Self::default() }
    }

    /// Encodes the message.
    pub fn into_bytes(self) -> Vec<u8> {
        let Self { kind, data, file_size, block_sizes, hash_type, fanout, attributes } = self;
        let Attributes { mode, mtime } = attributes;
        let mtime =
            mtime.map(|at| UnixTime { seconds: Some(at.seconds), nanos: (at.nanos > 0).then_some(at.nanos) });
        let kind = Some(kind as u64);
        Schema { kind, data, file_size, block_sizes, hash_type, fanout, mode, mtime }.encode_to_vec()
    }

    /// Decodes a UnixFS message, skipping unknown fields for forward compatibility.
    pub fn read(bytes: Bytes) -> Result<Self, Malformed> {
        let Schema { kind, data, file_size, block_sizes, hash_type, fanout, mode, mtime } =
            Schema::decode(bytes).map_err(|_| Malformed("its data is not a UnixFS message"))?;
        let kind = match kind.ok_or(Malformed("it has no type"))? {
            0 => Kind::Raw,
            1 => Kind::Folder,
            2 => Kind::File,
            4 => Kind::Symlink,
            5 => Kind::Shard,
            _ => return Err(Malformed("it is neither a file, a folder nor a symlink")),
        };
        // Kubo ignores a time whose nanoseconds are out of range.
        let mtime = mtime
            .filter(|at| at.nanos.is_none_or(|nanos| (1..1_000_000_000).contains(&nanos)))
            .and_then(|at| Some(Mtime { seconds: at.seconds?, nanos: at.nanos.unwrap_or(0) }));
        let attributes = Attributes { mode, mtime };
        Ok(Self { kind, data, file_size, block_sizes, hash_type, fanout, attributes })
    }
}
