//! Tracks pending block fetches and drives the want list that requests their blocks from other peers.

use super::{
    block_cache::BlockCache,
    want_list::{WantInput, WantList},
};
use cid::Cid;
use cluster_core::{PeerId, ports::swarm::FetchError};
use std::{collections::HashMap, time::Instant};
use tokio::sync::oneshot;

/// Maximum number of pending fetches. Additional fetches fail with [`FetchError::Full`].
pub(super) const MAX_FETCHES: usize = 8192;

/// The result of [`Fetches::start`]: either the block, or a channel on which it will arrive.
#[derive(Debug)]
pub(super) enum Started {
    /// The block was in the cache.
    Kept(Vec<u8>),
    /// The fetch is pending. Holds the fetch's ID and the receiver for the block.
    Waiting(u64, oneshot::Receiver<Vec<u8>>),
}

/// A pending fetch: its ID and the sender for its block.
type Waiting = (u64, oneshot::Sender<Vec<u8>>);

/// The outcome of processing the blocks in a received message.
#[derive(Debug, Default)]
pub(super) struct Taken {
    /// The peers that now have wants or cancels queued for sending.
    pub(super) ready: Vec<PeerId>,
    /// The requested blocks, each with the fetches waiting for it.
    wanted: Vec<(Vec<Waiting>, Vec<u8>)>,
    /// Number of unsolicited blocks that were cached.
    pub(super) kept: usize,
    /// Number of blocks dropped.
    pub(super) unwanted: usize,
}

/// The client-side Bitswap state: pending fetches, the want list and the block cache. One lock guards all three.
#[derive(Debug, Default)]
pub(super) struct Fetches {
    /// Decides which peers get which wants.
    pub(super) list: WantList,
    /// The deadline that the timer task is sleeping until. The task must be woken if an earlier deadline is added.
    pub(super) armed: Option<Instant>,
    waiting: HashMap<Cid, Vec<Waiting>>,
    count: usize,
    next: u64,
    cache: BlockCache,
    stopped: bool,
}

impl Taken {
    /// Returns how many of the received blocks had been requested by a pending fetch.
    pub(super) fn wanted(&self) -> usize {
        self.wanted.len()
    }

    /// Delivers the blocks to the waiting fetches. Release the [`Fetches`] lock first, because the woken tasks
    /// immediately need that lock for their next fetch.
    pub(super) fn deliver(self) {
        for (mut waiting, data) in self.wanted {
            let last = waiting.pop();
            for (_, sender) in waiting {
                let _ = sender.send(data.clone());
            }
            if let Some((_, sender)) = last {
                let _ = sender.send(data);
            }
        }
    }
}

impl Fetches {
    /// Starts a fetch. Adds to `ready` the peers that the block must be requested from.
    ///
    /// # Errors
    /// When too many fetches wait, or the exchange is stopping.
    pub(super) fn start(
        &mut self,
        cid: Cid,
        first: Option<PeerId>,
        now: Instant,
        ready: &mut Vec<PeerId>,
    ) -> Result<Started, FetchError> {
        if self.stopped {
            return Err(FetchError::Stopping);
        }
        if let Some(data) = self.cache.take(&cid) {
            return Ok(Started::Kept(data));
        }
        if self.count >= MAX_FETCHES {
            return Err(FetchError::Full);
        }
        let (sender, receiver) = oneshot::channel();
        let number = self.next;
        self.next += 1;
        self.count += 1;
        self.waiting.entry(cid).or_default().push((number, sender));
        ready.extend(self.list.handle(WantInput::Want { cid, first }, now));
        Ok(Started::Waiting(number, receiver))
    }

    /// Cancels the fetch with ID `number` if it is still pending. Returns the peers that must be sent a Bitswap cancel.
    pub(super) fn end(&mut self, cid: &Cid, number: u64, now: Instant) -> Vec<PeerId> {
        let Some(waiting) = self.waiting.get_mut(cid) else { return Vec::new() };
        let before = waiting.len();
        waiting.retain(|(other, _)| *other != number);
        self.count -= before - waiting.len();
        if !waiting.is_empty() {
            return Vec::new();
        }
        self.waiting.remove(cid);
        self.list.handle(WantInput::Release { cid: *cid, from: None }, now)
    }

    /// Accepts the verified blocks of a message. Blocks that fetches wait for are returned, to be handed over by
    /// [`Taken::deliver`]. The others go into the cache if `keep` is set, and are dropped if not.
    pub(super) fn take_blocks(
        &mut self,
        from: PeerId,
        keep: bool,
        blocks: Vec<(Cid, Vec<u8>)>,
        now: Instant,
    ) -> Taken {
        let mut taken = Taken::default();
        // Cache the unsolicited blocks first. A caller that receives its block immediately fetches the linked blocks,
        // which must be in the cache by then.
        let (wanted, others): (Vec<_>, Vec<_>) =
            blocks.into_iter().partition(|(cid, _)| self.waiting.contains_key(cid));
        for (cid, data) in others {
            if keep {
                self.cache.insert(cid, data);
                taken.kept += 1;
            } else {
                taken.unwanted += 1;
            }
        }
        for (cid, data) in wanted {
            let Some(waiting) = self.waiting.remove(&cid) else {
                taken.unwanted += 1;
                continue;
            };
            self.count -= waiting.len();
            taken.ready.extend(self.list.handle(WantInput::Release { cid, from: Some(from) }, now));
            taken.wanted.push((waiting, data));
        }
        taken
    }

    /// Ends all fetches and refuses further ones.
    pub(super) fn stop(&mut self) {
        self.stopped = true;
        self.count = 0;
        self.waiting.clear();
    }

    /// Returns the size in bytes of the cache of unsolicited blocks.
    #[cfg(test)]
    pub(super) fn cached_bytes(&self) -> usize {
        self.cache.bytes()
    }
}
