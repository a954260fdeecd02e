//! Walks a DAG, and fetches the blocks that are not stored.

use crate::{
    download::{Arrived, Download},
    read::{Found, Origin, ReadAhead, ReadFailure, ReadSession},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PinDepth,
    ports::{
        BoxStream, ContentBlocks,
        content::{ContentBlock, DagScope, HolderWalk, SourceError},
        ipfs_connector::FetchSource,
    },
};
use cluster_unixfs::{LongCid, Walk, cid_format, links::links};
use futures_util::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::time::Instant;

/// After this many downloads in a row that brought nothing, the walk takes its gateways to send only single blocks.
const MAX_VAIN_DOWNLOADS: u32 = 3;

/// The blocks of one DAG that are not stored.
pub(crate) struct Missing {
    root: LongCid,
    root_data: Arc<OnceLock<Bytes>>,
    local: Arc<dyn ContentBlocks>,
    session: ReadSession,
    ahead: ReadAhead,
    walk: Walk,
    /// It stands for its links in `walk`.
    download: Option<Download>,
    vain_downloads: u32,
    /// The walk ends at a missing block if it has found none, stored or fetched, for this long.
    patience: Duration,
    unavailable: Arc<Mutex<Option<Unavailable>>>,
    last_source: LastSource,
}

/// Gets the source of each block just before the block is passed on.
pub(crate) type LastSource = Arc<Mutex<Option<FetchSource>>>;

/// A block that no source has sent.
#[derive(Debug, Clone)]
pub struct Unavailable {
    /// CID of the block.
    pub cid: LongCid,
    /// Why not, unless the sources simply lack it.
    pub failure: Option<SourceError>,
}

impl Missing {
    /// `session` is one for `root`, and reads from `local` first.
    pub(crate) fn new(
        root: Cid,
        depth: PinDepth,
        local: Arc<dyn ContentBlocks>,
        session: &ReadSession,
    ) -> Self {
        let root = cid_format::lengthen(&root);
        let is_recursive = depth != PinDepth::DIRECT;
        let session = session.clone().filling_store();
        let mut ahead = session.read_ahead(&root, depth.into());
        if session
            .outside
            .iter()
            .flat_map(|all| all.sources.iter())
            .any(|source| source.fetch_dag(root).is_some())
        {
            // Below the other blocks, a download may be better.
            ahead.follows = |origin| match origin {
                Origin::Outside(_, source) => source.fetch_dag(LongCid::default()).is_none(),
                origin => matches!(origin, Origin::Peer(..)),
            };
        }
        let (root_data, download, vain_downloads, unavailable, last_source) = Default::default();
        let walk = Walk::new(root, is_recursive);
        let patience = Duration::MAX;
        Self {
            root,
            root_data,
            local,
            session,
            ahead,
            walk,
            download,
            vain_downloads,
            patience,
            unavailable,
            last_source,
        }
    }

    pub(crate) fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    pub(crate) fn with_last_source(self, last_source: LastSource) -> Self {
        Self { last_source, ..self }
    }

    /// Returns a cell that gets the last block that no source has sent.
    pub(crate) fn unavailable(&self) -> Arc<Mutex<Option<Unavailable>>> {
        self.unavailable.clone()
    }

    /// Returns the blocks that can be fetched, as they arrive; `None` if there is none. The stream ends with the root, as
    /// an upload does, so that pinning the root releases the blocks.
    pub(crate) async fn fetch(mut self) -> Option<BoxStream<'static, ContentBlock>> {
        let first = Box::pin(self.next()).await?;
        let cid = self.root;
        let data = self.root_data.clone();
        let rest = stream::unfold(Box::new(self), async |mut missing| Some((missing.next().await?, missing)));
        let root =
            async move { stream::iter(data.get().map(|data| ContentBlock { cid, data: data.clone() })) };
        Some(stream::iter([first]).chain(rest).chain(root.flatten_stream()).boxed())
    }

    async fn next(&mut self) -> Option<ContentBlock> {
        let mut progressed = Instant::now();
        loop {
            if let Some(block) = self.next_downloaded().await {
                return Some(block);
            }
            let cid = self.walk.next()?;
            match self.ahead.find(cid).await {
                Ok(Found { data, origin }) => {
                    self.follow(cid, &data, &origin).await;
                    if !matches!(origin, Origin::Local) {
                        *self.last_source.lock() = origin.source();
                        return Some(ContentBlock { cid, data });
                    }
                    progressed = Instant::now();
                }
                Err(failure) => {
                    let failure = if let ReadFailure::Source(error) = failure { Some(error) } else { None };
                    // Going on would flood a source that is overloaded. The caller tries again after a backoff.
                    if failure.is_some() || progressed.elapsed() >= self.patience {
                        self.walk.stop();
                    }
                    *self.unavailable.lock() = Some(Unavailable { cid, failure });
                }
            }
        }
    }

    async fn follow(&mut self, cid: LongCid, data: &Bytes, origin: &Origin) {
        if cid == self.root {
            _ = self.root_data.set(data.clone());
        }
        let links = self.new_links(&cid, data);
        if let Some(&last) = links.last().filter(|_| !(self.ahead.follows)(origin)) {
            self.download = self.begin_download(cid, last, origin.clone()).await;
            match &mut self.download {
                Some(download) => return download.want(links),
                None => self.ahead.prepend(&links, &DagScope::All),
            }
        }
        self.walk.visit_next(links);
    }

    /// A block whose links cannot be read counts as having none. Pinning it reports what is wrong.
    fn new_links(&mut self, cid: &LongCid, data: &Bytes) -> Vec<LongCid> {
        let links = self.walk.needs_bytes_of(cid).then(|| links(cid, data).ok()).flatten();
        links.filter(|links| !links.is_empty() && self.walk.note_followed(cid)).unwrap_or_default()
    }

    /// Downloads what is below `parent` if its `last` link is not stored, and is to come from a gateway.
    async fn begin_download(
        &mut self,
        parent: LongCid,
        last: LongCid,
        mut origin: Origin,
    ) -> Option<Download> {
        if self.vain_downloads >= MAX_VAIN_DOWNLOADS || self.local.has_block(last).await.ok()? {
            return None;
        }
        if let Origin::Local = origin {
            origin = self.session.find(last, HolderWalk::default()).await.ok()?.origin;
        }
        let Origin::Outside(_, gateway) = origin else { return None };
        Download::new(&*gateway, parent)
    }

    async fn next_downloaded(&mut self) -> Option<ContentBlock> {
        let mut download = self.download.take()?;
        while let Some(Arrived { block, is_stored }) = download.next(&*self.local, &self.session).await {
            download.want(self.new_links(&block.cid, &block.data));
            if !is_stored {
                *self.last_source.lock() = Some(FetchSource::Outside(download.gateway.clone()));
                self.download = Some(download);
                return Some(block);
            }
        }
        self.vain_downloads = if download.has_worked { 0 } else { self.vain_downloads + 1 };
        let rest = download.into_rest();
        self.ahead.prepend(&rest, &DagScope::All);
        self.walk.visit_next(rest);
        None
    }
}
