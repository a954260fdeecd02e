//! Answers requests for blocks from a store. It never uses the cache, which holds no copies.

use crate::scope::{Upcoming, below};
use bytes::Bytes;
use cluster_core::ports::{
    BoxFuture, ContentBlocks, ContentSource,
    content::{BlockReply, BlockRequest, ContentBlock, MAX_BLOCK, MAX_WALKED, Selector, SourceError},
    ipfs_connector::IpfsError,
};
use cluster_unixfs::{
    LongCid,
    read::{Resolver, Step},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    collections::{HashMap, HashSet},
    fmt,
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// How many blocks are looked up at once in a store that takes a call for each.
const LOOKUPS_AT_ONCE: usize = 4;

/// A walk may delay the requested blocks for this long.
const WALK_LIMIT: Duration = Duration::from_millis(50);

/// The stored blocks, as a source for others.
pub struct LocalSource(pub Arc<dyn ContentBlocks>);

/// Reads at least one of `cids`, in order, and stops at about [`MAX_BLOCK`] bytes.
pub(crate) async fn read_stored(
    store: &dyn ContentBlocks,
    cids: &[LongCid],
) -> Vec<Result<Option<Bytes>, IpfsError>> {
    if let [cid] = cids {
        return vec![store.get_block(*cid).await];
    }
    // Mostly all are stored, or none.
    let first = store.get_blocks(cids.to_vec(), MAX_BLOCK).await.unwrap_or_default();
    let rest = &cids[first.len()..];
    let mut bytes = first.iter().map(Bytes::len).sum::<usize>();
    let mut answers = Vec::from_iter(first.into_iter().map(|block| Ok(Some(block))));
    if rest.is_empty() || bytes >= MAX_BLOCK {
        return answers;
    }
    let known = store.known_stored(rest).await.unwrap_or_else(|| vec![true; rest.len()]);
    let read =
        |(cid, is_stored)| async move { if is_stored { store.get_block(cid).await } else { Ok(None) } };
    let mut reads =
        stream::iter(Vec::from_iter(rest.iter().copied().zip(known))).map(read).buffered(LOOKUPS_AT_ONCE);
    while bytes < MAX_BLOCK
        && let Some(answer) = reads.next().await
    {
        bytes += answer.iter().flatten().map(Bytes::len).sum::<usize>();
        answers.push(answer);
    }
    answers
}

/// Returns for each block whether it is stored.
pub(crate) async fn are_stored(store: &dyn ContentBlocks, cids: &[LongCid]) -> Result<Vec<bool>, IpfsError> {
    match store.known_stored(cids).await {
        Some(known) => Ok(known),
        None => {
            stream::iter(cids.to_vec())
                .map(|cid| store.has_block(cid))
                .buffered(LOOKUPS_AT_ONCE)
                .try_collect()
                .await
        }
    }
}

impl fmt::Display for LocalSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this peer")
    }
}

impl ContentSource for LocalSource {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            // A failure after the first block only ends the answer: the next request begins there.
            let mut answers = read_stored(&*self.0, cids).await.into_iter();
            let first = answers.next().transpose().map_err(|error| SourceError(error.to_string()))?;
            Ok(first.into_iter().chain(answers.map_while(Result::ok)).collect())
        })
    }

    fn request<'a>(&'a self, request: &'a BlockRequest) -> BoxFuture<'a, Result<BlockReply, SourceError>> {
        Box::pin(async move {
            let answers = self.fetch(&request.cids).await?;
            let mut walker = Walker {
                store: &*self.0,
                requested: request.cids.iter().copied().zip(answers.clone()).collect(),
                seen: HashSet::new(),
                walked: Vec::new(),
                room: request.walk.bytes.min(MAX_BLOCK),
                is_sending: false,
            };
            if answers.len() == request.cids.len() {
                _ = timeout(WALK_LIMIT, walker.walk(&request.walk.selectors)).await;
            }
            Ok(BlockReply { answers, walked: walker.walked })
        })
    }

    fn probe<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<bool>, SourceError>> {
        Box::pin(
            async move { are_stored(&*self.0, cids).await.map_err(|error| SourceError(error.to_string())) },
        )
    }
}

/// Carries out a [`HolderWalk`](cluster_core::ports::content::HolderWalk), up to the first block that is missing or does not fit.
struct Walker<'a> {
    store: &'a dyn ContentBlocks,
    requested: HashMap<LongCid, Option<Bytes>>,
    seen: HashSet<LongCid>,
    walked: Vec<ContentBlock>,
    room: usize,
    /// Whether a requested block was passed. The reader has those before it.
    is_sending: bool,
}

impl Walker<'_> {
    async fn walk(&mut self, selectors: &[Selector]) -> Option<()> {
        for Selector { root, path, scope } in selectors {
            let mut resolver = Resolver::new(root, path);
            let mut end = *root;
            loop {
                match resolver.step().ok()? {
                    Step::Need(cid) => resolver.supply(self.visit(cid).await?).ok()?,
                    Step::Ready(next) => end = next,
                    Step::End => break,
                }
            }
            let mut open = vec![Upcoming::new(&end, scope.clone())];
            while let Some(next) = open.pop() {
                let cid = next.cid();
                if self.seen.insert(cid) {
                    let block = self.visit(cid).await.filter(|_| self.is_sending)?;
                    open.extend(below(&cid, &block, &next.scope).into_iter().take(MAX_WALKED).rev());
                }
            }
        }
        Some(())
    }

    async fn visit(&mut self, cid: LongCid) -> Option<Bytes> {
        if let Some(answer) = self.requested.get(&cid) {
            self.is_sending = true;
            return answer.clone();
        }
        let data = self.store.get_block(cid).await.ok()??;
        if self.is_sending {
            self.room = self.room.checked_sub(data.len()).filter(|_| self.walked.len() < MAX_WALKED)?;
            self.walked.push(ContentBlock { cid, data: data.clone() });
        }
        Some(data)
    }
}
