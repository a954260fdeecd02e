//! Chooses where each block of a download comes from: an earlier run, one streamed response, or batched requests.

use super::{
    DownloadError, blocks::Blocks, journal::Journal, retry::is_transient, staged_file::Destination,
    tree_stream::TreeStream,
};
use bytes::Bytes;
use cluster_fetch::{DagScope, ReadAhead};
use cluster_unixfs::{LongCid, cid_format, links::links};
use std::io;

/// Batches take a round trip for each level of a DAG. After so many levels with little else to request, the rest below is streamed.
const LEVELS_BEFORE_STREAM: usize = 4;
const FEW_REQUESTED: usize = 4;

/// Blocks that are read depth first.
pub(super) struct InOrder<'a> {
    blocks: &'a Blocks,
    scope: DagScope,
    journal: Option<Journal>,
    /// The block at which a stream is to begin.
    stream_root: Option<LongCid>,
    /// Is used for as long as it has what is needed.
    stream: Option<TreeStream>,
    /// Whether the peer may have a route for the stream.
    may_stream: bool,
    narrow_levels: usize,
    /// It follows all blocks, wherever they come from, so that it can take over at any of them.
    ahead: ReadAhead,
}

impl<'a> InOrder<'a> {
    /// Prepares to read `roots` in order, each with `scope` below it.
    pub(super) fn new(
        blocks: &'a Blocks,
        roots: &[LongCid],
        scope: DagScope,
        journal: Option<Journal>,
    ) -> Self {
        let may_stream = matches!(scope, DagScope::Files | DagScope::All);
        let stream_root = roots.first().copied().filter(|_| may_stream && roots.len() == 1);
        let ahead = blocks.read_ahead(roots, &scope);
        Self { blocks, scope, journal, stream_root, stream: None, may_stream, narrow_levels: 0, ahead }
    }

    /// Reads a block of a folder.
    pub(super) async fn get(&mut self, cid: LongCid) -> Result<Bytes, DownloadError> {
        self.get_for(cid, &mut io::sink()).await
    }

    /// Reads a block whose content goes to `out` next.
    pub(super) async fn get_for(
        &mut self,
        cid: LongCid,
        out: &mut dyn Destination,
    ) -> Result<Bytes, DownloadError> {
        if let Some(inlined) = cid_format::inlined(&cid) {
            return Ok(Bytes::copy_from_slice(inlined));
        }
        if let Some(journal) = &mut self.journal
            && let Some(block) = journal.replay(&cid, out)?
        {
            self.stream_root = None;
            self.ahead.advance(&cid, &block);
            // Signals are handled on this thread.
            tokio::task::consume_budget().await;
            return Ok(block);
        }
        let block = self.fetch(cid).await?;
        self.blocks.on_received(&block);
        if let Some(journal) = &mut self.journal {
            journal.record(&cid, &block, &self.scope)?;
        }
        Ok(block)
    }

    /// Must be called after the last block.
    pub(super) fn finish(self) -> Result<(), DownloadError> {
        self.journal.map_or(Ok(()), Journal::finish)
    }

    async fn fetch(&mut self, cid: LongCid) -> Result<Bytes, DownloadError> {
        if let Some(root) = self.stream_root.take() {
            match self.blocks.stream(&root, &self.scope).await {
                Ok(response) => self.stream = Some(TreeStream::new(response)),
                Err(error) if is_transient(&error) => return self.fetch_alone(cid).await,
                Err(_) => self.may_stream = false,
            }
        }
        if let Some(mut stream) = self.stream.take() {
            if let Some(block) = stream.get(&cid).await {
                self.stream = Some(stream);
                self.ahead.advance(&cid, &block);
                return Ok(block);
            }
            if let Some(error) = stream.into_failure() {
                self.blocks.retry.on_interruption(error);
                return self.fetch_alone(cid).await;
            }
        }
        // The requests run on the thread that writes.
        tokio::task::yield_now().await;
        let Ok(block) = self.ahead.get(cid).await else {
            self.ahead.prepend(&[cid], &self.scope);
            return self.fetch_alone(cid).await;
        };
        self.stream_if_deep(cid, &block);
        Ok(block)
    }

    async fn fetch_alone(&mut self, cid: LongCid) -> Result<Bytes, DownloadError> {
        self.ahead.restart_requests();
        let block = self.blocks.get_alone(cid).await?;
        self.ahead.advance(&cid, &block);
        Ok(block)
    }

    /// Files and folders are never deep, but a chain of documents is.
    fn stream_if_deep(&mut self, cid: LongCid, block: &Bytes) {
        if self.may_stream
            && self.scope == DagScope::All
            && self.ahead.requested().nth(FEW_REQUESTED).is_none()
            && links(&cid, block).is_ok_and(|links| !links.is_empty())
        {
            self.narrow_levels += 1;
            self.stream_root = self.narrow_levels.is_multiple_of(LEVELS_BEFORE_STREAM).then_some(cid);
        }
    }
}
