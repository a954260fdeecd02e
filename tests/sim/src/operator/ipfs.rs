//! The IPFS daemon of a machine, block by block. Kubo fetches from other Kubos by itself, and never notices rot. The embedded
//! node fetches nothing, drops a rotten block when it reads it, and keeps the blocks of a pin that it could not complete.

use super::model::{Content, Machine, World};
use bytes::Bytes;
use cluster_core::{
    Cid, Multiaddr, PeerId, PinDepth,
    ports::{
        BoxFuture, BoxStream, ContentBlocks, IpfsConnector, KeptBlocks,
        content::{UploadMessage, UploadRoots},
        datastore::Durability,
        ipfs_connector::{
            ContentBlock, GcItem, IpfsError, IpfsId, IpfsPin, IpfsPinRequest, IpfsPinStatus, PinProgress,
            ProgressSink, RepoStat,
        },
        kept_blocks::KeptStream,
        kept_roots::{KeptRoot, KeptRoots, StagedRoot},
    },
};
use cluster_unixfs::{
    LongCid,
    cid_format::{DAG_PB, RAW, lengthen},
    links::links,
};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::Instant;

type Reply<'a, T> = BoxFuture<'a, Result<T, IpfsError>>;

pub(super) const PIN_TIMEOUT: Duration = Duration::from_secs(4);

impl Content {
    pub(super) fn new(is_node: bool) -> Self {
        Self { is_node, ..Self::default() }
    }

    /// Returns the CID under which a block is here. A shard names some as raw ones, and real stores go by the hash.
    fn key(&self, cid: &LongCid) -> LongCid {
        let others = [DAG_PB, RAW].map(|codec| LongCid::new_v1(codec, *cid.hash()));
        [*cid].into_iter().chain(others).find(|key| self.blocks.contains_key(key)).unwrap_or(*cid)
    }

    pub(super) fn intact(&self, cid: &LongCid) -> Option<Bytes> {
        self.blocks.get(&self.key(cid)).filter(|data| !data.is_empty()).cloned()
    }

    pub(super) fn read(&mut self, cid: &LongCid) -> Option<Bytes> {
        let cid = &self.key(cid);
        if self.is_node && self.blocks.get(cid).is_some_and(Bytes::is_empty) {
            let before = self.pins.clone();
            self.lose(cid);
            self.found_rotten.extend(before.difference(&self.pins).map(|pin| (*pin, Instant::now())));
        }
        self.blocks.get(cid).filter(|_| self.serves(cid)).cloned()
    }

    fn serves(&self, cid: &LongCid) -> bool {
        self.blocks.contains_key(&self.key(cid)) && !self.denied.contains(cid)
    }

    /// Takes a block from a node, which no longer confirms the pins that need it.
    pub(super) fn lose(&mut self, cid: &LongCid) -> Option<(LongCid, Bytes)> {
        let broken = Vec::from_iter(self.pins.iter().filter(|pin| self.below(pin).contains(cid)).copied());
        self.pins.retain(|pin| !broken.contains(pin));
        self.unfinished.extend(broken);
        self.blocks.remove_entry(cid)
    }

    /// Lists the root, and the blocks that it links to if it can be read. No DAG here is deeper.
    pub(super) fn below(&self, root: &Cid) -> Vec<LongCid> {
        let root = lengthen(root);
        let below = self.intact(&root).and_then(|data| links(&root, &data).ok());
        [root].into_iter().chain(below.unwrap_or_default()).map(|cid| self.key(&cid)).collect()
    }

    fn size_of(&self, root: &Cid) -> u64 {
        self.below(root).iter().filter_map(|cid| self.blocks.get(cid)).map(|data| data.len() as u64).sum()
    }

    /// Returns whether a pin keeps `block` here.
    pub(super) fn has_pinned(&self, block: &LongCid) -> bool {
        self.intact(block).is_some() && self.pins.iter().any(|root| self.below(root).contains(block))
    }

    fn collect_garbage(&mut self) {
        let roots = self.pins.union(&self.unfinished).chain(self.mfs_roots.values().map(|root| &root.cid));
        let is_hidden =
            |root: &&Cid| self.failed_disk.as_ref().is_some_and(|disk| disk.contains_key(&lengthen(root)));
        // Neither kind collects while it cannot tell what a pin needs.
        if self
            .pins
            .iter()
            .chain(self.unfinished.iter().filter(is_hidden))
            .all(|root| self.intact(&lengthen(root)).is_some())
        {
            let uploaded = self.uploads.iter().flat_map(|(_, blocks)| blocks.clone());
            let needed = BTreeSet::from_iter(roots.flat_map(|root| self.below(root)).chain(uploaded));
            self.blocks.retain(|cid, _| needed.contains(cid));
        }
    }
}

pub(super) struct Daemon {
    world: Arc<World>,
    machine: Arc<Machine>,
    is_node: bool,
}

impl Daemon {
    pub(super) fn new(world: &Arc<World>, machine: &Arc<Machine>) -> Self {
        Self { world: world.clone(), machine: machine.clone(), is_node: machine.content.lock().is_node }
    }

    fn with<T: Send + 'static>(&self, work: impl FnOnce(&mut Content) -> T + Send + 'static) -> Reply<'_, T> {
        Box::pin(async move {
            self.world.pause(0..3).await;
            Ok(work(&mut self.machine.content.lock()))
        })
    }

    fn block_of_another_kubo(&self, cid: &LongCid) -> Option<Bytes> {
        let mut others =
            self.world.all().into_iter().filter(|other| self.world.can_call(&self.machine, other));
        others.find_map(|other| {
            Some(other.content.lock()).filter(|content| !content.is_node && content.serves(cid))?.intact(cid)
        })
    }

    /// Pins `root` if no block is missing. Returns those that are.
    fn try_to_pin(&self, root: Cid) -> Vec<LongCid> {
        let mut content = self.machine.content.lock();
        content.read(&lengthen(&root));
        let missing = Vec::from_iter(content.below(&root).into_iter().filter(|cid| !content.serves(cid)));
        if missing.is_empty() && content.intact(&lengthen(&root)).is_some() {
            content.pins.insert(root);
        }
        content.unfinished.extend(self.is_node.then_some(root));
        missing
    }
}

impl ContentBlocks for Daemon {
    fn has_block(&self, cid: LongCid) -> Reply<'_, bool> {
        self.with(move |content| content.serves(&cid))
    }

    fn get_block(&self, cid: LongCid) -> Reply<'_, Option<Bytes>> {
        self.with(move |content| content.read(&cid))
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> Reply<'_, ()> {
        Box::pin(async move {
            let _arriving = self.machine.content.lock().arriving.clone();
            let id = cluster_runtime::random().to_string();
            let mut roots = UploadRoots::default();
            let blocks: Vec<_> =
                messages.filter_map(|message| std::future::ready(roots.note(message))).collect().await;
            let upload = KeptStream { id, ended: cluster_runtime::now(), roots: roots.finish()? };
            let store = move |content: &mut Content| {
                content.uploads.push((upload, blocks.iter().map(|block| block.cid).collect()));
                content.blocks.extend(blocks.into_iter().map(|block| (block.cid, block.data)));
            };
            self.with(store).await
        })
    }
}

impl KeptBlocks for Daemon {
    fn ended(&self) -> Reply<'_, Vec<KeptStream>> {
        self.with(|content| content.uploads.iter().map(|(upload, _)| upload.clone()).collect())
    }

    fn release<'a>(&'a self, released: &'a KeptStream) -> Reply<'a, ()> {
        let id = released.id.clone();
        self.with(move |content| content.uploads.retain(|(upload, _)| upload.id != id))
    }

    fn roots(&self) -> Option<&dyn KeptRoots> {
        self.is_node.then_some(self)
    }
}

impl KeptRoots for Daemon {
    fn all(&self) -> Reply<'_, Vec<(String, KeptRoot)>> {
        self.with(|content| Vec::from_iter(content.mfs_roots.clone()))
    }

    fn stage(&self) -> Box<dyn StagedRoot> {
        Box::new(Staged { daemon: Self::new(&self.world, &self.machine), blocks: Mutex::default() })
    }
}

/// Its blocks reach the disk together with their root, so no collection takes them before.
struct Staged {
    daemon: Daemon,
    blocks: Mutex<Vec<ContentBlock>>,
}

impl StagedRoot for Staged {
    fn put(&self, blocks: Vec<ContentBlock>) -> Reply<'_, ()> {
        self.blocks.lock().extend(blocks);
        self.daemon.with(|_| ())
    }

    fn set(&self, name: String, root: Option<KeptRoot>, _: Durability) -> Reply<'_, ()> {
        let blocks = std::mem::take(&mut *self.blocks.lock());
        self.daemon.with(move |content| {
            content.blocks.extend(blocks.into_iter().map(|block| (block.cid, block.data)));
            content.mfs_roots.remove(&name);
            content.mfs_roots.extend(root.map(|root| (name, root)));
        })
    }
}

impl IpfsConnector for Daemon {
    fn id(&self) -> Reply<'_, IpfsId> {
        let id = if self.is_node {
            Some(self.machine.id)
        } else {
            crate::simulation::peer_id(self.machine.number).ok()
        };
        Box::pin(std::future::ready(
            id.map(|id| IpfsId { id, addresses: Vec::new() }).ok_or(IpfsError::NoBlocks),
        ))
    }

    fn pin(&self, IpfsPinRequest { cid: root, .. }: IpfsPinRequest, progress: ProgressSink) -> Reply<'_, ()> {
        Box::pin(async move {
            let began = Instant::now();
            while began.elapsed() < PIN_TIMEOUT {
                self.world.pause(0..10).await;
                let missing = self.try_to_pin(root);
                let mut content = self.machine.content.lock().pins.contains(&root).then_some(Ok(()));
                content = content.or(missing
                    .first()
                    .filter(|_| self.is_node)
                    .map(|cid| Err(IpfsError::MissingBlock(Box::new(*cid)))));
                if let Some(ended) = content {
                    if ended.is_ok() {
                        let bytes = Some(self.machine.content.lock().size_of(&root));
                        progress(PinProgress { blocks: 1, bytes, ..PinProgress::default() });
                    }
                    return ended;
                }
                self.world.pause(100..600).await;
                let fetched = Vec::from_iter(
                    missing.into_iter().filter_map(|cid| Some((cid, self.block_of_another_kubo(&cid)?))),
                );
                self.machine.content.lock().blocks.extend(fetched);
            }
            Err(IpfsError::Stalled {
                node: self.machine.to_string(),
                path: "pin/add".to_owned(),
                after: PIN_TIMEOUT,
            })
        })
    }

    fn pin_with(
        &self,
        request: IpfsPinRequest,
        blocks: Vec<ContentBlock>,
        progress: ProgressSink,
    ) -> Reply<'_, ()> {
        self.machine.content.lock().blocks.extend(blocks.into_iter().map(|block| (block.cid, block.data)));
        self.pin(request, progress)
    }

    fn unpin(&self, cid: Cid) -> Reply<'_, ()> {
        self.with(move |content| _ = (content.pins.remove(&cid), content.unfinished.remove(&cid)))
    }

    fn pin_status(&self, cid: Cid, _: PinDepth) -> Reply<'_, IpfsPinStatus> {
        self.with(move |content| {
            match content.pins.contains(&cid) && content.blocks.contains_key(&lengthen(&cid)) {
                true => IpfsPinStatus::Recursive,
                false => IpfsPinStatus::Unpinned,
            }
        })
    }

    fn pin_ls(&self, status: IpfsPinStatus) -> BoxStream<'_, Result<IpfsPin, IpfsError>> {
        let pins = self
            .machine
            .content
            .lock()
            .pins
            .clone()
            .into_iter()
            .filter(move |_| status == IpfsPinStatus::Recursive);
        stream::iter(pins.map(move |cid| Ok(IpfsPin { cid, status }))).boxed()
    }

    fn denies(&self, cid: LongCid) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(self.machine.content.lock().denied.contains(&cid)))
    }

    fn resolve(&self, path: String) -> Reply<'_, Cid> {
        Box::pin(std::future::ready(Err(IpfsError::Unresolved { cause: path })))
    }

    fn swarm_connect(&self, _: Multiaddr) -> Reply<'_, ()> {
        self.with(|_| ())
    }

    fn swarm_peers(&self) -> Reply<'_, Vec<PeerId>> {
        self.with(|_| Vec::new())
    }

    fn collect_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>> {
        self.machine.content.lock().collect_garbage();
        stream::empty().boxed()
    }

    fn kept_blocks(&self) -> Option<&dyn KeptBlocks> {
        Some(self)
    }

    fn repo_stat(&self) -> Reply<'_, RepoStat> {
        let usual = if self.world.setup.has_shards { 1 << 25 } else { 1 << 20 };
        let capacity = if self.world.setup.has_sites { self.machine.capacity(usual) } else { usual };
        self.with(move |content| RepoStat {
            repo_size: 100 * content.blocks.len() as u64,
            storage_max: if content.failed_disk.is_some() { capacity / 2 } else { capacity },
        })
    }

    fn config_value(&self, _: String) -> Reply<'_, Option<String>> {
        self.with(|_| None)
    }
}
