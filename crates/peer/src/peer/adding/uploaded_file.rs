//! Turns one file into blocks. Chunks are hashed on other threads than the one that reads the file.

use super::malformed::malformed;
use bytes::{Buf as _, Bytes};
use cluster_core::ports::{BoxFuture, cluster_api::ApiError};
use cluster_runtime::blocking;
use cluster_unixfs::{Attributes, Block, Chunk, ChunkBuffer, FileTree, Leaf, LeafFormat, Link, Options};
use futures_util::{FutureExt, StreamExt, stream::FuturesOrdered};
use std::{collections::VecDeque, future::ready};

/// Chunks smaller than this are hashed on the reading thread, because handing them to another thread takes as long as
/// hashing them.
const SMALL: usize = 32 << 10;

/// Maximum total size of the chunks being hashed or queued for hashing. A single chunk may exceed it.
const HASHING: usize = 2 << 20;

/// A file that is being read.
pub(super) struct UploadedFile {
    pub(super) path: Vec<u8>,
    /// Number of bytes of the file read so far.
    pub(super) read: u64,
    chunks: ChunkBuffer,
    leaves: LeafFormat,
    tree: FileTree,
    /// The pending hashing jobs, in file order. Each yields a leaf block and the size of its chunk.
    hashing: FuturesOrdered<BoxFuture<'static, Result<(Leaf, usize), ApiError>>>,
    hashing_bytes: usize,
    ready: VecDeque<Block>,
}

impl UploadedFile {
    pub(super) fn new(path: Vec<u8>, options: &Options, attributes: Attributes) -> Self {
        Self {
            path,
            read: 0,
            chunks: ChunkBuffer::new(options.chunker),
            leaves: LeafFormat::new(options),
            tree: FileTree::new(options, attributes),
            hashing: FuturesOrdered::new(),
            hashing_bytes: 0,
            ready: VecDeque::new(),
        }
    }

    /// Consumes bytes from the front of `data`. Drain any completed blocks with [`UploadedFile::next_block`] before
    /// calling this again.
    pub(super) async fn write(&mut self, data: &mut Bytes) -> Result<(), ApiError> {
        let taken = self.chunks.write(data);
        data.advance(taken);
        self.read += taken as u64;
        while let Some(chunk) = self.chunks.next_chunk() {
            self.hash(chunk).await?;
        }
        // Pass hashed chunks on now, so that a slow upload does not keep them in memory.
        while self.link_next().now_or_never().transpose()? == Some(true) {}
        Ok(())
    }

    /// Takes the next block that is ready.
    pub(super) fn next_block(&mut self) -> Option<Block> {
        self.ready.pop_front()
    }

    /// Ends the file; returns its last blocks and its root.
    pub(super) async fn finish(mut self) -> Result<(VecDeque<Block>, Link), ApiError> {
        let chunks =
            std::mem::replace(&mut self.chunks, ChunkBuffer::new(cluster_unixfs::Chunker::default()));
        if let Some(chunk) = chunks.last_chunk() {
            self.hash(chunk).await?;
        }
        while self.link_next().await? {}
        let root = self.tree.finish(&mut self.ready).map_err(malformed)?;
        Ok((self.ready, root))
    }

    async fn hash(&mut self, chunk: Chunk) -> Result<(), ApiError> {
        let (leaves, size) = (self.leaves, chunk.bytes().len());
        if size < SMALL {
            let leaf = leaves.leaf(chunk).map(|leaf| (leaf, size)).map_err(malformed);
            self.hashing.push_back(Box::pin(ready(leaf)));
        } else {
            // The spawned task starts now, even if nobody awaits it yet.
            let leaf = cluster_runtime::spawn(blocking(move || leaves.leaf(chunk)));
            self.hashing.push_back(Box::pin(async move {
                let leaf = leaf.await.and_then(|leaf| leaf).map_err(|_| ApiError::Stopping)?;
                Ok((leaf.map_err(malformed)?, size))
            }));
        }
        self.hashing_bytes += size;
        while self.hashing_bytes > HASHING && self.hashing.len() > 1 {
            self.link_next().await?;
        }
        Ok(())
    }

    /// Waits for the next hashed leaf and appends it to the file's DAG. Returns `false` if no leaf is pending.
    async fn link_next(&mut self) -> Result<bool, ApiError> {
        let Some(leaf) = self.hashing.next().await else { return Ok(false) };
        let (leaf, size) = leaf?;
        self.hashing_bytes -= size;
        self.tree.push(leaf, &mut self.ready).map_err(malformed)?;
        Ok(true)
    }
}
