//! An IPFS daemon or embedded node, together with the fetching of the blocks that it cannot get by itself.

mod assemble;
mod new_bytes;
mod oversize;
mod progress;
mod repairing;
mod rot;
mod strangers;

pub use strangers::Strangers;

use crate::{
    ContentPeers, ContentReader, OutsideSources, ReadSession, car_pieces::CarPieces, missing::Missing,
    small_pins::SmallPins, small_pins::links_if_small,
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::ports::ipfs_connector::{DeniedBlocks, KeptDag, PinAuthor};
use cluster_core::{
    Backoff, Multiaddr, PeerId, PinDepth, UnixMillis,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, ContentSource, IpfsConnector, KeptBlocks,
        content::UploadMessage,
        ipfs_connector::{
            ContentBlock, GcItem, IpfsError, IpfsId, IpfsPin, IpfsPinRequest, IpfsPinStatus, PinProgress,
            ProgressSink, RepoStat,
        },
    },
};
use cluster_unixfs::{
    LongCid, cid_format,
    links::stated_size,
    read::{Resolver, Step},
};
use futures_util::{FutureExt, StreamExt, future::OptionFuture, stream};
use progress::Progress;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The pauses between searches for a block that nobody has. Often another peer is about to have it.
const SEARCHES: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(5) };

/// How long Kubo must make no progress with a pin before the nodes are searched for what it lacks.
const STALLS: Backoff = Backoff { first: Duration::from_secs(2), max: Duration::from_secs(30) };

/// The root of a larger pin is fetched twice rather than stored alone, which would make the node walk all that it has of the DAG.
const LARGE_PIN: u64 = 16 << 20;

/// Wraps a connector, so that its pins get their blocks from the other peers.
pub struct FetchingConnector {
    inner: Arc<dyn IpfsConnector>,
    /// Takes the blocks that a read session has verified.
    verified: Arc<dyn ContentBlocks>,
    reader: Arc<ContentReader>,
    peers: ContentPeers,
    kind: Kind,
    pieces: CarPieces,
    strangers: Option<Strangers>,
    /// `None` with Kubo.
    small: Option<SmallPins>,
    measured: oversize::Measured,
}

enum Kind {
    Kubo(Arc<rot::Rot>),
    /// An embedded node, how long its pins may make no progress, and its gateways.
    Node(Duration, OutsideSources),
}

/// What has come of pinning content as a small pin.
enum Small {
    Pinned,
    /// The content `is_new` if its root was not stored before.
    Not {
        is_new: bool,
    },
}

impl FetchingConnector {
    /// Supplies Kubo with the blocks that are on embedded nodes. It gets the others by itself. `reader` must read from
    /// `inner` and `peers`.
    pub fn kubo(inner: Arc<dyn IpfsConnector>, reader: Arc<ContentReader>, peers: ContentPeers) -> Self {
        let pieces = CarPieces::new(inner.clone());
        let (strangers, small, measured) = Default::default();
        Self {
            verified: inner.clone(),
            kind: Kind::Kubo(Arc::new(rot::Rot::new(inner.clone(), reader.clone()))),
            inner,
            reader,
            peers,
            pieces,
            strangers,
            small,
            measured,
        }
    }

    /// Supplies an embedded node from all peers and from `gateways`. A pin fails after `pin_timeout` without a new block.
    pub fn node(
        inner: Arc<dyn IpfsConnector>,
        reader: Arc<ContentReader>,
        peers: ContentPeers,
        gateways: Vec<Arc<dyn ContentSource>>,
        pin_timeout: Duration,
        concurrent_pins: usize,
    ) -> Self {
        Self {
            small: Some(SmallPins::new(reader.clone(), concurrent_pins)),
            kind: Kind::Node(pin_timeout, gateways.into_iter().collect()),
            ..Self::kubo(inner, reader, peers)
        }
    }

    /// Stores the fetched blocks of pins through `verified`, a handle of the same store that does not hash them again.
    #[must_use]
    pub fn with_store_for_verified(self, verified: Arc<dyn ContentBlocks>) -> Self {
        Self { verified, ..self }
    }

    /// Opens a session on the sources that the store cannot reach by itself.
    fn session(&self, root: Option<LongCid>) -> ReadSession {
        let session = self.reader.session(root).uncached().only_remote();
        match &self.kind {
            Kind::Kubo(_) => session.only_nodes(),
            Kind::Node(_, gateways) => session.with_outside(Some(gateways.clone())),
        }
    }

    fn session_for(&self, IpfsPinRequest { cid, holders, .. }: &IpfsPinRequest) -> ReadSession {
        let session = self.session(Some(cid_format::lengthen(cid))).with_allocations(&holders.allocations);
        session.background(self.peers.priority_of(holders))
    }

    /// Stores the missing blocks of a pin on the node.
    async fn store_missing(
        &self,
        root: Cid,
        blocks: BoxStream<'static, ContentBlock>,
        progress: &Progress,
    ) -> Result<(), IpfsError> {
        let Some(blocks) = self.unless_too_large(root, blocks, progress).await? else { return Ok(()) };
        self.verified.put_blocks(progress.counting(blocks)).await
    }

    fn missing(&self, request: &IpfsPinRequest, session: &ReadSession, progress: &Progress) -> Missing {
        Missing::new(request.cid, request.depth, self.inner.clone(), session)
            .with_last_source(progress.last_source.clone())
    }

    async fn fetch_and_pin(&self, request: IpfsPinRequest, progress: Progress) -> Result<(), IpfsError> {
        let is_new = match Box::pin(self.pin_if_small(&request, &progress)).await? {
            Small::Pinned => return Ok(()),
            Small::Not { is_new } => is_new,
        };
        let _turn =
            OptionFuture::from(self.small.as_ref().map(|small| small.turns_of_others.acquire())).await;
        let attempt = || match self.kind {
            Kind::Kubo(_) => self.pin_on_kubo(request.clone(), progress.clone()).boxed(),
            Kind::Node(limit, _) => {
                self.pin_in_turn(request.clone(), progress.clone(), limit, is_new).boxed()
            }
        };
        self.pieces.pin(&request, || progress.reports(), attempt).await
    }

    /// Pins small content on a node together with other pins, if it is stored or the peers have it.
    async fn pin_if_small(&self, request: &IpfsPinRequest, progress: &Progress) -> Result<Small, IpfsError> {
        let Some(small) = self.small.as_ref().filter(|_| cid_format::inlined(&request.cid).is_none()) else {
            return Ok(Small::Not { is_new: false });
        };
        let cid = cid_format::lengthen(&request.cid);
        let root = self.inner.get_block(cid).await?;
        let not_small = Small::Not { is_new: root.is_none() && !self.inner.awaits_disk() };
        let blocks = match root {
            // Below any link there may be a large DAG, whose walk would hold up the other pins.
            Some(data) => links_if_small(&ContentBlock { cid, data }, request.depth)
                .filter(Vec::is_empty)
                .map(|_| Vec::new()),
            // The root may be on that disk.
            None if self.inner.awaits_disk() => None,
            None => small.fetch(request, self.peers.priority_of(&request.holders)).await,
        };
        let is_large = |root: &ContentBlock| {
            stated_size(&root.cid, &root.data) > LARGE_PIN && request.depth != PinDepth::DIRECT
        };
        let Some(blocks) = blocks.filter(|blocks| !blocks.last().is_some_and(is_large)) else {
            return Ok(not_small);
        };
        match self.inner.pin_with(request.clone(), blocks, progress.sink()).await {
            Err(IpfsError::MissingBlock(_)) => Ok(not_small),
            ended => ended.map(|()| Small::Pinned),
        }
    }

    async fn pin_on_node(
        &self,
        session: &ReadSession,
        request: IpfsPinRequest,
        progress: Progress,
        limit: Duration,
        mut is_new: bool,
    ) -> Result<(), IpfsError> {
        progress.report(PinProgress::default());
        let root = cid_format::lengthen(&request.cid);
        loop {
            // The attempt as a small pin has brought the root, and found more to be missing.
            let has_failed = is_new && self.inner.has_block(root).await?;
            let missing = match has_failed {
                true => None,
                false => match self.inner.pin(request.clone(), progress.sink()).await {
                    Err(IpfsError::MissingBlock(cid)) => Some(*cid),
                    ended => return ended,
                },
            };
            // A new version finds its unchanged folders stored. If one is incomplete, the pin fails again.
            let skips = std::mem::take(&mut is_new) || missing == Some(root);
            let walk = if skips { session.clone().skipping_stored() } else { session.clone() };
            match (self.missing(&request, &walk, &progress).with_patience(limit).fetch().await, missing) {
                (Some(blocks), _) => self.store_missing(request.cid, blocks, &progress).await?,
                (None, Some(cid)) => self.await_block(session, cid, limit).await?,
                (None, None) => {}
            }
        }
    }

    /// Searches for one block again and again, until it is stored.
    async fn await_block(
        &self,
        session: &ReadSession,
        cid: LongCid,
        limit: Duration,
    ) -> Result<(), IpfsError> {
        let began = Instant::now();
        for searches in 1.. {
            if self.inner.has_block(cid).await? {
                break;
            }
            let found = match cid_format::built_in(&cid) {
                Some(data) => Ok(data.into()),
                None => session.get(cid).await,
            };
            if let Ok(data) = found {
                return self.inner.put_blocks(stream::iter([ContentBlock { cid, data }]).boxed()).await;
            }
            let left = limit.checked_sub(began.elapsed()).ok_or_else(|| IpfsError::NobodyHas(cid.into()))?;
            sleep(SEARCHES.after(searches).min(left)).await;
        }
        Ok(())
    }

    async fn pin_on_kubo(&self, request: IpfsPinRequest, progress: Progress) -> Result<(), IpfsError> {
        let mut has_failed = false;
        loop {
            // Kubo's own attempt is dropped once a node sends something: it would not notice the new blocks.
            let fetched = tokio::select! {
                biased;
                ended = self.inner.pin(request.clone(), progress.sink()) => Err(ended),
                blocks = self.when_kubo_is_stuck(&request, &progress) => Ok(blocks),
            };
            let blocks = match fetched {
                Ok(blocks) => blocks,
                // Kubo may give up before the walk has reached what it lacks, at once if it is offline.
                Err(Err(error @ (IpfsError::Stalled { .. } | IpfsError::Api { .. })))
                    if !has_failed && self.session(None).has_sources() =>
                {
                    has_failed = true;
                    Box::pin(self.missing(&request, &self.session_for(&request), &progress).fetch())
                        .await
                        .ok_or(error)?
                }
                Err(ended) => return ended,
            };
            self.inner.put_blocks(progress.counting(blocks)).await?;
        }
    }

    /// Waits until Kubo lacks the root or stalls, and a peer that it cannot fetch from has a block that it lacks.
    async fn when_kubo_is_stuck(
        &self,
        request: &IpfsPinRequest,
        progress: &Progress,
    ) -> BoxStream<'static, ContentBlock> {
        let mut pause = SEARCHES.first;
        let mut stalls = 0;
        let mut reports = progress.reports();
        loop {
            sleep(pause).await;
            // Fetching what is new is cheap. A full walk reads everything that Kubo has of the DAG, so it waits for a stall.
            let has_stalled =
                pause >= STALLS.first && std::mem::replace(&mut reports, progress.reports()) == reports;
            let has_nodes = self.session(None).has_sources();
            let lacks_root = has_nodes
                && matches!(self.inner.has_block(cid_format::lengthen(&request.cid)).await, Ok(false));
            let session = (lacks_root || has_stalled).then(|| self.session_for(request));
            let session = session.map(|session| {
                if has_stalled { session.with_relayed_kubos() } else { session.skipping_stored() }
            });
            if let Some(session) = session.filter(ReadSession::has_sources)
                && let Some(blocks) = Box::pin(self.missing(request, &session, progress).fetch()).await
            {
                return blocks;
            }
            stalls += u32::from(has_stalled);
            pause = if lacks_root { SEARCHES.longer(pause) } else { STALLS.after(stalls) };
        }
    }

    async fn resolve_on_kubo(&self, path: String) -> Result<Cid, IpfsError> {
        loop {
            let from_node = async {
                let mut pause = SEARCHES.first;
                loop {
                    sleep(pause).await;
                    if let Some(block) = self.lacking_on_path(&path).await {
                        return block;
                    }
                    pause = SEARCHES.longer(pause);
                }
            };
            // As with a pin, Kubo begins anew once it has the block.
            let ended = tokio::select! {
                biased;
                ended = self.inner.resolve(path.clone()) => Err(ended),
                block = from_node => Ok(block),
            };
            let block = match ended {
                Ok(block) => block,
                Err(Err(error @ IpfsError::Api { .. })) => self.lacking_on_path(&path).await.ok_or(error)?,
                Err(ended) => return ended,
            };
            self.inner.put_blocks(stream::iter([block]).boxed()).await?;
        }
    }

    /// Gets the first block on `path` that Kubo lacks from the nodes. What is wrong with a path is left for Kubo to say.
    async fn lacking_on_path(&self, path: &str) -> Option<ContentBlock> {
        let (namespace, rest) = path.trim_start_matches('/').split_once('/')?;
        let (root, names) = rest.split_once('/').filter(|_| self.session(None).has_sources())?;
        let root = match namespace {
            "ipns" => cid_format::lengthen(&self.inner.resolve(format!("/ipns/{root}")).await.ok()?),
            _ => root.parse().ok()?,
        };
        let mut resolver = Resolver::new(&root, names);
        loop {
            match resolver.step().ok()? {
                Step::Need(cid) => match self.inner.get_block(cid).await.ok()? {
                    Some(block) => resolver.supply(block).ok()?,
                    None => {
                        return Some(ContentBlock {
                            cid,
                            data: self.session(Some(root)).get(cid).await.ok()?,
                        });
                    }
                },
                Step::Ready(_) => {}
                Step::End => return None,
            }
        }
    }

    async fn resolve_on_node(&self, path: String, limit: Duration) -> Result<Cid, IpfsError> {
        let session = &self.reaching_strangers(self.session(None), &[]);
        loop {
            match self.inner.resolve(path.clone()).await {
                Err(IpfsError::MissingBlock(cid)) => self.await_block(session, *cid, limit).await?,
                ended => return ended,
            }
        }
    }
}

impl ContentBlocks for FetchingConnector {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        self.inner.has_block(cid)
    }

    fn known_stored(&self, cids: &[LongCid]) -> BoxFuture<'_, Option<Vec<bool>>> {
        self.inner.known_stored(cids)
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>> {
        self.inner.get_block(cid)
    }

    fn get_blocks(&self, cids: Vec<LongCid>, bytes: usize) -> BoxFuture<'_, Result<Vec<Bytes>, IpfsError>> {
        self.inner.get_blocks(cids, bytes)
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        match &self.kind {
            Kind::Kubo(rot) => Box::pin(rot.upload(messages, |messages| self.pieces.upload(messages))),
            Kind::Node(..) => Box::pin(self.pieces.upload(messages)),
        }
    }

    fn upload_unpinned(
        &self,
        messages: BoxStream<'static, UploadMessage>,
    ) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.inner.upload_unpinned(messages)
    }
}

impl IpfsConnector for FetchingConnector {
    fn pin(&self, request: IpfsPinRequest, sink: ProgressSink) -> BoxFuture<'_, Result<(), IpfsError>> {
        let progress = Progress::new(sink);
        Box::pin(async move {
            let was_late = self.awaits_disk();
            match self.fetch_and_pin(request, progress).await {
                // The room comes back with the disk. A lack of it would move the pin, or take it out of a follower's share.
                Err(error) if error.is_no_room() && (was_late || self.awaits_disk()) => {
                    Err(IpfsError::DiskLate)
                }
                ended => ended,
            }
        })
    }

    fn resolve(&self, path: String) -> BoxFuture<'_, Result<Cid, IpfsError>> {
        match self.kind {
            Kind::Kubo(_) => Box::pin(self.resolve_on_kubo(path)),
            Kind::Node(limit, _) => Box::pin(self.resolve_on_node(path, limit)),
        }
    }

    fn id(&self) -> BoxFuture<'_, Result<IpfsId, IpfsError>> {
        self.inner.id()
    }

    fn keep_dag(&self, root: LongCid, denied: DeniedBlocks) -> BoxFuture<'_, Result<KeptDag, IpfsError>> {
        Box::pin(self.assemble(root, denied))
    }

    fn fetch_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Bytes, IpfsError>> {
        Box::pin(self.fetch_from_outside(cid))
    }

    fn unpin(&self, cid: Cid) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.inner.unpin(cid)
    }

    fn pin_status(&self, cid: Cid, depth: PinDepth) -> BoxFuture<'_, Result<IpfsPinStatus, IpfsError>> {
        self.inner.pin_status(cid, depth)
    }

    fn pin_author(&self, cid: Cid) -> BoxFuture<'_, Result<PinAuthor, IpfsError>> {
        self.inner.pin_author(cid)
    }

    fn held(&self, pins: Vec<IpfsPin>) -> BoxFuture<'_, Result<Vec<IpfsPin>, IpfsError>> {
        self.inner.held(pins)
    }

    fn pin_ls(&self, kind: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>> {
        self.inner.pin_ls(kind)
    }

    fn swarm_connect(&self, address: Multiaddr) -> BoxFuture<'_, Result<(), IpfsError>> {
        self.inner.swarm_connect(address)
    }

    fn swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>, IpfsError>> {
        self.inner.swarm_peers()
    }

    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>> {
        self.reader.clear_cache();
        self.inner.collect_garbage()
    }

    fn denies(&self, cid: LongCid) -> BoxFuture<'_, bool> {
        self.inner.denies(cid)
    }

    fn kept_blocks(&self) -> Option<&dyn KeptBlocks> {
        self.inner.kept_blocks()
    }

    fn verified_at(&self) -> Option<UnixMillis> {
        self.inner.verified_at()
    }

    fn repair(&self, cid: Cid, depth: PinDepth) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(self.repair_copy(cid, depth))
    }

    fn are_intact(&self, cids: Vec<LongCid>) -> BoxFuture<'_, Result<Vec<bool>, IpfsError>> {
        Box::pin(self.check_blocks(cids))
    }

    fn unclaimed_bytes(&self) -> u64 {
        self.inner.unclaimed_bytes()
    }

    fn discard_unclaimed(&self) -> BoxFuture<'_, Result<u64, IpfsError>> {
        self.inner.discard_unclaimed()
    }

    fn awaits_disk(&self) -> bool {
        self.inner.awaits_disk()
    }

    fn new_bytes(&self, cid: Cid) -> BoxFuture<'_, Option<u64>> {
        Box::pin(self.estimate_new_bytes(cid))
    }

    fn unshared_bytes(&self, cid: Cid) -> BoxFuture<'_, Option<u64>> {
        self.inner.unshared_bytes(cid)
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat, IpfsError>> {
        self.inner.repo_stat()
    }

    fn config_value(&self, name: String) -> BoxFuture<'_, Result<Option<String>, IpfsError>> {
        self.inner.config_value(name)
    }
}
