//! Reads and writes the blocks of one command.

use crate::{
    FilesError::{self, Refused},
    Node, Result,
};
use bytes::Bytes;
use cluster_core::{
    Cid,
    ports::{BoxFuture, content::ContentBlock, datastore::Durability, files_api::FilesChange},
};
use cluster_unixfs::{
    Link, LongCid, cid_format,
    links::{entries, stated_size},
    read::{FolderEntry, FolderReader, Step},
};
use futures_util::future::try_join_all;
use std::{
    collections::{HashMap, HashSet, VecDeque},
    hash::{BuildHasher, RandomState},
    sync::Arc,
};

/// New blocks go to the disk when they have this many bytes, or are this many. Each time costs a sync.
const BATCH: (usize, usize) = (4 << 20, 4096);
/// How many decoded nodes are remembered. A command passes its path more than once.
const REMEMBERED: usize = 8;
/// How many shards may come between two entries. A sound folder has no more than it has levels.
const MAX_EMPTY_SHARDS: usize = 64;

const FETCHED_AT_ONCE: usize = 16;
/// The most links that may wait to be fetched, and the most blocks that are told apart. Each limit takes about 300 MB.
const MAX_FETCHED: (usize, usize) = (1_000_000, 28_000_000);
const READ_ONLY: FilesError = Refused("internal error: a reading command has changed the file system");

/// Gets a verified block.
pub type Source = Box<dyn Fn(LongCid) -> BoxFuture<'static, Result<Bytes>> + Send + Sync>;

/// The blocks of a file system, with those that a command has added.
pub struct Dag {
    source: Source,
    change: Option<Box<dyn FilesChange>>,
    new: HashMap<LongCid, Bytes>,
    /// The same blocks, in the order in which a file is read.
    batch: Vec<ContentBlock>,
    batch_bytes: usize,
    recent: VecDeque<(Link, Arc<Node>)>,
}

impl Dag {
    /// Without a `change`, it can only be read.
    pub fn new(source: Source, change: Option<Box<dyn FilesChange>>) -> Self {
        Self {
            source,
            change,
            new: HashMap::new(),
            batch: Vec::new(),
            batch_bytes: 0,
            recent: VecDeque::new(),
        }
    }

    /// Reads a block.
    ///
    /// # Errors
    /// Those of the source.
    pub async fn block(&self, cid: &LongCid) -> Result<Bytes> {
        tokio::task::consume_budget().await;
        match (cid_format::inlined(cid), self.new.get(cid)) {
            (Some(inlined), _) => Ok(Bytes::copy_from_slice(inlined)),
            (_, Some(block)) => Ok(block.clone()),
            _ => (self.source)(*cid).await,
        }
    }

    /// Reads a node, and makes a link to it.
    ///
    /// # Errors
    /// If it is missing, or no UnixFS.
    pub async fn load(&mut self, cid: &LongCid) -> Result<(Link, Arc<Node>)> {
        if let Some(known) = self.recent.iter().find(|(link, _)| link.cid == *cid) {
            return Ok(known.clone());
        }
        let block = self.block(cid).await?;
        let length = block.len() as u64;
        let node = Node::decode(cid, block)?;
        let cumulative_size = node.entries.iter().fold(length, |sum, entry| sum.saturating_add(entry.size));
        let loaded = (Link { cid: *cid, cumulative_size }, Arc::new(node));
        self.recent.truncate(REMEMBERED - 1);
        self.recent.push_front(loaded.clone());
        Ok(loaded)
    }

    /// Reads on in a folder.
    ///
    /// # Errors
    /// If a block of it is missing or invalid.
    pub async fn next_entry(&self, folder: &mut FolderReader) -> Result<Option<FolderEntry>> {
        for _ in 0..MAX_EMPTY_SHARDS {
            match folder.step()? {
                Step::Need(cid) => folder.supply(self.block(&cid).await?)?,
                Step::Ready(entry) if entry.name.is_empty() => return Err(Refused("an entry has no name")),
                Step::Ready(entry) => return Ok(Some(entry)),
                Step::End => return Ok(None),
            }
        }
        Err(Refused("the folder has too many empty shards"))
    }

    /// Reads a node that is about to be replaced.
    pub(crate) async fn take(&mut self, cid: &LongCid) -> Result<Node> {
        let (_, node) = self.load(cid).await?;
        self.recent.retain(|(link, _)| link.cid != *cid);
        Ok(Arc::unwrap_or_clone(node))
    }

    pub(crate) async fn save(&mut self, node: Node) -> Result<Link> {
        let link = self.add_node(node);
        self.store_full_batch().await.map(|()| link)
    }

    pub(crate) fn add_node(&mut self, node: Node) -> Link {
        let (link, block) = node.encode();
        self.add(link.cid, block);
        link
    }

    fn add(&mut self, cid: LongCid, data: Bytes) {
        if cid_format::inlined(&cid).is_none() && self.new.insert(cid, data.clone()).is_none() {
            self.batch_bytes += data.len();
            self.batch.push(ContentBlock { cid, data });
        }
    }

    async fn store_full_batch(&mut self) -> Result<()> {
        tokio::task::consume_budget().await;
        if self.batch_bytes >= BATCH.0 || self.batch.len() >= BATCH.1 {
            self.change.as_mut().ok_or(READ_ONLY)?.put(std::mem::take(&mut self.batch)).await?;
            self.new.clear();
            self.batch_bytes = 0;
        }
        Ok(())
    }

    /// Makes all blocks below `root` part of the change. Content that `is_charged` by the sizes in its links must not
    /// understate them.
    ///
    /// # Errors
    /// If a block is missing or invalid, or there is no room.
    pub async fn fetch(&mut self, root: &LongCid, is_charged: bool) -> Result<Link> {
        let (root, _) = self.load(root).await?;
        let mut waiting = vec![root];
        let mut seen = HashSet::new();
        let hasher = RandomState::new();
        while !waiting.is_empty() {
            let links = waiting.split_off(waiting.len().saturating_sub(FETCHED_AT_ONCE));
            let blocks = try_join_all(Vec::from_iter(links.iter().map(|link| self.block(&link.cid)))).await?;
            for (link, block) in links.into_iter().zip(blocks).rev() {
                if is_charged && link.cumulative_size < stated_size(&link.cid, &block) {
                    return Err(Refused("the content is larger than its links say: add it anew"));
                }
                let below = entries(&link.cid, &block)?.into_iter().rev().map(|entry| entry.link);
                waiting.extend(
                    below.filter(|link| seen.insert(hasher.hash_one((link.cid, link.cumulative_size)))),
                );
                if waiting.len() > MAX_FETCHED.0 || seen.len() > MAX_FETCHED.1 {
                    return Err(Refused("the content has too many blocks for one call: copy it in parts"));
                }
                self.add(link.cid, block);
                self.store_full_batch().await?;
            }
        }
        Ok(root)
    }

    pub(crate) async fn lock(&mut self) -> Result<Option<Cid>> {
        Ok(self.change.as_mut().ok_or(READ_ONLY)?.lock().await)
    }

    pub(crate) async fn commit(self, root: (Cid, u64), durability: Durability) -> Result<()> {
        Ok(self.change.ok_or(READ_ONLY)?.commit(self.batch, root, durability).await?)
    }
}
