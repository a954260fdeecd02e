//! The UnixFS protobuf message in a DAG-PB node's `Data` field, which marks the node as a file, folder or symlink.

use super::fields::{Malformed, Value, bytes_len, next_field, put_bytes, put_header, put_varint, varint_len};
use crate::{Attributes, Mtime};
use std::borrow::Cow;

/// The type of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Kind {
    /// Raw file data, used for leaves in the trickle layout.
    #[default]
    Raw = 0,
    Folder = 1,
    File = 2,
    Symlink = 4,
    /// A HAMT shard of a large folder.
    Shard = 5,
}

/// A UnixFS message.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct UnixFs<'a> {
    pub(crate) kind: Kind,
    pub(crate) data: Option<Cow<'a, [u8]>>,
    pub(crate) file_size: Option<u64>,
    /// The number of file bytes under each of the node's links.
    pub(crate) block_sizes: Vec<u64>,
    /// The multihash code of the function that hashes entry names in a HAMT shard.
    pub(crate) hash_type: Option<u64>,
    /// The number of slots in a HAMT shard.
    pub(crate) fanout: Option<u64>,
    pub(crate) attributes: Attributes,
}

impl<'a> UnixFs<'a> {
    pub(crate) fn new(kind: Kind, attributes: Attributes) -> Self {
        Self { kind, attributes, ..Self::default() }
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let data = self.data.as_deref();
        let mut out = Vec::with_capacity(64 + data.map_or(0, <[u8]>::len) + 4 * self.block_sizes.len());
        put_varint(&mut out, 1, self.kind as u64);
        if let Some(data) = data {
            put_bytes(&mut out, 2, data);
        }
        let mut put = |field, number: Option<u64>| {
            if let Some(number) = number {
                put_varint(&mut out, field, number);
            }
        };
        put(3, self.file_size);
        self.block_sizes.iter().for_each(|size| put(4, Some(*size)));
        put(5, self.hash_type);
        put(6, self.fanout);
        put(7, self.attributes.mode.map(u64::from));
        if let Some(mtime) = self.attributes.mtime {
            put_header(&mut out, 8, mtime_len(mtime));
            put_varint(&mut out, 1, mtime.seconds as u64);
            if mtime.nanos > 0 {
                out.push(2 << 3 | 5);
                out.extend(mtime.nanos.to_le_bytes());
            }
        }
        out
    }

    /// Decodes a UnixFS message, skipping unknown fields for forward compatibility.
    pub(crate) fn read(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (mut read, mut kind) = (Self::default(), None);
        while let Some((field, value)) = next_field(&mut bytes)? {
            match field {
                1 => kind = Some(value.number()?),
                2 => read.data = Some(value.bytes()?.into()),
                3 => read.file_size = Some(value.number()?),
                4 => match value {
                    Value::Bytes(mut packed) => {
                        while !packed.is_empty() {
                            let size = prost::encoding::decode_varint(&mut packed);
                            read.block_sizes.push(size.map_err(|_| Malformed("it has an invalid number"))?);
                        }
                    }
                    value => read.block_sizes.push(value.number()?),
                },
                5 => read.hash_type = Some(value.number()?),
                6 => read.fanout = Some(value.number()?),
                7 => read.attributes.mode = Some(value.number()? as u32),
                8 => read.attributes.mtime = read_mtime(value.bytes()?)?,
                _ => {}
            }
        }
        read.kind = match kind.ok_or(Malformed("it has no type"))? {
            0 => Kind::Raw,
            1 => Kind::Folder,
            2 => Kind::File,
            4 => Kind::Symlink,
            5 => Kind::Shard,
            _ => return Err(Malformed("it is neither a file, a folder nor a symlink")),
        };
        Ok(read)
    }
}

/// Returns the encoded size of the UnixFS data in an unsharded folder's node.
pub(crate) fn folder_len(attributes: Attributes) -> usize {
    let mode = attributes.mode.map_or(0, |mode| varint_len(u64::from(mode)));
    let mtime = attributes.mtime.map_or(0, |mtime| bytes_len(mtime_len(mtime)));
    bytes_len(varint_len(Kind::Folder as u64) + mode + mtime)
}

fn mtime_len(mtime: Mtime) -> usize {
    varint_len(mtime.seconds as u64) + if mtime.nanos > 0 { 5 } else { 0 }
}

/// Decodes a modification time. Returns `None` if the nanoseconds are out of range, as Kubo does.
fn read_mtime(mut bytes: &[u8]) -> Result<Option<Mtime>, Malformed> {
    let (mut seconds, mut nanos) = (None, None);
    while let Some((field, value)) = next_field(&mut bytes)? {
        match (field, value) {
            (1, value) => seconds = Some(value.number()? as i64),
            (2, Value::Fixed32(count)) => nanos = Some(count),
            (2, _) => return Err(Malformed("the nanoseconds of a modification time have the wrong type")),
            _ => {}
        }
    }
    let nanos = nanos.map_or(Some(0), |count| (1..1_000_000_000).contains(&count).then_some(count));
    Ok(seconds.zip(nanos).map(|(seconds, nanos)| Mtime { seconds, nanos }))
}
