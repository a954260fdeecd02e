//! A block of a file or folder, decoded so that it can be changed.

use crate::{FilesError::Refused, Format, Result};
use bytes::Bytes;
use cluster_unixfs::{
    Attributes, Link, LongCid,
    cid_format::{DAG_PB, RAW},
    node::{DagNode, DagWriter, Kind, UnixFs},
    read::ReadError,
};

/// A UnixFS node, or a raw block.
#[derive(Debug, Clone)]
pub struct Node {
    pub(crate) format: Format,
    pub(crate) is_raw: bool,
    pub(crate) entries: Vec<Entry>,
    pub(crate) message: UnixFs,
}

/// A link as it is stored. A folder has thousands, so their CIDs stay encoded.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) name: Bytes,
    cid: Bytes,
    pub(crate) size: u64,
}

impl Entry {
    pub(crate) fn new(name: &[u8], link: &Link) -> Self {
        Self {
            name: Bytes::copy_from_slice(name),
            cid: link.cid.to_bytes().into(),
            size: link.cumulative_size,
        }
    }

    pub(crate) fn renamed(&self, name: impl Into<Bytes>) -> Self {
        Self { name: name.into(), cid: self.cid.clone(), size: self.size }
    }

    pub(crate) fn cid(&self) -> LongCid {
        // The decoder has checked it.
        LongCid::try_from(&self.cid[..]).unwrap_or_default()
    }

    pub(crate) fn link(&self) -> Link {
        Link { cid: self.cid(), cumulative_size: self.size }
    }

    /// Returns what the entry counts towards the size at which its folder is sharded.
    pub(crate) fn weight(&self) -> usize {
        self.name.len() + self.cid.len()
    }
}

impl Node {
    pub(crate) fn empty(kind: Kind, format: Format) -> Self {
        let file_size = matches!(kind, Kind::File | Kind::Raw).then_some(0);
        Self {
            format,
            is_raw: false,
            entries: Vec::new(),
            message: UnixFs { kind, file_size, ..UnixFs::default() },
        }
    }

    pub(crate) fn leaf(data: Bytes, format: Format, is_raw: bool) -> Self {
        let message = UnixFs { file_size: Some(data.len() as u64), data: Some(data), ..UnixFs::default() };
        Self { format, is_raw, entries: Vec::new(), message }
    }

    pub(crate) fn decode(cid: &LongCid, block: Bytes) -> Result<Self> {
        match cid.codec() {
            RAW => return Ok(Self::leaf(block, Format::of(cid), true)),
            DAG_PB => {}
            _ => return Err(ReadError::Format((*cid).into()).into()),
        }
        let DagNode { links, data } = DagNode::read(&block)?;
        let entries = links.iter().map(|link| Entry {
            name: block.slice_ref(link.name),
            cid: block.slice_ref(link.cid),
            size: link.cumulative_size,
        });
        let message = UnixFs::read(block.slice_ref(data))?;
        Ok(Self { format: Format::of(cid), is_raw: false, entries: entries.collect(), message })
    }

    pub(crate) fn encode(self) -> (Link, Bytes) {
        let (codec, block, cumulative_size) = if self.is_raw {
            (RAW, self.data(), self.size())
        } else {
            let mut writer = DagWriter::default();
            self.entries.iter().for_each(|entry| writer.link(&[&entry.name], &entry.cid, entry.size));
            let (block, size) = writer.finish(&self.message.into_bytes());
            (DAG_PB, block.into(), size)
        };
        (Link { cid: self.format.cid(codec, &block), cumulative_size }, block)
    }

    /// Returns whether it is a folder, sharded or not.
    pub fn is_folder(&self) -> bool {
        matches!(self.message.kind, Kind::Folder | Kind::Shard)
    }

    pub(crate) fn data(&self) -> Bytes {
        self.message.data.clone().unwrap_or_default()
    }

    /// Returns the number of file bytes in and below it.
    pub(crate) fn size(&self) -> u64 {
        self.message.block_sizes.iter().fold(self.data().len() as u64, |sum, size| sum.saturating_add(*size))
    }

    /// Checks that it is a part of a file, with sizes that can be reckoned with.
    pub(crate) fn check_file(&self) -> Result<()> {
        let is_sound = self.message.block_sizes.len() == self.entries.len() && self.size() < 1 << 62;
        match self.message.kind {
            Kind::File | Kind::Raw if is_sound => Ok(()),
            Kind::Symlink => Err(Refused("symlinks not yet supported")),
            _ => Err(Refused("the file has a malformed block")),
        }
    }

    pub(crate) fn push_part(&mut self, link: &Link, size: u64) {
        self.entries.push(Entry::new(&[], link));
        self.message.block_sizes.push(size);
        self.message.file_size = Some(self.size());
    }

    pub(crate) fn keep_parts(&mut self, count: usize) {
        self.entries.truncate(count);
        self.message.block_sizes.truncate(count);
        self.message.file_size = Some(self.size());
    }

    /// A raw block has no room for attributes, so it becomes a node.
    pub(crate) fn attributes_mut(&mut self) -> &mut Attributes {
        if self.is_raw {
            self.is_raw = false;
            self.format = Format::Version0;
            self.message.kind = Kind::File;
        }
        &mut self.message.attributes
    }
}
