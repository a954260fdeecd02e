//! Announced heads whose blocks have not arrived yet.
//!
//! These heads are kept in memory only. If no peer sends the block of a head, the head is dropped. That loses nothing,
//! as a peer that has the block announces the head again. Each author has its own queue and its own share of the
//! requests, so a peer that announces invented heads cannot delay the heads of others.

use super::EngineConfig;
use crate::crdt::BlockId;
use cluster_core::{PeerId, UnixMillis};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

/// Maximum number of queued heads per announcing peer. Excess heads are dropped and counted; the peer will announce
/// them again.
const PER_AUTHOR: usize = 1024;

/// Maximum number of announcing peers with queued heads. Heads from further peers are dropped and counted.
const MAX_AUTHORS: usize = 1024;

/// Maximum total number of queued heads. Excess heads are dropped and counted.
const MAX_WAITING: usize = 8192;

/// Maximum number of heads requested at the same time.
const MAX_REQUESTS: usize = 64;

/// Maximum number of concurrent requests for heads announced by the same peer.
const MAX_REQUESTS_OF_AUTHOR: usize = 8;

/// Number of times to try fetching a head's block before dropping the head.
const ATTEMPTS: u32 = 3;

#[derive(Debug, Clone, Copy)]
struct Request {
    author: PeerId,
    since: UnixMillis,
    attempts: u32,
}

/// Announced heads that are queued for fetching or are being fetched.
#[derive(Debug, Default)]
pub(super) struct HeardHeads {
    /// The heads yet to be fetched, grouped by the peer that announced them, each with its count of failed attempts.
    waiting: BTreeMap<PeerId, VecDeque<(BlockId, u32)>>,
    /// The set of all heads in `waiting`, for fast lookup.
    known: BTreeSet<BlockId>,
    requests: BTreeMap<BlockId, Request>,
    /// The peer that announced the most recently requested head. Used to serve the queues round-robin.
    last: Option<PeerId>,
    dropped: u64,
}

impl HeardHeads {
    /// Queues an announced head to be fetched. Not for heads already recorded as missing blocks, which `Wants` fetches.
    pub(super) fn add(&mut self, author: PeerId, head: BlockId) {
        self.put(author, head, 0);
    }

    fn put(&mut self, author: PeerId, head: BlockId, attempts: u32) {
        if self.requests.contains_key(&head) || self.known.contains(&head) {
            return;
        }
        let has_room = self.known.len() < MAX_WAITING
            && (self.waiting.len() < MAX_AUTHORS || self.waiting.contains_key(&author));
        let queue = if has_room { Some(self.waiting.entry(author).or_default()) } else { None };
        match queue {
            Some(queue) if queue.len() < PER_AUTHOR => {
                queue.push_back((head, attempts));
                self.known.insert(head);
            }
            _ => self.dropped += 1,
        }
    }

    /// Returns the number of heads that were dropped because too many were queued or their block could not be fetched.
    pub(super) fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Returns whether the head `id` is queued or being fetched.
    pub(super) fn contains(&self, id: &BlockId) -> bool {
        self.requests.contains_key(id) || self.known.contains(id)
    }

    /// Lists the heads that were requested long ago, or not for the first time.
    pub(super) fn stuck(&self, config: &EngineConfig, now: UnixMillis) -> Vec<BlockId> {
        let is_stuck =
            |request: &Request| request.attempts > 1 || now.since(request.since) >= config.stuck_after;
        self.requests.iter().filter(|(_, request)| is_stuck(request)).map(|(id, _)| *id).collect()
    }

    /// Stops tracking all heads, and returns them by author.
    pub(super) fn clear(&mut self) -> BTreeMap<PeerId, Vec<BlockId>> {
        let old = std::mem::replace(self, Self { dropped: self.dropped, ..Self::default() });
        let mut heads: BTreeMap<PeerId, Vec<BlockId>> = BTreeMap::new();
        old.requests.iter().for_each(|(id, request)| heads.entry(request.author).or_default().push(*id));
        for (author, queue) in old.waiting {
            heads.entry(author).or_default().extend(queue.iter().map(|(id, _)| *id));
        }
        heads
    }

    /// Stops tracking a head whose block has arrived. Returns the peer that announced the head.
    pub(super) fn take(&mut self, id: &BlockId) -> Option<PeerId> {
        if let Some(request) = self.requests.remove(id) {
            return Some(request.author);
        }
        if !self.known.remove(id) {
            return None;
        }
        let (author, queue) =
            self.waiting.iter_mut().find(|(_, queue)| queue.iter().any(|(h, _)| h == id))?;
        let author = *author;
        queue.retain(|(head, _)| head != id);
        if queue.is_empty() {
            self.waiting.remove(&author);
        }
        Some(author)
    }

    /// Queues a head again after a failed request, or drops it after [`ATTEMPTS`].
    pub(super) fn on_failed(&mut self, id: &BlockId) {
        let Some(request) = self.requests.remove(id) else { return };
        if request.attempts >= ATTEMPTS {
            self.dropped += 1;
        } else {
            self.put(request.author, *id, request.attempts);
        }
    }

    /// Treats requests that are too old as failed.
    pub(super) fn expire(&mut self, config: &EngineConfig, now: UnixMillis) {
        let late = |request: &Request| now.since(request.since) >= config.fetch_timeout;
        let late: Vec<BlockId> = self.requests.iter().filter(|(_, a)| late(a)).map(|(id, _)| *id).collect();
        late.iter().for_each(|id| self.on_failed(id));
    }

    /// Returns the time at which the oldest request times out. Call [`HeardHeads::expire`] then.
    pub(super) fn deadline(&self, timeout: Duration) -> Option<UnixMillis> {
        self.requests.values().map(|request| request.since.plus(timeout)).min()
    }

    /// Returns the next head to fetch and the peer that announced it. Announcing peers are served round-robin.
    pub(super) fn next(&mut self, now: UnixMillis) -> Option<(BlockId, PeerId)> {
        if self.requests.len() >= MAX_REQUESTS {
            return None;
        }
        let requests = &self.requests;
        let may = |author: &&PeerId| {
            requests.values().filter(|a| a.author == **author).count() < MAX_REQUESTS_OF_AUTHOR
        };
        let after = self.last.and_then(|last| {
            let range = (std::ops::Bound::Excluded(last), std::ops::Bound::Unbounded);
            self.waiting.range(range).map(|(author, _)| author).find(may)
        });
        let author = *after.or_else(|| self.waiting.keys().find(may))?;
        self.last = Some(author);
        let queue = self.waiting.get_mut(&author)?;
        let (head, attempts) = queue.pop_front()?;
        if queue.is_empty() {
            self.waiting.remove(&author);
        }
        self.known.remove(&head);
        self.requests.insert(head, Request { author, since: now, attempts: attempts + 1 });
        Some((head, author))
    }
}
