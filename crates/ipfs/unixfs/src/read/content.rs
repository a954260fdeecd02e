//! Determines whether a root block represents a file, a folder or a symlink.

use super::ReadError;
use crate::{
    Attributes, LongCid,
    cid_format::{DAG_PB, RAW},
    node::{DagNode, Kind, UnixFs},
};
use bytes::Bytes;

/// The type and attributes of a UnixFS entry, as read from its root block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspected {
    /// The type of the entry.
    pub content: Content,
    /// Permissions and modification time, if they were stored.
    pub attributes: Attributes,
}

/// The type of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// A file with this many bytes.
    File(u64),
    /// A folder, sharded or not.
    Folder,
    /// A symlink with this target.
    Symlink(Vec<u8>),
}

/// Reads the type and attributes of a UnixFS entry from its root block.
///
/// # Errors
/// If the block is not the root of a file, folder or symlink.
pub fn inspect(cid: &LongCid, block: &[u8]) -> Result<Inspected, ReadError> {
    if cid.codec() == RAW {
        let content = Content::File(block.len() as u64);
        return Ok(Inspected { content, attributes: Attributes::default() });
    }
    let (_, message) = parse(cid, &Bytes::copy_from_slice(block))?;
    let data = message.data.as_deref().unwrap_or_default();
    let content = match message.kind {
        Kind::File | Kind::Raw => Content::File(message.file_size.unwrap_or(data.len() as u64)),
        Kind::Folder | Kind::Shard => Content::Folder,
        Kind::Symlink => Content::Symlink(data.to_vec()),
    };
    let mode = message.attributes.mode.map(|mode| mode & 0o7777);
    Ok(Inspected { content, attributes: Attributes { mode, ..message.attributes } })
}

/// Decodes a node and the UnixFS message inside it.
pub(super) fn parse<'a>(cid: &LongCid, block: &'a Bytes) -> Result<(DagNode<'a>, UnixFs), ReadError> {
    if cid.codec() != DAG_PB {
        return Err(ReadError::Format((*cid).into()));
    }
    let read = || {
        let node = DagNode::read(block)?;
        let message = UnixFs::read(block.slice_ref(node.data))?;
        Ok((node, message))
    };
    read().map_err(|cause| ReadError::Malformed { cid: (*cid).into(), cause })
}
