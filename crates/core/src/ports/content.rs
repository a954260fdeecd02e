//! The interfaces to blocks of content: those that this peer stores, and those that others can send it
//! (reference/embedded-node.md).

pub use super::{
    block_request::{BlockRequest, DagScope, HolderWalk, MAX_CIDS, MAX_WALKED, Priority, Selector},
    long_cid::LongCid,
};

use super::{BoxFuture, BoxStream, ipfs_error::IpfsError};
use bytes::Bytes;
use futures_util::StreamExt;
use libp2p_identity::PeerId;
use std::{fmt::Display, time::Duration};

/// The largest block that peers store or send, in bytes.
pub const MAX_BLOCK: usize = 4 << 20;

/// The embedded node makes pins of up to so many bytes in groups: a file of 1 MiB, with its root.
pub const SMALL_PIN: u64 = 1025 << 10;

/// A block of content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContentBlock {
    /// CID of the block.
    pub cid: LongCid,
    /// Bytes of the block.
    pub data: Bytes,
}

/// A message of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UploadMessage {
    /// A block to store.
    Block(ContentBlock),
    /// A root of the uploaded content. If an upload names none, its last block is the root.
    Root {
        /// The CID that is to be pinned.
        cid: LongCid,
        /// Whether other uploads may bring more of its blocks, as with CAR files.
        is_partial: bool,
    },
    /// About how many bytes the whole upload has. It comes first, if the client has said so.
    Size(u64),
}

impl UploadMessage {
    /// Returns the number of bytes to store.
    pub fn size(&self) -> usize {
        if let Self::Block(block) = self { block.data.len() } else { 0 }
    }
}

/// Finds the roots of an upload while its messages pass.
#[derive(Debug, Default)]
pub struct UploadRoots {
    named: Vec<LongCid>,
    last_block: Option<LongCid>,
}

impl UploadRoots {
    /// Notes a message, and returns its block.
    pub fn note(&mut self, message: UploadMessage) -> Option<ContentBlock> {
        match message {
            UploadMessage::Block(block) => {
                self.last_block = Some(block.cid);
                Some(block)
            }
            UploadMessage::Root { cid, .. } => {
                self.named.push(cid);
                None
            }
            UploadMessage::Size(_) => None,
        }
    }

    /// Returns the roots of an upload that has ended. There is at least one.
    ///
    /// # Errors
    /// If it had no blocks.
    pub fn finish(self) -> Result<Vec<LongCid>, IpfsError> {
        let last_block = self.last_block.ok_or(IpfsError::NoBlocks)?;
        Ok(if self.named.is_empty() { vec![last_block] } else { self.named })
    }
}

/// The blocks that this peer's IPFS daemon or embedded node stores.
///
/// # Contract
/// * A block is known by its multihash alone. The CID's version and codec do not matter.
/// * A block with an identity CID is always there, and is never stored.
/// * No call asks any network for a block.
/// * **Cancel safety.** Dropping the future of `upload` may leave some of the blocks stored.
pub trait ContentBlocks: Send + Sync + 'static {
    /// Returns whether a block is stored.
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>>;

    /// Returns for each block whether it is stored; `None` unless the store can tell this in one call.
    fn known_stored(&self, _cids: &[LongCid]) -> BoxFuture<'_, Option<Vec<bool>>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns for each block whether it is stored, and known to have no links in dag-pb. A walk need not read those.
    fn known_leaves(&self, cids: &[LongCid]) -> BoxFuture<'_, Vec<bool>> {
        Box::pin(std::future::ready(vec![false; cids.len()]))
    }

    /// Reads a block; `None` if it is not stored.
    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>>;

    /// Returns whether the store notices damage when it reads a block. Kubo does not.
    fn checks_reads(&self) -> bool {
        false
    }

    /// Reads the first few of `cids`, in order. It stops before one that is not stored, and once it has `bytes`.
    fn get_blocks(&self, cids: Vec<LongCid>, bytes: usize) -> BoxFuture<'_, Result<Vec<Bytes>, IpfsError>> {
        Box::pin(async move {
            let mut blocks = Vec::new();
            let mut cids = cids.into_iter();
            while blocks.iter().map(Bytes::len).sum::<usize>() < bytes
                && let Some(cid) = cids.next()
                && let Some(block) = self.get_block(cid).await?
            {
                blocks.push(block);
            }
            Ok(blocks)
        })
    }

    /// Verifies blocks against their CIDs and stores them. When this succeeds, all are on disk. They are protected from
    /// garbage collection until they are [released](super::KeptBlocks). An upload without blocks is an error.
    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>>;

    /// Like `upload`, for blocks that no pin is about to need. It is as safe, but may put off work that a pin would wait for.
    fn upload_unpinned(
        &self,
        messages: BoxStream<'static, UploadMessage>,
    ) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.upload(messages)
    }

    /// Uploads blocks of which the last is the root.
    fn put_blocks(&self, blocks: BoxStream<'static, ContentBlock>) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.upload(blocks.map(UploadMessage::Block).boxed())
    }

    /// Removes a block that does not match its CID, if the store cannot overwrite it. This may read the whole store, and
    /// remove other damaged blocks too. [`IpfsError::Damaged`] says what the operator must do instead.
    fn drop_damaged(&self, _cid: LongCid) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// Somebody who may have blocks that this peer lacks: another peer, or a gateway. Displays its name.
pub trait ContentSource: Display + Send + Sync + 'static {
    /// Asks for blocks, and answers for the first few, in order: `None` if the source lacks that block. It answers for
    /// at least one, and stops once the blocks fill about [`MAX_BLOCK`] bytes. The blocks are not verified.
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>>;

    /// Like `fetch`, for a source that knows priorities and can walk a DAG.
    fn request<'a>(&'a self, request: &'a BlockRequest) -> BoxFuture<'a, Result<BlockReply, SourceError>> {
        Box::pin(
            async move { Ok(BlockReply { answers: self.fetch(&request.cids).await?, walked: Vec::new() }) },
        )
    }

    /// Returns for each block whether the source may have it.
    fn probe<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<bool>, SourceError>> {
        Box::pin(std::future::ready(Ok(vec![true; cids.len()])))
    }

    /// Returns the round-trip time of the link to the source, if pings measure it.
    fn round_trip(&self) -> Option<Duration> {
        None
    }

    /// Asks for `root` and all blocks below it at once, parents first. Each block matches its CID, but the source may
    /// leave blocks out or send others. Nothing happens until the stream is read. `None` if the source has no such request.
    fn fetch_dag(&self, _root: LongCid) -> Option<BoxStream<'static, Result<ContentBlock, SourceError>>> {
        None
    }
}

/// The reply to a [`BlockRequest`]. No block is verified.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BlockReply {
    /// As from [`ContentSource::fetch`].
    pub answers: Vec<Option<Bytes>>,
    /// The blocks of the [`HolderWalk`].
    pub walked: Vec<ContentBlock>,
}

impl BlockReply {
    /// Returns the size of all its blocks.
    pub fn bytes(&self) -> usize {
        self.answers.iter().flatten().chain(self.walked.iter().map(|block| &block.data)).map(Bytes::len).sum()
    }
}

/// Why a [`ContentSource`] gave no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SourceError(pub String);

/// Gets blocks of content from other peers, over the private swarm.
pub trait ContentExchange: Send + Sync + 'static {
    /// Returns `peer` as a source of blocks.
    fn source(&self, peer: PeerId) -> Box<dyn ContentSource>;
}
