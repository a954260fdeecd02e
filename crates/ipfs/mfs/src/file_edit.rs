//! Overwrites, extends and empties a file. Only the blocks that change are read.

use crate::{
    Dag,
    FilesError::Refused,
    Format, Node, Result,
    node::Entry,
    trickle::{LEAVES, Trickle, part_of},
};
use bytes::{Buf, Bytes, BytesMut};
use cluster_core::ports::BoxFuture;
use cluster_unixfs::{Link, Mtime, cid_format::RAW, node::Kind};

/// So many bytes are written at a time.
const PIECE: usize = 2 << 20;
/// The most zeros between the end of a file and a write. They cost the client nothing.
const MAX_GAP: u64 = 16 << 30;

/// A file that is being written. Its methods fail if a block is missing or malformed, or cannot be stored.
pub struct FileEdit<'a> {
    dag: &'a mut Dag,
    root: Node,
    /// That of new blocks.
    format: Format,
    has_raw_leaves: bool,
    chunk_size: usize,
    now: Mtime,
    offset: u64,
    unwritten: BytesMut,
}

impl<'a> FileEdit<'a> {
    /// Opens a file, or makes one in `format`. Unless `raw_leaves` says otherwise, a file with a CID of version 1 gets them.
    pub fn open(
        dag: &'a mut Dag,
        file: Option<&Node>,
        format: Format,
        raw_leaves: Option<bool>,
        now: Mtime,
    ) -> Result<Self> {
        let root = file.cloned().unwrap_or_else(|| Node::empty(Kind::File, format));
        root.check_file()?;
        let format = root.format;
        let has_raw_leaves = raw_leaves.unwrap_or(root.format != Format::Version0);
        Ok(Self {
            dag,
            root,
            format,
            has_raw_leaves,
            chunk_size: 256 << 10,
            now,
            offset: 0,
            unwritten: BytesMut::new(),
        })
    }

    /// Sets how many bytes a new leaf gets, instead of 256 KiB.
    pub fn set_chunk_size(&mut self, bytes: usize) {
        self.chunk_size = bytes.clamp(1, cluster_unixfs::MAX_CHUNK);
    }

    /// Empties the file. As with Kubo, its first leaf stays, without bytes.
    pub async fn truncate(&mut self) -> Result<()> {
        if self.root.size() == 0 {
            return Ok(());
        }
        let mut above = Vec::new();
        let mut node = self.root.clone();
        while let Some(first) = node.message.block_sizes.iter().position(|size| *size > 0) {
            let part = part_of(self.dag, &node, first, above.len()).await?;
            node.message.data.take_if(|data| !data.is_empty());
            node.keep_parts(first);
            above.push(std::mem::replace(&mut node, part));
        }
        node.message.data = Some(Bytes::new());
        node.keep_parts(0);
        touch(&mut node, self.now);
        if !node.is_raw {
            node.format = Format::Version0;
        }
        while let Some(mut parent) = above.pop() {
            parent.push_part(&self.dag.save(node).await?, 0);
            node = parent;
        }
        self.root = node;
        Ok(())
    }

    /// Says where the first write begins, and fills the file up to there with zeros.
    pub async fn start_at(&mut self, offset: u64) -> Result<()> {
        self.offset = offset;
        match offset.saturating_sub(self.root.size()) {
            gap @ ..=MAX_GAP => self.append(gap, Bytes::new()).await,
            _ => Err(Refused("the offset is more than 16 GiB past the end of the file")),
        }
    }

    /// Writes the next bytes.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<()> {
        self.unwritten.extend_from_slice(bytes);
        while self.unwritten.len() >= PIECE {
            self.write_out(PIECE).await?;
        }
        Ok(())
    }

    /// Returns the file as it is now.
    pub async fn finish(mut self) -> Result<Link> {
        if !self.unwritten.is_empty() {
            self.write_out(self.unwritten.len()).await?;
        }
        let is_bare =
            self.has_raw_leaves && self.root.message.attributes.is_empty() && self.root.data().is_empty();
        match &self.root.entries[..] {
            [only] if is_bare && only.cid().codec() == RAW => Ok(only.link()),
            _ => self.dag.save(self.root).await,
        }
    }

    async fn write_out(&mut self, count: usize) -> Result<()> {
        let mut bytes = self.unwritten.split_to(count).freeze();
        if self.root.entries.is_empty() {
            touch(&mut self.root, self.now);
        }
        overwrite(self.dag, &mut self.root, 0, self.offset, &mut bytes).await?;
        self.offset += count as u64;
        self.append(0, bytes).await
    }

    async fn append(&mut self, zeros: u64, bytes: Bytes) -> Result<()> {
        if zeros > 0 || !bytes.is_empty() {
            let has_raw_leaves = self.has_raw_leaves || self.root.is_raw;
            let mut trickle = Trickle {
                dag: self.dag,
                format: self.format,
                has_raw_leaves,
                chunk_size: self.chunk_size,
                zeros,
                bytes,
                last_leaf: None,
            };
            trickle.append(&mut self.root, 0, isize::MAX).await?;
            if self.root.entries.len() <= LEAVES {
                touch(&mut self.root, self.now);
            }
        }
        Ok(())
    }
}

/// Renews the modification time, if there is one.
fn touch(node: &mut Node, now: Mtime) {
    node.message.attributes.mtime = node.message.attributes.mtime.and(Some(now));
}

/// Takes as many of `bytes` as `node` has from `offset` on.
fn overwrite<'a>(
    dag: &'a mut Dag,
    node: &'a mut Node,
    level: usize,
    offset: u64,
    bytes: &'a mut Bytes,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let mut start = node.data().len() as u64;
        if offset < start {
            let mut data = node.data().to_vec();
            let count = bytes.len().min((start - offset) as usize);
            bytes.copy_to_slice(&mut data[offset as usize..][..count]);
            node.message.data = Some(data.into());
        }
        for place in 0..node.entries.len() {
            let end = start + node.message.block_sizes[place];
            if end > offset.max(start) && !bytes.is_empty() {
                let mut part = part_of(dag, node, place, level).await?;
                overwrite(dag, &mut part, level + 1, offset.saturating_sub(start), bytes).await?;
                node.entries[place] = Entry::new(&[], &dag.save(part).await?);
            }
            start = end;
        }
        Ok(())
    })
}
