//! Walks a DAG, and fetches the blocks that are not stored.

use crate::{
    download::{Arrived, Download},
    sources::{Found, Lacking, Sources},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, ContentSource,
        content::{ContentBlock, SourceError},
    },
};
use cluster_unixfs::{
    LongCid, Walk, cid_format,
    links::{links, may_link},
};
use futures_util::{
    FutureExt, StreamExt,
    stream::{self, FuturesUnordered},
};
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet, VecDeque},
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How many batches of one DAG are fetched at once, often from different peers.
const BATCHES_AT_ONCE: usize = 4;

/// The most blocks in a batch.
const MAX_BATCH: usize = 256;

/// A batch of large blocks has about this many bytes. All batches together allow 80 MiB/s at a round trip of 100 ms.
const BATCH_BYTES: usize = 2 << 20;

/// How many blocks of a batch are looked up in the local store at once.
const LOOKS_AT_ONCE: usize = 4;

/// After this many downloads in a row that brought nothing, the walk takes its gateways to send only single blocks.
const MAX_VAIN_DOWNLOADS: u32 = 3;

/// The blocks of one DAG that are not stored.
pub(crate) struct Missing {
    search: Arc<Search>,
    walk: Walk,
    /// The downloads that have not begun. They stand for their links in `walk`.
    downloads: Vec<Download>,
    vain_downloads: u32,
    running: FuturesUnordered<BoxFuture<'static, Step>>,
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
    pub cid: LongCid,
    /// Why not, unless the sources simply lack it.
    pub failure: Option<SourceError>,
}

/// What all batches share.
struct Search {
    root: LongCid,
    is_recursive: bool,
    local: Arc<dyn ContentBlocks>,
    sources: Arc<Sources>,
    lacking: Lacking,
    root_data: OnceLock<Bytes>,
}

enum Step {
    Looked(Looked),
    Downloaded(Download, Option<Arrived>),
}

/// The result of one batch.
struct Looked {
    found: Found,
    /// Whether a block was stored already, or has arrived.
    has_progress: bool,
    /// The blocks of the batch that have links, with these links.
    links: Vec<(LongCid, Vec<LongCid>)>,
    /// The blocks among these whose links are best downloaded, with the gateway to ask.
    gateways: HashMap<LongCid, Arc<dyn ContentSource>>,
}

impl Missing {
    pub(crate) fn new(
        root: Cid,
        depth: PinDepth,
        local: Arc<dyn ContentBlocks>,
        sources: Arc<Sources>,
    ) -> Self {
        let root = cid_format::lengthen(&root);
        let (is_recursive, lacking) = (depth != PinDepth::DIRECT, Lacking::default());
        let search = Search { root, is_recursive, local, sources, lacking, root_data: OnceLock::new() };
        let (downloads, vain_downloads, running, fetched, unavailable) = Default::default();
        let (search, walk, patience) = (Arc::new(search), Walk::new(root, is_recursive), Duration::MAX);
        Self {
            search,
            walk,
            downloads,
            vain_downloads,
            running,
            batch_size: 16,
            fetched,
            patience,
            unavailable,
        }
    }

    pub(crate) fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Returns a cell that gets the last block that no source has sent.
    pub(crate) fn unavailable(&self) -> Arc<Mutex<Option<Unavailable>>> {
        self.unavailable.clone()
    }

    /// Returns the blocks that can be fetched, as they arrive; `None` if there is none. The stream ends with the root, as
    /// an upload does, so that pinning the root releases the blocks.
    pub(crate) async fn fetch(mut self) -> Option<BoxStream<'static, ContentBlock>> {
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
            self.start_steps();
            let left = self.patience.saturating_sub(progressed.elapsed());
            let has_progress = match timeout(left, self.running.next()).await.ok()?? {
                Step::Looked(looked) => self.on_looked(looked),
                Step::Downloaded(download, arrived) => self.on_downloaded(download, arrived),
            };
            if has_progress {
                progressed = Instant::now();
            }
        }
        self.fetched.pop_front()
    }

    fn start_steps(&mut self) {
        let may_download = self.vain_downloads < MAX_VAIN_DOWNLOADS && self.search.sources.has_outside();
        if !may_download {
            self.downloads.drain(..).for_each(|download| self.walk.visit_next(download.into_rest()));
        }
        while self.running.len() < BATCHES_AT_ONCE {
            if let Some(download) = self.downloads.pop() {
                self.running.push(self.search.clone().download(download).boxed());
            } else {
                let mut seen = HashSet::new();
                let batch = self.walk.by_ref().take(self.batch_size).filter(|cid| seen.insert(*cid));
                let batch = Vec::from_iter(batch);
                if batch.is_empty() {
                    break;
                }
                self.running.push(self.search.clone().look(batch, may_download).boxed());
            }
        }
    }

    /// Returns whether the walk has made progress.
    fn on_looked(&mut self, Looked { found, has_progress, links, gateways }: Looked) -> bool {
        self.walk.visit_next(found.postponed);
        for (cid, links) in links.into_iter().rev() {
            if !self.walk.note_followed(&cid) {
                continue;
            }
            match gateways.get(&cid).and_then(|gateway| Download::new(&**gateway, cid)) {
                Some(mut download) => {
                    download.want(links);
                    self.downloads.push(download);
                }
                None => self.walk.visit_next(links),
            }
        }
        let bytes: usize = found.blocks.iter().map(|block| block.data.len()).sum();
        if let Some(fitting) = (BATCH_BYTES * found.blocks.len()).checked_div(bytes) {
            // Grow slowly: the small blocks that hold the links come before the large ones that hold the data.
            self.batch_size = fitting.clamp(1, MAX_BATCH.min(2 * self.batch_size));
        }
        self.fetched.extend(found.blocks);
        if let Some(&cid) = found.missing.first() {
            if found.failure.is_some() {
                // Going on would flood a source that is overloaded. The caller tries again after a pause.
                self.walk.stop();
                self.downloads.clear();
                self.running.clear();
            }
            *self.unavailable.lock() = Some(Unavailable { cid, failure: found.failure });
        }
        has_progress
    }

    /// Returns whether the walk has made progress.
    fn on_downloaded(&mut self, mut download: Download, arrived: Option<Arrived>) -> bool {
        let Some(Arrived { block, is_stored }) = arrived else {
            self.vain_downloads = if download.has_worked { 0 } else { self.vain_downloads + 1 };
            self.walk.visit_next(download.into_rest());
            return false;
        };
        let links = self.search.links_of(&block.cid, &block.data);
        if !links.is_empty() && self.walk.note_followed(&block.cid) {
            download.want(links);
        }
        self.fetched.extend((!is_stored).then_some(block));
        self.running.push(self.search.clone().download(download).boxed());
        true
    }
}

impl Search {
    async fn look(self: Arc<Self>, cids: Vec<LongCid>, may_download: bool) -> Step {
        let (mut links, mut missing) = (Vec::new(), Vec::new());
        // A lookup for each block would keep many threads busy, and the allocator keeps some MiB for each thread.
        let known = self.local.known_missing(&cids).await.unwrap_or_else(|_| vec![false; cids.len()]);
        let look =
            async |(cid, is_missing)| (cid, if is_missing { None } else { self.stored_links(cid).await });
        let mut looks = stream::iter(cids.into_iter().zip(known)).map(look).buffered(LOOKS_AT_ONCE);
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
        let stored = links.iter().filter(|(_, links)| !links.is_empty()).count();
        links.extend(found.blocks.iter().map(|block| (block.cid, self.links_of(&block.cid, &block.data))));
        let has_progress = !links.is_empty();
        links.retain(|(_, links)| !links.is_empty());
        let mut gateways = HashMap::new();
        if may_download {
            gateways.extend(self.worth_a_download(&links[..stored], None).await);
            if found.gateway.is_some() {
                gateways.extend(self.worth_a_download(&links[stored..], found.gateway.clone()).await);
            }
        }
        Step::Looked(Looked { found, has_progress, links, gateways })
    }

    /// Picks those of `parents` whose last link is not stored, if that is to come from a gateway. Unless a `gateway` has just
    /// sent the parents, a search for one such link finds that out.
    async fn worth_a_download(
        &self,
        parents: &[(LongCid, Vec<LongCid>)],
        mut gateway: Option<Arc<dyn ContentSource>>,
    ) -> Vec<(LongCid, Arc<dyn ContentSource>)> {
        let mut picked = Vec::new();
        for (parent, links) in parents {
            if let Some(&last) = links.last()
                && matches!(self.local.has_block(last).await, Ok(false))
            {
                if gateway.is_none() {
                    gateway = self.sources.search(vec![last], &self.lacking).await.gateway;
                }
                let Some(gateway) = &gateway else { break };
                picked.push((*parent, gateway.clone()));
            }
        }
        picked
    }

    async fn download(self: Arc<Self>, mut download: Download) -> Step {
        let arrived = download.next(&*self.local, &self.sources).await;
        Step::Downloaded(download, arrived)
    }

    /// Returns the links of a stored block; `None` if it is not stored. If the store fails, the block counts as missing, and
    /// storing it reports the failure.
    async fn stored_links(&self, cid: LongCid) -> Option<Vec<LongCid>> {
        match cid_format::inlined(&cid) {
            Some(inlined) => Some(self.links_of(&cid, &Bytes::copy_from_slice(inlined))),
            None if cid == self.root || may_link(&cid) => {
                Some(self.links_of(&cid, &self.local.get_block(cid).await.ok()??))
            }
            None => self.local.has_block(cid).await.ok()?.then(Vec::new),
        }
    }

    /// A block whose links cannot be read counts as having none. Pinning it reports what is wrong.
    fn links_of(&self, cid: &LongCid, data: &Bytes) -> Vec<LongCid> {
        if *cid == self.root {
            _ = self.root_data.set(data.clone());
        }
        if self.is_recursive { links(cid, data).unwrap_or_default() } else { Vec::new() }
    }
}
