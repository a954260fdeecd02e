//! Finds and replaces the rotten blocks that an upload has intact (reference/copies.md#adding-content-again).
//!
//! The embedded node does so whenever it reads or stores a block. Kubo checks nothing, and skips what it has.

use crate::{
    ContentReader,
    checking::{read_intact, replace},
};
use bytes::Bytes;
use cluster_core::{
    Backoff,
    ports::{
        BoxStream, IpfsConnector,
        content::{ContentBlock, Priority, UploadMessage},
        ipfs_connector::IpfsError,
    },
};
use cluster_runtime::Spawned;
use cluster_unixfs::{
    LongCid,
    cid_format::{DAG_CBOR, DAG_JSON},
};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{sleep, timeout},
};

/// How many blocks are looked at at once.
const AT_ONCE: usize = 8;

/// Asking Kubo about each smaller block would slow down new uploads. So it is asked about the first ones, about one in so
/// many, and about all that follow a stored one.
const SMALL_BLOCK: usize = 64 << 10;
const FIRST_BLOCKS: usize = 64;
const SAMPLE_EVERY: usize = 16;

/// How many intact blocks wait in memory for their turn. With more, their uploads wait.
const MAX_WAITING: usize = 64;

/// How many rotten blocks are searched for on other peers. More are left to the upload and to the scrub.
const MAX_SEARCHED: usize = 4096;

/// The pauses between the searches for a block. It may be on its way from the client to another peer.
const SEARCHES: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(30) };
const MAX_SEARCHES: u32 = 12;

/// How long an upload waits for its replacements. They go on after that: Kubo may have to read its whole repository.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stored {
    No,
    Intact,
    Rotten,
}

/// The rotten blocks of a Kubo.
pub(super) struct Rot {
    kubo: Arc<dyn IpfsConnector>,
    reader: Arc<ContentReader>,
    /// The blocks that are searched for on other peers.
    searched: Mutex<HashSet<LongCid>>,
    waiting: Arc<Semaphore>,
    /// Held while a block is replaced.
    pub(super) turn: tokio::sync::Mutex<()>,
}

/// What is known of one upload.
#[derive(Default)]
struct Overlap {
    /// Whether Kubo had the last block that it was asked about.
    is_stored: AtomicBool,
    replacements: Mutex<Vec<Spawned<()>>>,
}

impl Rot {
    pub(super) fn new(kubo: Arc<dyn IpfsConnector>, reader: Arc<ContentReader>) -> Self {
        let waiting = Arc::new(Semaphore::new(MAX_WAITING));
        Self { kubo, reader, searched: Mutex::default(), waiting, turn: Default::default() }
    }

    async fn look_at(&self, cid: LongCid) -> Result<Stored, IpfsError> {
        if !self.kubo.has_block(cid).await? {
            return Ok(Stored::No);
        }
        Ok(if read_intact(&*self.kubo, cid).await?.is_some() { Stored::Intact } else { Stored::Rotten })
    }

    /// Returns which blocks are intact. Fetches the rotten ones from other peers, because the upload may not come here.
    pub(super) async fn check(self: &Arc<Self>, cids: Vec<LongCid>) -> Result<Vec<bool>, IpfsError> {
        let mut looks = stream::iter(cids.clone()).map(|cid| self.look_at(cid)).buffered(AT_ONCE);
        let mut intact = Vec::new();
        for cid in cids {
            let stored = looks.next().await.unwrap_or(Ok(Stored::No))?;
            if stored == Stored::Rotten {
                self.begin_search(cid);
            }
            intact.push(stored == Stored::Intact);
        }
        Ok(intact)
    }

    fn begin_search(self: &Arc<Self>, cid: LongCid) {
        let mut searched = self.searched.lock();
        if searched.len() < MAX_SEARCHED && searched.insert(cid) {
            cluster_runtime::spawn(Box::pin(Self::search(Arc::downgrade(self), cid)));
        }
    }

    /// Holds nothing during its pauses, so that a peer that stops can close its stores.
    async fn search(this: Weak<Self>, cid: LongCid) {
        for searches in 1..=MAX_SEARCHES {
            let Some(rot) = this.upgrade() else { return };
            let is_replaced = searches > 1 && matches!(rot.look_at(cid).await, Ok(Stored::Intact));
            if is_replaced || rot.take_from_others(cid).await {
                break;
            }
            drop(rot);
            sleep(SEARCHES.after(searches)).await;
        }
        this.upgrade().inspect(|rot| _ = rot.searched.lock().remove(&cid));
    }

    /// Returns whether another peer had the block.
    async fn take_from_others(&self, cid: LongCid) -> bool {
        let Ok(_room) = self.waiting.acquire().await else { return false };
        let others = self.reader.session(None).background(Priority::Repair).only_remote();
        let Ok(data) = others.get(cid).await else { return false };
        self.put_intact(cid, data).await;
        true
    }

    /// Has `store` take an upload, and replaces the rotten blocks that Kubo has of it.
    pub(super) async fn upload<F: Future<Output = Result<(), IpfsError>>>(
        self: &Arc<Self>,
        messages: BoxStream<'static, UploadMessage>,
        store: impl FnOnce(BoxStream<'static, UploadMessage>) -> F,
    ) -> Result<(), IpfsError> {
        let overlap = Arc::new(Overlap::default());
        let this = self.clone();
        let seen = overlap.clone();
        let inspect = move |(place, message)| this.clone().inspect(seen.clone(), place, message);
        store(messages.enumerate().map(inspect).buffered(AT_ONCE).boxed()).await?;
        let replacements = std::mem::take(&mut *overlap.replacements.lock());
        _ = timeout(PATIENCE, futures_util::future::join_all(replacements)).await;
        Ok(())
    }

    async fn inspect(
        self: Arc<Self>,
        overlap: Arc<Overlap>,
        place: usize,
        message: UploadMessage,
    ) -> UploadMessage {
        let UploadMessage::Block(block) = &message else { return message };
        let is_sampled =
            block.data.len() >= SMALL_BLOCK || place < FIRST_BLOCKS || place.is_multiple_of(SAMPLE_EVERY);
        if !is_sampled && !overlap.is_stored.load(Relaxed) && !self.searched.lock().contains(&block.cid) {
            return message;
        }
        // If Kubo does not answer, storing the block fails too, and says why.
        let stored = self.look_at(block.cid).await.unwrap_or(Stored::No);
        overlap.is_stored.store(stored != Stored::No, Relaxed);
        if stored == Stored::Rotten
            && let Ok(room) = self.waiting.clone().acquire_owned().await
        {
            let replacement = cluster_runtime::spawn(self.put_from_upload(block.clone(), room));
            overlap.replacements.lock().push(replacement);
        }
        message
    }

    async fn put_from_upload(self: Arc<Self>, block: ContentBlock, _room: OwnedSemaphorePermit) {
        Box::pin(self.put_intact(block.cid, block.data)).await;
    }

    async fn put_intact(&self, cid: LongCid, data: Bytes) {
        // What needs the block protects it already. Under a root that no other upload has, this one can be released at once.
        let codec = if cid.codec() == DAG_JSON { DAG_CBOR } else { DAG_JSON };
        let root = LongCid::new_v1(codec, *cid.hash());
        let messages = vec![
            UploadMessage::Block(ContentBlock { cid, data }),
            UploadMessage::Root { cid: root, is_partial: false },
        ];
        match replace(&*self.kubo, cid, messages, &self.turn).await {
            Ok(()) => {
                tracing::warn!(target: "adder", %cid, "replaced a damaged block of Kubo. Check the disk")
            }
            Err(error) => {
                tracing::error!(target: "adder", %cid, %error, "cannot replace a damaged block of Kubo")
            }
        }
        let Some(kept) = self.kubo.kept_blocks() else { return };
        // It has taken up to two attempts. One that is not released now is after the usual time.
        for _ in 0..2 {
            _ = kept.release_newest(root).await;
        }
    }
}
