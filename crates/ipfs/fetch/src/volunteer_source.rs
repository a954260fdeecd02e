//! What a volunteer gives to other peers from its Kubo: only the [blocks that the cluster has shown it](ShownBlocks).

use crate::{ContentPeers, LocalSource, PeerDirectory};
use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, ContentExchange, ContentSource,
        content::{BlockReply, BlockRequest, SourceError, UploadMessage},
        ipfs_connector::IpfsError,
    },
    shown_blocks::ShownBlocks,
};
use cluster_runtime::blocking;
use cluster_unixfs::{LongCid, cid_format};
use parking_lot::Mutex;
use std::{collections::HashSet, fmt, sync::Arc, time::Duration};
use tokio::time::timeout;

/// How long a writer may take to show blocks. A spot check waits 20 s.
const SHOW_LIMIT: Duration = Duration::from_secs(8);

/// A volunteer's Kubo, in which the other blocks seem to be missing.
struct OnlyShown {
    kubo: Arc<dyn ContentBlocks>,
    shown: ShownBlocks,
}

impl OnlyShown {
    /// An unreadable list has no block.
    async fn is_shown(&self, cid: LongCid) -> bool {
        let shown = self.shown.clone();
        let is_listed = async || matches!(blocking(move || shown.contains(&[cid])).await, Ok(Ok(found)) if found == [true]);
        cid_format::inlined(&cid).is_some() || is_listed().await
    }
}

impl ContentBlocks for OnlyShown {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(async move { Ok(self.is_shown(cid).await && self.kubo.has_block(cid).await?) })
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>> {
        Box::pin(
            async move { if self.is_shown(cid).await { self.kubo.get_block(cid).await } else { Ok(None) } },
        )
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.kubo.upload(messages)
    }
}

/// Answers the requests of other peers. Kubo fetches most content by itself, so a writer is asked to show a block when
/// somebody first wants it.
pub struct VolunteerSource {
    blocks: Arc<OnlyShown>,
    local: LocalSource,
    peers: ContentPeers,
    is_trusted: Arc<dyn Fn(&PeerId) -> bool + Send + Sync>,
    /// The blocks that writers are being asked for. Two volunteers that trust each other would otherwise ask in a circle.
    asked: Mutex<HashSet<LongCid>>,
}

/// Takes its blocks off [`VolunteerSource::asked`], also when the request is dropped.
struct Asking<'a> {
    all: &'a Mutex<HashSet<LongCid>>,
    cids: Vec<LongCid>,
}

impl Drop for Asking<'_> {
    fn drop(&mut self) {
        self.all.lock().retain(|cid| !self.cids.contains(cid));
    }
}

impl VolunteerSource {
    /// Serves the blocks of `kubo` that are `shown`, or that a trusted one of `peers` shows now.
    pub fn new(
        kubo: Arc<dyn ContentBlocks>,
        shown: ShownBlocks,
        peers: ContentPeers,
        is_trusted: Arc<dyn Fn(&PeerId) -> bool + Send + Sync>,
    ) -> Self {
        let blocks = Arc::new(OnlyShown { kubo, shown });
        Self { local: LocalSource(blocks.clone()), blocks, peers, is_trusted, asked: Mutex::default() }
    }

    /// Lets the writers show the first few of `cids` that are stored. Fails if the very first stays hidden, so that a spot check does
    /// not take it for lost.
    async fn clear(&self, cids: &[LongCid]) -> Result<(), SourceError> {
        let mut hidden = Vec::new();
        for cid in cids {
            if !self.blocks.is_shown(*cid).await && self.blocks.kubo.has_block(*cid).await.unwrap_or(false) {
                hidden.push(*cid);
            }
        }
        let Some(first_hidden) = hidden.first().copied() else { return Ok(()) };
        hidden.retain(|cid| self.asked.lock().insert(*cid));
        let asking = Asking { all: &self.asked, cids: hidden };
        self.ask_writers(asking.cids.clone()).await;
        if cids.first() == Some(&first_hidden) && !self.blocks.is_shown(first_hidden).await {
            return Err(SourceError(
                "a volunteer gives only the blocks that the cluster has shown it".to_owned(),
            ));
        }
        Ok(())
    }

    async fn ask_writers(&self, mut hidden: Vec<LongCid>) {
        let mut writers = self.peers.sources(false);
        writers.retain(|peer| (self.is_trusted)(peer) && !self.peers.is_follower(peer));
        for writer in writers {
            if hidden.is_empty() {
                return;
            }
            let Ok(Ok(answers)) = timeout(SHOW_LIMIT, self.peers.source(writer).fetch(&hidden)).await else {
                continue;
            };
            // No answer of this peer has more blocks than that of the writer.
            let has_all = answers.iter().all(Option::is_some);
            let sent = Vec::from_iter(hidden.iter().copied().zip(answers));
            let shown = self.blocks.shown.clone();
            let note_intact = move || {
                let is_intact = |cid: &LongCid, data: &Bytes| cid_format::matches(cid, data) == Some(true);
                let intact = Vec::from_iter(
                    sent.into_iter().filter_map(|(cid, data)| is_intact(&cid, &data?).then_some(cid)),
                );
                shown.add(&intact).map(|()| intact)
            };
            let Ok(Ok(intact)) = blocking(note_intact).await else { return };
            if has_all && !intact.is_empty() {
                return;
            }
            hidden.retain(|cid| !intact.contains(cid));
        }
    }
}

impl fmt::Display for VolunteerSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.local.fmt(f)
    }
}

impl ContentSource for VolunteerSource {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            self.clear(cids).await?;
            self.local.fetch(cids).await
        })
    }

    fn request<'a>(&'a self, request: &'a BlockRequest) -> BoxFuture<'a, Result<BlockReply, SourceError>> {
        Box::pin(async move {
            self.clear(&request.cids).await?;
            self.local.request(request).await
        })
    }

    fn probe<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<bool>, SourceError>> {
        self.local.probe(cids)
    }
}
