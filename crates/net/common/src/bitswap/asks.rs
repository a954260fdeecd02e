//! What this peer has asked of one stranger, and not yet been answered.

use super::{message::WantKind, ordered_map::OrderedMap};
use bytes::Bytes;
use cid::Cid;
use cluster_core::ports::content::MAX_BLOCK;
use multihash::Multihash;
use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

/// The most blocks in one request.
pub const MAX_ASKED: usize = 64;

/// The most wants that are open at one peer. Kubo may answer each on a stream of its own, all at once, and a block is lost
/// if its stream is refused. So every limit on inbound streams must be above this.
pub(super) const MAX_OPEN: usize = 3 * MAX_ASKED;

/// One of the [`MAX_OPEN`] places. When a want is answered, its place passes to the stream of the answer, because Kubo
/// closes that stream only a round trip later. A stream holds one place at most.
pub(super) type Place = Option<OwnedSemaphorePermit>;

/// Once a request has brought this many bytes, its other blocks are dropped. A DAG's blocks may suddenly become large.
const MAX_BYTES: usize = 2 * MAX_BLOCK;

/// What a stranger has answered for one block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The block. It matches its CID.
    Block(Bytes),
    /// It has the block. If the block itself was asked for, it did not fit into this request.
    Has,
    /// It lacks the block.
    Lacks,
}

/// One block of a request.
#[derive(Debug)]
pub(super) struct Waiter {
    /// Its place in the request.
    pub(super) index: usize,
    pub(super) kind: WantKind,
    /// The channel has room for all answers.
    pub(super) answers: mpsc::Sender<(usize, Answer)>,
    /// How many bytes the request has brought.
    pub(super) bytes: Arc<AtomicUsize>,
    pub(super) place: Place,
}

/// The open wants at one peer. They go by multihash, because Bitswap 1.0 does not send a block's codec.
#[derive(Debug, Default)]
pub(super) struct Asks {
    pub(super) waiting: HashMap<Multihash<64>, Vec<Waiter>>,
    /// Wants and cancels that are not written yet.
    pub(super) outgoing: OrderedMap<Cid, WantKind>,
    /// Whether the peer was ever asked for something.
    pub(super) is_used: bool,
}

impl Asks {
    /// Hands a block to those who wait for it. Returns whether anybody did.
    pub(super) fn on_block(&mut self, cid: &Cid, data: Bytes, of_stream: &mut Place) -> bool {
        let Some(waiters) = self.waiting.remove(cid.hash()) else { return false };
        for Waiter { index, answers, bytes, place, .. } in waiters {
            *of_stream = place;
            // The first block is always kept, so that every request gets somewhere.
            let fits = bytes.fetch_add(data.len(), Relaxed) < MAX_BYTES || index == 0;
            _ = answers.try_send((index, if fits { Answer::Block(data.clone()) } else { Answer::Has }));
        }
        true
    }

    pub(super) fn on_presence(&mut self, cid: &Cid, has: bool, of_stream: &mut Place) {
        let Some(waiters) = self.waiting.get_mut(cid.hash()) else { return };
        for waiter in waiters.extract_if(.., |waiter| !has || waiter.kind == WantKind::Have) {
            *of_stream = waiter.place;
            _ = waiter.answers.try_send((waiter.index, if has { Answer::Has } else { Answer::Lacks }));
        }
        if waiters.is_empty() {
            self.waiting.remove(cid.hash());
            // The peer remembers wants for what it lacks, and would send the block whenever it gets it.
            if !has {
                self.outgoing.insert(*cid, WantKind::Cancel);
            }
        }
    }

    /// Ends all requests, because their wants may not have reached the peer.
    pub(super) fn give_up(&mut self) {
        self.waiting.clear();
        self.outgoing.clear();
    }
}
