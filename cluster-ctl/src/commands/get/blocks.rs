//! Fetches blocks from the cluster, and checks them: a read session whose only source is the peer's REST API.

use super::{failed, tree_stream::TreeStream};
use crate::failure::Failure;
use bytes::Bytes;
use cluster_client::Client;
use cluster_fetch::{
    ContentReader, ContentSource, DagScope, ReadAhead, ReadFailure, ReadSession, ReaderConfig, Selector,
    SourceError,
};
use cluster_unixfs::{LongCid, cid_format};
use futures_util::future::{BoxFuture, join_all};
use std::{fmt, sync::Arc};

/// A peer takes a request line of this length, whatever its settings.
const MAX_QUERY: usize = 3500;

/// How many blocks of a batch are asked for at once from a peer up to 0.4.0 that does not store them.
const SINGLE_AT_ONCE: usize = 4;

pub(super) struct Blocks {
    client: Client,
    root: LongCid,
    session: ReadSession,
    /// Is told the length of each block.
    count: Box<dyn Fn(u64) + Send + Sync>,
}

impl Blocks {
    pub(super) fn new(client: Client, root: LongCid, count: impl Fn(u64) + Send + Sync + 'static) -> Self {
        let peer = [Arc::new(RestSource { client: client.clone(), root }) as _].into_iter().collect();
        let session =
            ContentReader::new(None, None, ReaderConfig::default()).session(None).with_outside(Some(peer));
        Self { client, root, session, count: Box::new(count) }
    }

    /// Reads a block that will probably be read again.
    pub(super) async fn get(&self, cid: LongCid) -> Result<Bytes, Failure> {
        let selector = Selector { root: cid, path: Vec::new(), scope: DagScope::Block };
        self.or_alone(cid, self.session.get_along(cid, &selector).await).await
    }

    /// Prepares to read `roots` in order, each with `scope` below it.
    pub(super) fn below(&self, roots: &[LongCid], scope: DagScope) -> InOrder<'_> {
        let (last, earlier) =
            roots.split_last().map_or_else(Default::default, |(last, earlier)| (*last, earlier));
        let mut ahead = self.session.read_ahead(&last, scope.clone());
        ahead.prepend(earlier, &scope);
        InOrder { blocks: self, stream: None, ahead }
    }

    /// Prepares to read files and folders.
    pub(super) async fn of_files(&self, roots: &[LongCid]) -> InOrder<'_> {
        let stream = match roots {
            [only] => self.client.tree(&self.root, only).await.ok().map(TreeStream::new),
            _ => None,
        };
        InOrder { stream, ..self.below(roots, DagScope::Files) }
    }

    /// A request for one block gets the peer's reason, or another peer's copy of a damaged block.
    async fn or_alone(&self, cid: LongCid, read: Result<Bytes, ReadFailure>) -> Result<Bytes, Failure> {
        if let Ok(block) = read {
            return Ok(block);
        }
        let block = self.client.block(&cid).await?;
        match cid_format::matches(&cid, &block) {
            Some(true) => Ok(block),
            Some(false) => {
                Err(failed(format!("what the peer has sent for the block {cid} does not match that CID")))
            }
            None => Err(failed(format!("the block {cid} has a hash function that cannot be verified"))),
        }
    }
}

/// Blocks that are read ahead.
pub(super) struct InOrder<'a> {
    blocks: &'a Blocks,
    /// Is used for as long as it has what is needed.
    stream: Option<TreeStream>,
    ahead: ReadAhead,
}

impl InOrder<'_> {
    pub(super) async fn get(&mut self, cid: LongCid) -> Result<Bytes, Failure> {
        let block = match self.streamed(&cid).await {
            Some(block) => block,
            None => {
                // The requests run on the thread that writes.
                tokio::task::yield_now().await;
                self.blocks.or_alone(cid, self.ahead.get(cid).await).await?
            }
        };
        (self.blocks.count)(block.len() as u64);
        Ok(block)
    }

    async fn streamed(&mut self, cid: &LongCid) -> Option<Bytes> {
        let mut stream = self.stream.take_if(|_| cid_format::inlined(cid).is_none())?;
        stream.get(cid).await.inspect(|_| self.stream = Some(stream))
    }
}

struct RestSource {
    client: Client,
    root: LongCid,
}

impl fmt::Display for RestSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the peer")
    }
}

impl ContentSource for RestSource {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            let longest = cids.iter().map(LongCid::encoded_len).max().unwrap_or_default();
            let groups = cids.chunks(MAX_QUERY / (2 * longest + 1));
            let replies = join_all(Vec::from_iter(
                groups.clone().map(|group| self.client.blocks_below(&self.root, group)),
            ))
            .await;
            let mut blocks = Vec::new();
            for (group, reply) in groups.zip(replies) {
                let before = blocks.len();
                blocks.extend(reply.into_iter().flatten().map(Some));
                if blocks.len() < before + group.len() {
                    break;
                }
            }
            if blocks.is_empty() {
                let alone = join_all(Vec::from_iter(
                    cids.iter().take(SINGLE_AT_ONCE).map(|cid| self.client.block(cid)),
                ))
                .await;
                blocks.extend(alone.into_iter().map_while(Result::ok).map(Some));
            }
            Ok(blocks)
        })
    }
}
