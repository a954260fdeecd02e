//! Walks a DAG, and fetches the blocks that are not stored.

use super::sources::{Found, Lacking, Sources};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        BoxFuture, BoxStream, ContentBlocks,
        content::{ContentBlock, MAX_BLOCK, SourceError},
    },
};
use cluster_unixfs::{
    cid_format,
    links::{links, may_link},
};
use futures_util::{
    FutureExt, StreamExt,
    stream::{self, FuturesUnordered},
};
use parking_lot::Mutex;
use std::{
    collections::{HashSet, VecDeque},
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How many batches of one DAG are fetched at once, often from different peers.
const BATCHES_AT_ONCE: usize = 4;

/// The most blocks in a batch. If the blocks are large, a batch has as many as fill one reply.
const MAX_BATCH: usize = 256;

/// How many blocks of a batch are looked up in the local store at once.
const LOOKS_AT_ONCE: usize = 4;

/// The blocks of one DAG that are not stored.
pub(super) struct Missing {
    search: Arc<Search>,
    /// The blocks to look at, the next one last.
    open: Vec<Cid>,
    /// The blocks whose links were added to `open`. Leaves are not remembered, so this is a small part of the DAG.
    followed: HashSet<Vec<u8>>,
    running: FuturesUnordered<BoxFuture<'static, Looked>>,
    batch_size: usize,
    fetched: VecDeque<ContentBlock>,
    /// The walk ends if it finds no block, stored or fetched, for this long.
    patience: Duration,
    unavailable: Arc<Mutex<Option<Unavailable>>>,
}

/// A block that no source has sent.
#[derive(Debug, Clone)]
pub struct Unavailable {
    /// CID of the block.
    pub cid: Cid,
    /// Why not, unless the sources simply lack it.
    pub failure: Option<SourceError>,
}

/// What all batches share.
struct Search {
    root: Cid,
    is_recursive: bool,
    local: Arc<dyn ContentBlocks>,
    sources: Arc<Sources>,
    lacking: Lacking,
    root_data: OnceLock<Bytes>,
}

/// The result of one batch.
struct Looked {
    found: Found,
    /// Whether a block was stored already, or has arrived.
    has_progress: bool,
    /// The blocks of the batch that have links, with these links.
    links: Vec<(Cid, Vec<Cid>)>,
}

impl Missing {
    pub(super) fn new(
        root: Cid,
        depth: PinDepth,
        local: Arc<dyn ContentBlocks>,
        sources: Arc<Sources>,
    ) -> Self {
        let (is_recursive, lacking) = (depth != PinDepth::DIRECT, Lacking::default());
        let search = Search { root, is_recursive, local, sources, lacking, root_data: OnceLock::new() };
        let (followed, running, fetched, unavailable) = Default::default();
        let (search, open, patience) = (Arc::new(search), vec![root], Duration::MAX);
        Self { search, open, followed, running, batch_size: 16, fetched, patience, unavailable }
    }

    pub(super) fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Returns a cell that gets the last block that no source has sent.
    pub(super) fn unavailable(&self) -> Arc<Mutex<Option<Unavailable>>> {
        self.unavailable.clone()
    }

    /// Returns the blocks that can be fetched, as they arrive; `None` if there is none. The stream ends with the root, as
    /// an upload does, so that pinning the root releases the blocks.
    pub(super) async fn fetch(mut self) -> Option<BoxStream<'static, ContentBlock>> {
        let (first, search) = (self.next().await?, self.search.clone());
        let rest = stream::unfold(self, async |mut missing| Some((missing.next().await?, missing)));
        let root = async move {
            stream::iter(
                search.root_data.get().map(|data| ContentBlock { cid: search.root, data: data.clone() }),
            )
        };
        Some(stream::iter([first]).chain(rest).chain(root.flatten_stream()).boxed())
    }

    async fn next(&mut self) -> Option<ContentBlock> {
        let mut progressed = Instant::now();
        while self.fetched.is_empty() {
            while self.running.len() < BATCHES_AT_ONCE && !self.open.is_empty() {
                let mut seen = HashSet::new();
                let batch = self.open.drain(self.open.len().saturating_sub(self.batch_size)..).rev();
                let batch = batch
                    .filter(|cid| seen.insert(*cid) && !self.followed.contains(&cid.to_bytes()))
                    .collect();
                self.running.push(self.search.clone().look(batch).boxed());
            }
            let left = self.patience.saturating_sub(progressed.elapsed());
            let Looked { found, has_progress, links } = timeout(left, self.running.next()).await.ok()??;
            if has_progress {
                progressed = Instant::now();
            }
            self.open.extend(found.postponed.into_iter().rev());
            for (cid, links) in links.into_iter().rev() {
                if self.followed.insert(cid.to_bytes()) {
                    self.open.extend(links.into_iter().rev());
                }
            }
            let bytes: usize = found.blocks.iter().map(|block| block.data.len()).sum();
            if let Some(fitting) = (MAX_BLOCK * found.blocks.len()).checked_div(bytes) {
                // Grow slowly: the small blocks that hold the links come before the large ones that hold the data.
                self.batch_size = fitting.clamp(1, MAX_BATCH.min(2 * self.batch_size));
            }
            self.fetched.extend(found.blocks);
            if let Some(&cid) = found.missing.first() {
                if found.failure.is_some() {
                    // Going on would flood a source that is overloaded. The caller tries again after a pause.
                    self.open.clear();
                    self.running.clear();
                }
                let unavailable = Unavailable { cid, failure: found.failure };
                *self.unavailable.lock() = Some(unavailable);
            }
        }
        self.fetched.pop_front()
    }
}

impl Search {
    async fn look(self: Arc<Self>, cids: Vec<Cid>) -> Looked {
        let (mut links, mut missing) = (Vec::new(), Vec::new());
        let mut looks = stream::iter(cids)
            .map(|cid| self.stored_links(cid).map(move |stored| (cid, stored)))
            .buffered(LOOKS_AT_ONCE);
        while let Some((cid, stored)) = looks.next().await {
            match stored {
                Some(stored) => links.push((cid, stored)),
                None => missing.push(cid),
            }
        }
        let found = if missing.is_empty() {
            Found::default()
        } else {
            self.sources.search(missing, &self.lacking).await
        };
        links.extend(found.blocks.iter().map(|block| (block.cid, self.links_of(&block.cid, &block.data))));
        let has_progress = !links.is_empty();
        links.retain(|(_, links)| !links.is_empty());
        Looked { found, has_progress, links }
    }

    /// Returns the links of a stored block; `None` if it is not stored. If the store fails, the block counts as missing, and
    /// storing it reports the failure.
    async fn stored_links(&self, cid: Cid) -> Option<Vec<Cid>> {
        match cid_format::inlined(&cid) {
            Some(inlined) => Some(self.links_of(&cid, &Bytes::copy_from_slice(inlined))),
            None if cid == self.root || may_link(&cid) => {
                Some(self.links_of(&cid, &self.local.get_block(cid).await.ok()??))
            }
            None => self.local.has_block(cid).await.ok()?.then(Vec::new),
        }
    }

    /// A block whose links cannot be read counts as having none. Pinning it reports what is wrong.
    fn links_of(&self, cid: &Cid, data: &Bytes) -> Vec<Cid> {
        if *cid == self.root {
            _ = self.root_data.set(data.clone());
        }
        if self.is_recursive { links(cid, data).unwrap_or_default() } else { Vec::new() }
    }
}
