//! The node's implementation of the ports. It moves all work to threads that may block.

mod changes;
mod disks;
mod public;
mod roots;
mod threads;
mod upload;

use crate::{
    NodeConfig, NodeFigures, PublicHost,
    store::{BlockStore, Cancel, Change, Result, failed},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::ports::ipfs_connector::{DeniedBlocks, KeptDag};
use cluster_core::{
    Multiaddr, PeerId, PinDepth, UnixMillis,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, Datastore, IpfsConnector, KeptBlocks,
        content::UploadMessage,
        datastore::{Durability, StoreError},
        ipfs_connector::{
            ContentBlock, GcItem, IpfsError, IpfsId, IpfsPin, IpfsPinRequest, IpfsPinStatus, ProgressSink,
            RepoStat,
        },
        kept_blocks::KeptStream,
        kept_roots::KeptRoots,
    },
};
use cluster_unixfs::LongCid;
use futures_util::{FutureExt, StreamExt, TryStreamExt, future, stream};
use std::sync::{Arc, OnceLock, Weak};
use tokio::sync::{Mutex, OwnedMutexGuard, RwLock, Semaphore, mpsc};

/// How many threads may read for the node at once, and how many may write.
const THREADS: usize = 8;

/// The embedded IPFS node. Clones are handles of the same node.
#[derive(Clone)]
pub struct Node {
    pub(crate) store: Arc<BlockStore>,
    pub(crate) public: Arc<OnceLock<Weak<dyn PublicHost>>>,
    /// Whether the uploads through this handle are known to match their CIDs.
    is_verified: bool,
    threads: Arc<threads::Threads>,
    readers: Arc<Semaphore>,
    writers: Arc<Semaphore>,
    /// For reads that may wait for any disk, and so must not take the turns of the others.
    checkers: Arc<Semaphore>,
    /// For `id`: a node whose readers are all busy must not pass for one that is down.
    liveness: Arc<Semaphore>,
    changes: changes::Changes,
    small_uploads: upload::SmallUploads,
    /// Held by a collection or a round of upkeep. Only one of them runs at a time.
    upkeep: Arc<Mutex<()>>,
    /// Locked for writing while collections are to wait.
    deferral: Arc<RwLock<()>>,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node").field("config", &self.store.config).finish_non_exhaustive()
    }
}

impl Node {
    /// Opens the node, or creates it. `open_index` opens or creates a store in the folder that it is given. Blocks,
    /// for as long as it takes to read the packs if the index has to be built again.
    ///
    /// # Errors
    /// When the disk fails, or a newer release wrote the folder.
    pub fn open<E: Into<StoreError>>(
        config: NodeConfig,
        open_index: impl Fn(&std::path::Path) -> std::result::Result<Arc<dyn Datastore>, E>,
    ) -> Result<Self> {
        let store = Arc::new(BlockStore::open(config, open_index)?);
        // A full disk must not keep the content from being read.
        if let Err(error) = store.restore_roots() {
            tracing::warn!(target: "node", %error, "cannot restore the roots of the file systems");
        }
        let readers = Arc::new(Semaphore::new(THREADS));
        let writers = Arc::new(Semaphore::new(THREADS));
        let public = Arc::<OnceLock<_>>::default();
        let upkeep = Arc::default();
        let deferral = Arc::default();
        let changes = changes::batches(store.clone(), public.clone());
        let small_uploads = upload::batches(store.clone(), public.clone());
        let checkers = Semaphore::new(THREADS / 2).into();
        let liveness = Semaphore::new(1).into();
        Ok(Self {
            store,
            public,
            is_verified: false,
            threads: threads::Threads::new()?.into(),
            readers,
            writers,
            checkers,
            liveness,
            changes,
            small_uploads,
            upkeep,
            deferral,
        })
    }

    /// Returns a handle whose uploads are not hashed. Give it only blocks that this process has verified.
    #[must_use]
    pub fn for_verified_blocks(&self) -> Self {
        Self { is_verified: true, ..self.clone() }
    }

    /// Returns a number that changes whenever a block is removed, lost or hidden; `None` while the node is down. Does not block.
    pub fn epoch(&self) -> Option<u64> {
        self.store.epoch()
    }

    /// Returns how much the node stores. Does not block.
    pub fn figures(&self) -> NodeFigures {
        self.store.figures()
    }

    /// Does what is due: checks the next blocks, and notes which ones have become garbage. Returns the pins that were
    /// found to lack a block. These count as unpinned until they are pinned again. Call this about once a second.
    ///
    /// # Errors
    /// When the disk fails, or a collection is not safe.
    pub async fn upkeep(&self) -> Result<Vec<Cid>> {
        self.run(self.turn_to_collect(), BlockStore::upkeep).await
    }

    /// Returns whether the node may lack pins, because its packs had blocks that its index did not know. It then collects
    /// nothing until [`Node::adopt_pins`] is called.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn has_unknown_pins(&self) -> Result<bool> {
        self.read(BlockStore::has_unknown_pins).await
    }

    /// Records in `store`, and then on the disks that have changed, that the store knows what has happened to their blocks.
    ///
    /// # Errors
    /// When the store or the index fails.
    pub async fn stamp_disks(&self, store: Arc<dyn Datastore>) -> Result<()> {
        self.run(future::ready(()), move |node, _| node.stamp_disks(&*store)).await
    }

    /// Lists the blocks of the uploads that wait for their pins, as raw CIDs.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn uploaded_blocks(&self) -> Result<Vec<LongCid>> {
        self.read(BlockStore::uploaded_blocks).await
    }

    /// Makes collections and the upkeep wait until the result is dropped, as they should until [`Node::adopt_pins`] has run.
    pub fn defer_collections(&self) -> impl Send + use<> {
        self.deferral.clone().try_write_owned()
    }

    /// Tells the node the pins of the pinset, after which they count as known. Calls `next_page` until
    /// it returns `None`, and keeps the blocks of the roots that are not pinned as if an attempt to pin them had failed. No
    /// pin of the node changes during a call of `next_page`, which may block.
    ///
    /// # Errors
    /// When the disk or `next_page` fails. The pins then stay unknown.
    pub async fn adopt_pins(
        &self,
        next_page: impl FnMut() -> Result<Option<Vec<(Cid, PinDepth)>>> + Send + 'static,
    ) -> Result<()> {
        let turn = self.upkeep.clone().lock_owned();
        self.run(turn, move |store, cancel| store.adopt_pins(next_page, cancel)).await
    }

    /// Says that nobody will repair the broken pin `cid`, so that it holds up collections no longer. It still keeps the
    /// blocks that can be reached from its root. If it has lost a link, all garbage becomes unclaimed.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn abandon(&self, cid: Cid) -> Result<()> {
        self.run(self.upkeep.clone().lock_owned(), move |store, _| store.abandon(&cid)).await
    }

    /// Closes the node's files, so that they open quickly. Blocks.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn close(&self) -> Result<()> {
        self.store.close()
    }

    async fn turn_to_collect(&self) -> OwnedMutexGuard<()> {
        drop(self.deferral.read().await);
        self.upkeep.clone().lock_owned().await
    }

    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&BlockStore) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.run(self.readers.clone().acquire_owned(), |store, _| work(store)).await
    }

    async fn check<T: Send + 'static>(
        &self,
        work: impl FnOnce(&BlockStore) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.run(self.checkers.clone().acquire_owned(), |store, _| work(store)).await
    }

    async fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&BlockStore) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.run(self.writers.clone().acquire_owned(), |store, _| work(store)).await
    }

    /// Runs `work` on another thread, which holds `turn` meanwhile. Dropping the future sets the work's [`Cancel`].
    async fn run<T: Send + 'static>(
        &self,
        turn: impl Future<Output: Send + 'static>,
        work: impl FnOnce(&BlockStore, &Cancel) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let store = self.store.clone();
        let cancel = Cancel::default();
        let _cancels = cancel.on_drop();
        let work = Box::new(work);
        self.unless_hanging(async {
            let turn = turn.await;
            self.threads.run(move || (work(&store, &cancel), turn).0).await
        })
        .await
    }
}

fn stopped<T>() -> Result<T> {
    Err(IpfsError::Storage { cause: "the peer is stopping".to_owned() })
}

impl ContentBlocks for Node {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool>> {
        Box::pin(self.read(move |store| store.has(&cid)))
    }

    fn known_stored(&self, cids: &[LongCid]) -> BoxFuture<'_, Option<Vec<bool>>> {
        let cids = cids.to_vec();
        Box::pin(self.read(move |store| cids.iter().map(|cid| store.has(cid)).collect()).map(Result::ok))
    }

    fn known_leaves(&self, cids: &[LongCid]) -> BoxFuture<'_, Vec<bool>> {
        let count = cids.len();
        let cids = cids.to_vec();
        let known = self.read(move |store| cids.iter().map(|cid| store.has_leaf(cid)).collect());
        Box::pin(known.map(move |known| known.unwrap_or_else(|_| vec![false; count])))
    }

    fn checks_reads(&self) -> bool {
        true
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>>> {
        Box::pin(async move {
            // A caller whose blocks all come without a wait would keep the thread.
            tokio::task::consume_budget().await;
            match self.store.get_if_cached(&cid) {
                Some(block) => Ok(Some(block)),
                None => {
                    Box::pin(self.read_from_disk(Some(cid), move |store| store.get_and_remember(&cid))).await
                }
            }
        })
    }

    fn get_blocks(&self, cids: Vec<LongCid>, bytes: usize) -> BoxFuture<'_, Result<Vec<Bytes>>> {
        Box::pin(self.read_from_disk(cids.first().copied(), move |store| store.get_many(&cids, bytes)))
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.store_upload(messages))
    }

    fn upload_unpinned(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.store_unpinned(messages))
    }
}

impl KeptBlocks for Node {
    fn roots(&self) -> Option<&dyn KeptRoots> {
        Some(self)
    }

    fn ended(&self) -> BoxFuture<'_, Result<Vec<KeptStream>>> {
        Box::pin(self.read(BlockStore::ended_uploads))
    }

    fn ended_roots(&self) -> BoxFuture<'_, Result<Vec<(LongCid, UnixMillis)>>> {
        Box::pin(self.write(BlockStore::ended_roots))
    }

    fn release<'a>(&'a self, stream: &'a KeptStream) -> BoxFuture<'a, Result<()>> {
        let id = stream.id.parse();
        Box::pin(self.write(move |store| store.release(id.map_err(failed)?)))
    }

    fn release_newest(&self, root: LongCid) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.write(move |store| store.release_newest(&root)))
    }
}

impl IpfsConnector for Node {
    fn id(&self) -> BoxFuture<'_, Result<IpfsId>> {
        let private = IpfsId { id: self.store.config.id, addresses: Vec::new() };
        let id = self.public_host().map_or(private, |host| host.id());
        Box::pin(
            self.run(self.liveness.clone().acquire_owned(), |store, _| store.check_folder().map(|()| id)),
        )
    }

    fn pin(&self, request: IpfsPinRequest, progress: ProgressSink) -> BoxFuture<'_, Result<()>> {
        // The tracker limits how many pins run at once.
        let public = self.public_host();
        Box::pin(self.run(future::ready(()), move |store, cancel| {
            store.pin(request.cid, request.depth, &*progress, cancel, Durability::Flushed)?;
            public.inspect(|host| host.on_pinned(&request.cid));
            Ok(())
        }))
    }

    fn keep_dag(&self, root: LongCid, denied: DeniedBlocks) -> BoxFuture<'_, Result<KeptDag>> {
        // Not among the writers, which the walk of a large DAG would hold up.
        Box::pin(self.run(future::ready(()), move |store, cancel| store.keep_dag(root, &denied, cancel)))
    }

    fn pin_with(
        &self,
        request: IpfsPinRequest,
        blocks: Vec<ContentBlock>,
        progress: ProgressSink,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.change(Change::Pin(request.into(), blocks, progress)))
    }

    fn unpin(&self, cid: Cid) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.change(Change::Unpin(cid.into())))
    }

    fn pin_status(&self, cid: Cid, depth: PinDepth) -> BoxFuture<'_, Result<IpfsPinStatus>> {
        let of_this_depth = move |status: IpfsPinStatus| match status.satisfies(depth) {
            true => status,
            false => IpfsPinStatus::Unpinned,
        };
        Box::pin(
            self.read(move |store| {
                store.check_folder().and_then(|()| store.pin_status(&cid)).map(of_this_depth)
            }),
        )
    }

    fn held(&self, pins: Vec<IpfsPin>) -> BoxFuture<'_, Result<Vec<IpfsPin>>> {
        Box::pin(self.check(move |store| store.held(pins)))
    }

    fn pin_ls(&self, kind: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin>> {
        let pages = stream::try_unfold(None, move |after| async move {
            let page = self.read(move |store| store.pins_after(after)).await?;
            Ok(page.last().map(|pin| Some(pin.cid)).map(|after| (page, after)))
        });
        let listed = move |pin: crate::store::NodePin| {
            (pin.status == kind && pin.reported_status() == kind)
                .then_some(Ok(IpfsPin { cid: pin.cid, status: kind }))
        };
        Box::pin(pages.map_ok(move |page| stream::iter(page.into_iter().filter_map(listed))).try_flatten())
    }

    fn resolve(&self, path: String) -> BoxFuture<'_, Result<Cid>> {
        Box::pin(self.check(move |store| store.resolve(&path)))
    }

    fn swarm_connect(&self, _: Multiaddr) -> BoxFuture<'_, Result<()>> {
        Box::pin(future::err(IpfsError::NeedsKubo("connect to IPFS daemons")))
    }

    fn swarm_peers(&self) -> BoxFuture<'_, Result<Vec<PeerId>>> {
        Box::pin(future::ok(self.public_host().map(|host| host.peers()).unwrap_or_default()))
    }

    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem>> {
        let (sender, mut removed) = mpsc::channel(1);
        let collection = async move {
            let turn = self.turn_to_collect();
            // Sending fails only after the stream was dropped, which also cancels the collection.
            self.run(turn, move |store, cancel| {
                store.collect(&|cids| _ = cluster_runtime::block_on(sender.send(cids)), cancel)
            })
            .await
        };
        let removed = stream::poll_fn(move |context| removed.poll_recv(context));
        let failure = collection.into_stream().filter_map(|ended| future::ready(ended.err().map(Err)));
        Box::pin(stream::select(removed.flat_map(stream::iter).map(|cid| Ok(GcItem::Removed(cid))), failure))
    }

    fn kept_blocks(&self) -> Option<&dyn KeptBlocks> {
        Some(self)
    }

    fn verified_at(&self) -> Option<UnixMillis> {
        self.store.verified_at()
    }

    fn unclaimed_bytes(&self) -> u64 {
        self.figures().unclaimed_bytes
    }

    fn discard_unclaimed(&self) -> BoxFuture<'_, Result<u64>> {
        Box::pin(self.run(self.turn_to_collect(), BlockStore::discard_unclaimed))
    }

    fn awaits_disk(&self) -> bool {
        !self.store.disks.late().is_empty()
    }

    fn unshared_bytes(&self, cid: Cid) -> BoxFuture<'_, Option<u64>> {
        let turn = self.checkers.clone().acquire_owned();
        Box::pin(
            self.run(turn, move |store, cancel| store.unshared_bytes(&cid, cancel))
                .map(|bytes| bytes.ok()?),
        )
    }

    fn repo_stat(&self) -> BoxFuture<'_, Result<RepoStat>> {
        Box::pin(self.check(BlockStore::repo_stat))
    }

    fn config_value(&self, _: String) -> BoxFuture<'_, Result<Option<String>>> {
        Box::pin(future::ok(None))
    }
}
