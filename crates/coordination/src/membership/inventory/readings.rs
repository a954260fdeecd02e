//! Reads the copies on this peer that are about to become the last (reference/copies.md#the-last-copy-is-read).
//!
//! A copy that was found intact gets the time of that in its tracker row, so no question has it read twice. The tracker
//! repairs one that was found damaged.

use super::Inventory;
use crate::{Scrubber, replication::scrubber::Scrubbed, roster::inventory_query::Root};
use cluster_core::{
    PinDepth, PinKey, UnixMillis,
    pinset::{TrackedState, TrackerRow, read},
    ports::cluster_api::ApiError,
};
use cluster_runtime::now;
use cluster_unixfs::LongCid;
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet, VecDeque},
    hash::{DefaultHasher, Hash, Hasher},
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{sync::Notify, time::timeout};

/// How many copies are read at once.
const READERS: usize = 8;

/// How many copies wait to be read. Others are taken when they are asked about again.
const MAX_QUEUED: usize = 1 << 18;

/// How long a question waits for the readings that it has begun. Small copies then need no second question.
const WAIT: Duration = Duration::from_millis(500);

/// The pause before a copy is read again whose reading has failed without a sign of damage.
const REST: Duration = Duration::from_secs(30);

/// How many intact blocks are remembered. They take about 16 MiB.
const MAX_REMEMBERED: usize = 1 << 19;

/// The copies that are being read, or wait for that.
#[derive(Default)]
pub(super) struct Readings {
    state: Mutex<State>,
    /// Notified when the last reader ends.
    idle: Notify,
}

#[derive(Default)]
struct State {
    /// Each copy with the time since which an earlier reading counts.
    queue: VecDeque<(PinKey, UnixMillis)>,
    /// The copies in `queue`, and those that are being read.
    pending: HashSet<PinKey>,
    readers: usize,
    /// When the readings have ended that leave no mark in the tracker row.
    failed: HashMap<PinKey, UnixMillis>,
    denied: HashMap<PinKey, UnixMillis>,
    /// When a block was found intact with all below it, by the hash of its CID. Versions of a data set share most blocks.
    intact: HashMap<u64, UnixMillis>,
}

/// Returns whether `time` is not before `since`. One in the future is from a clock that was wrong.
fn is_fresh(time: Option<UnixMillis>, since: UnixMillis) -> bool {
    time.is_some_and(|time| since <= time && time <= now())
}

fn hash_of(cid: &LongCid) -> u64 {
    let mut hasher = DefaultHasher::new();
    cid.hash().digest().hash(&mut hasher);
    // The codec decides whether a block has links.
    cid.codec().hash(&mut hasher);
    hasher.finish()
}

impl State {
    fn is_read(&self, key: &PinKey, row: &TrackerRow, since: UnixMillis) -> bool {
        // Kubo hides a block that is taken down, so no other copy could replace it either.
        let is_denied = is_fresh(self.denied.get(key).copied(), since);
        row.state == TrackedState::Pinned && (is_fresh(row.verified, since) || is_denied)
    }

    fn enqueue(&mut self, key: &PinKey, since: UnixMillis) {
        let is_resting = self.failed.contains_key(key);
        if !is_resting && self.queue.len() < MAX_QUEUED && self.pending.insert(key.clone()) {
            self.queue.push_back((key.clone(), since));
        }
    }

    fn remember(&mut self, blocks: Vec<u64>, read_at: UnixMillis) {
        if self.intact.len() + blocks.len() > MAX_REMEMBERED {
            self.intact.clear();
        }
        self.intact.extend(blocks.into_iter().map(|block| (block, read_at)));
    }
}

impl Readings {
    /// Gives a reader its next copy. After `None`, that reader must end.
    fn next(&self) -> Option<(PinKey, UnixMillis)> {
        let mut state = self.state.lock();
        let next = state.queue.pop_front();
        if next.is_none() {
            state.readers -= 1;
        }
        if state.readers == 0 {
            self.idle.notify_waiters();
        }
        next
    }
}

impl Inventory {
    /// Returns for each copy whether it was found intact within so many milliseconds, and has the others read.
    pub(super) async fn are_read(self: &Arc<Self>, copies: Vec<(Root, u64)>) -> Result<Vec<bool>, ApiError> {
        let asked_at = now();
        let with_time =
            |(root, within): &(Root, u64)| (root.key(), UnixMillis(asked_at.0.saturating_sub(*within)));
        let copies = Vec::from_iter(copies.iter().map(with_time));
        let idle = self.work.readings.idle.notified();
        let was_idle = self.work.readings.state.lock().readers == 0;
        let answers = self.answer_and_enqueue(&copies).await?;
        if !was_idle || self.work.readings.state.lock().readers == 0 {
            return Ok(answers);
        }
        _ = timeout(WAIT, idle).await;
        self.answer_and_enqueue(&copies).await
    }

    async fn answer_and_enqueue(
        self: &Arc<Self>,
        copies: &[(PinKey, UnixMillis)],
    ) -> Result<Vec<bool>, ApiError> {
        let keys = Vec::from_iter(copies.iter().map(|(key, _)| key.clone()));
        let rows = self.pinset.read(move |store| Ok(read::tracker_rows(&*store.snapshot()?, &keys)?)).await?;
        let mut state = self.work.readings.state.lock();
        state.failed.retain(|_, at| *at <= now() && now().since(*at) < REST);
        let mut answers = Vec::new();
        for ((key, since), row) in copies.iter().zip(rows) {
            let is_read = row.as_ref().is_some_and(|row| state.is_read(key, row, *since));
            if !is_read && row.is_some_and(|row| row.state == TrackedState::Pinned) {
                state.enqueue(key, *since);
            }
            answers.push(is_read);
        }
        while state.readers < READERS.min(state.pending.len()) {
            state.readers += 1;
            cluster_runtime::spawn(Self::read_queue(Arc::downgrade(self)));
        }
        Ok(answers)
    }

    /// Holds the inventory only while it reads a copy, so that a peer that stops can close its stores.
    async fn read_queue(this: Weak<Self>) {
        while let Some(this) = this.upgrade() {
            let Some((key, since)) = this.work.readings.next() else { return };
            let result = Box::pin(this.read_copy(&key, since)).await;
            let mut state = this.work.readings.state.lock();
            state.pending.remove(&key);
            match result {
                Ok(Some(Scrubbed::Intact | Scrubbed::Damaged) | None) => {}
                Ok(Some(Scrubbed::Denied)) => _ = state.denied.insert(key, now()),
                Ok(Some(Scrubbed::Failed)) | Err(_) => _ = state.failed.insert(key, now()),
            }
        }
    }

    /// Returns `None` if the copy needs no reading any more.
    async fn read_copy(&self, key: &PinKey, since: UnixMillis) -> Result<Option<Scrubbed>, ApiError> {
        let keys = vec![key.clone()];
        let tracked =
            self.pinset.read(move |store| Ok(read::tracked_pins(&*store.snapshot()?, keys)?)).await?;
        let Some(read::Tracked { pin: Some(pin), row, .. }) = tracked.into_iter().next() else {
            return Ok(None);
        };
        if row.state != TrackedState::Pinned || is_fresh(row.verified, since) {
            return Ok(None);
        }
        let state = &self.work.readings.state;
        let mut visited = Vec::new();
        let mut oldest = now();
        let skips = |cid: &LongCid| {
            let hash = hash_of(cid);
            let read_at = state.lock().intact.get(&hash).copied().filter(|at| is_fresh(Some(*at), since));
            match read_at {
                Some(read_at) => oldest = oldest.min(read_at),
                None if visited.len() < MAX_REMEMBERED / 2 => visited.push(hash),
                None => {}
            }
            read_at.is_some()
        };
        let result = self.scrubber().scrub(&pin, &row, (0.0, &mut Duration::default()), skips).await?;
        if result == Scrubbed::Intact && pin.depth != PinDepth::DIRECT {
            state.lock().remember(visited, oldest);
        }
        Ok(Some(result))
    }

    pub(super) fn scrubber(&self) -> Scrubber {
        Scrubber {
            store: self.pinset.store.clone(),
            ipfs: self.ipfs.clone(),
            tracker: self.tracker.clone(),
            interval: Duration::ZERO,
        }
    }
}
