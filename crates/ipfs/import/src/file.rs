//! Turns one file into blocks. Chunks are hashed on other threads than the one that reads the file.

use super::malformed;
use bytes::{Buf as _, Bytes};
use cluster_core::ports::{BoxFuture, cluster_api::ApiError};
use cluster_runtime::blocking;
use cluster_unixfs::{Attributes, Block, Chunk, ChunkBuffer, FileTree, Leaf, LeafFormat, Link, Options};
use futures_util::{FutureExt, StreamExt, stream::FuturesOrdered};
use std::{collections::VecDeque, future::ready, time::Duration};
use tokio::time::Instant;

/// Fewer bytes than this are hashed on the reading thread, because handing them to another thread takes as long as
/// hashing them.
const SMALL: usize = 32 << 10;

/// A group of chunks is hashed as soon as it has this many bytes. The upload also waits while the groups that are being
/// hashed have more, unless there is only one.
const GROUP_BYTES: usize = 4 << 20;

/// How long a chunk waits for its group to fill. Otherwise each of many slow uploads would hold up to [`GROUP_BYTES`].
const GROUP_WAIT: Duration = Duration::from_millis(500);

/// Chunks that are hashed together, which is faster than one by one.
struct Group {
    chunks: Vec<Chunk>,
    bytes: usize,
    began: Instant,
}

/// The leaves of a [`Group`], and its size in bytes.
type Hashed = (Vec<Leaf>, usize);

/// A file that is being read.
pub(super) struct UploadedFile {
    pub(super) path: Vec<u8>,
    /// Number of bytes of the file read so far.
    pub(super) read: u64,
    chunks: ChunkBuffer,
    leaves: LeafFormat,
    tree: FileTree,
    /// The group that is being filled.
    group: Option<Group>,
    /// The groups that are being hashed, in file order.
    hashing: FuturesOrdered<BoxFuture<'static, Result<Hashed, ApiError>>>,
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
            group: None,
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
            self.push(chunk).await?;
        }
        self.pass_on().await
    }

    /// Takes `chunk` as it is, if the chunker would cut there. Otherwise returns its bytes, for [`UploadedFile::write`].
    pub(super) async fn adopt(&mut self, chunk: Chunk) -> Result<Bytes, ApiError> {
        if !self.chunks.is_next_chunk(chunk.bytes().len()) {
            return Ok(chunk.into_bytes());
        }
        self.read += chunk.bytes().len() as u64;
        self.push(chunk).await?;
        self.pass_on().await.map(|()| Bytes::new())
    }

    async fn pass_on(&mut self) -> Result<(), ApiError> {
        if self.group.as_ref().is_some_and(|group| group.began.elapsed() >= GROUP_WAIT) {
            self.hash_group().await?;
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
            self.push(chunk).await?;
        }
        self.hash_group().await?;
        while self.link_next().await? {}
        let root = self.tree.finish(&mut self.ready).map_err(malformed)?;
        Ok((self.ready, root))
    }

    /// Adds a chunk to the group, and starts hashing the group if it is full.
    async fn push(&mut self, chunk: Chunk) -> Result<(), ApiError> {
        let group =
            self.group.get_or_insert_with(|| Group { chunks: Vec::new(), bytes: 0, began: Instant::now() });
        group.bytes += chunk.bytes().len();
        group.chunks.push(chunk);
        if group.chunks.len() >= self.leaves.lanes() || group.bytes >= GROUP_BYTES {
            self.hash_group().await?;
        }
        Ok(())
    }

    async fn hash_group(&mut self) -> Result<(), ApiError> {
        let Some(Group { chunks, bytes, .. }) = self.group.take() else { return Ok(()) };
        let format = self.leaves;
        let hash = move || Ok((format.leaves(chunks).map_err(malformed)?, bytes));
        if bytes < SMALL {
            self.hashing.push_back(Box::pin(ready(hash())));
        } else {
            // The spawned task starts now, even if nobody awaits it yet.
            let hashed = cluster_runtime::spawn(blocking(hash));
            self.hashing.push_back(Box::pin(async move {
                hashed.await.and_then(|hashed| hashed).map_err(|_| ApiError::Stopping)?
            }));
        }
        self.hashing_bytes += bytes;
        while self.hashing_bytes > GROUP_BYTES && self.hashing.len() > 1 {
            self.link_next().await?;
        }
        Ok(())
    }

    /// Waits for the next hashed group and appends its leaves to the file's DAG. Returns `false` if there is none.
    async fn link_next(&mut self) -> Result<bool, ApiError> {
        let Some(hashed) = self.hashing.next().await else { return Ok(false) };
        let (leaves, bytes) = hashed?;
        self.hashing_bytes -= bytes;
        for leaf in leaves {
            self.tree.push(leaf, &mut self.ready).map_err(malformed)?;
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_unixfs::Chunker;

    #[tokio::test]
    async fn only_a_whole_chunk_is_adopted_and_the_root_stays_the_same() {
        let options = Options { chunker: "size-100".parse::<Chunker>().unwrap(), ..Options::default() };
        let content = Vec::from_iter((0..520u32).map(|at| (at / 3) as u8));
        let new = || UploadedFile::new(b"a".into(), &options, Attributes::default());
        let mut file = new();
        let mut plain = new();
        let mut source = &content[..];
        let mut adopted = Vec::new();
        for length in [100, 30, 100, 70, 100, 120] {
            let mut rest = file.adopt(Chunk::read(&mut source, length).unwrap()).await.unwrap();
            adopted.push(rest.is_empty());
            file.write(&mut rest).await.unwrap();
        }
        assert_eq!((adopted, file.read), (vec![true, false, false, false, true, false], 520));
        plain.write(&mut content.into()).await.unwrap();
        assert_eq!(file.finish().await.unwrap().1.cid, plain.finish().await.unwrap().1.cid);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_upload_does_not_keep_its_chunks() {
        let options = Options { chunker: "size-100".parse::<Chunker>().unwrap(), ..Options::default() };
        let mut file = UploadedFile::new(b"slow".into(), &options, Attributes::default());
        file.write(&mut Bytes::from(vec![1; 300])).await.unwrap();
        tokio::time::advance(GROUP_WAIT).await;
        file.write(&mut Bytes::from_static(b"more")).await.unwrap();
        assert_eq!(std::iter::from_fn(|| file.next_block()).count(), 3);
    }
}
