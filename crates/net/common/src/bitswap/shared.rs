//! State shared by all Bitswap tasks: our want list, the ledger of other peers' wants, and the per-peer sessions.
//! Updating it wakes the affected tasks.

use super::{
    counters::BitswapCounters,
    fetches::Fetches,
    ledger::{Ledger, LedgerInput, LedgerOutput},
    message::WantKind,
    read_ahead::ReadAhead,
    session::Session,
    strangers::{self, Strangers},
    want_list::WantInput,
};
use crate::open_streams::OpenStreams;
use cid::Cid;
use cluster_core::{
    PeerId,
    ports::{BlockSource, SwarmListener},
};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
};
use tokio::{
    sync::{Notify, Semaphore},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

/// Maximum number of peers whose wants are looked up in the store concurrently.
const MAX_READS: usize = 8;

/// Memory budget for inbound messages across all peers, in bytes. Small messages are exempt. A message that does not
/// fit waits, and its stream is closed if the wait times out.
const MAX_INBOUND_BYTES: usize = 64 * 1024 * 1024;

/// The shared state. Never take two of its locks at once, and never hold one across an await.
pub(super) struct Shared {
    pub(super) opener: Arc<dyn OpenStreams>,
    pub(super) source: Arc<dyn BlockSource>,
    /// `None` in the private swarm.
    pub(super) strangers: Option<Strangers>,
    pub(super) listener: OnceLock<Arc<dyn SwarmListener>>,
    pub(super) counters: BitswapCounters,
    pub(super) reads: Semaphore,
    pub(super) inbound_bytes: Arc<Semaphore>,
    pub(super) fetches: Mutex<Fetches>,
    pub(super) ledger: Mutex<Ledger>,
    pub(super) sessions: Mutex<HashMap<PeerId, Arc<Session>>>,
    /// Wakes the timer of the want list.
    pub(super) timer: Notify,
    /// Cancelled when the exchange stops.
    pub(super) stop: CancellationToken,
}

impl Shared {
    pub(super) fn new(
        opener: Arc<dyn OpenStreams>,
        source: Arc<dyn BlockSource>,
        strangers: Option<Strangers>,
        stop: CancellationToken,
    ) -> Self {
        let ledger = strangers.as_ref().map_or_else(Ledger::default, |_| Ledger::new(strangers::MAX_DUE));
        Self {
            opener,
            source,
            strangers,
            listener: OnceLock::new(),
            counters: BitswapCounters::default(),
            reads: Semaphore::new(MAX_READS),
            inbound_bytes: Arc::new(Semaphore::new(MAX_INBOUND_BYTES)),
            fetches: Mutex::default(),
            ledger: Mutex::new(ledger),
            sessions: Mutex::default(),
            timer: Notify::new(),
            stop,
        }
    }

    /// Passes `input` to the want list, unless `session` has ended.
    pub(super) fn update_want_list(&self, session: &Session, input: WantInput) {
        let ready = {
            let mut fetches = self.fetches.lock();
            if session.gone.is_cancelled() {
                return;
            }
            fetches.list.handle(input, now())
        };
        self.after_wants(ready);
    }

    /// Notes that wants may not have reached a peer, for the reason in `input`.
    pub(super) fn on_wants_lost(&self, session: &Session, input: WantInput) {
        session.asks.lock().give_up();
        self.update_want_list(session, input);
    }

    /// Says whether wants or cancels must be sent to a peer.
    pub(super) fn has_outgoing_wants(&self, session: &Session) -> bool {
        match self.strangers {
            Some(_) => !session.asks.lock().outgoing.is_empty(),
            None => self.fetches.lock().list.has_outgoing(&session.peer),
        }
    }

    /// Dequeues up to `most` wants and cancels for the peer. Returns nothing if `session` has ended, because any queued
    /// entries then belong to the peer's new connection.
    pub(super) fn take_outgoing_wants(&self, session: &Session, most: usize) -> Vec<(Cid, WantKind)> {
        if self.strangers.is_some() {
            let outgoing = &mut session.asks.lock().outgoing;
            return std::iter::from_fn(|| outgoing.pop_oldest()).take(most).collect();
        }
        let mut fetches = self.fetches.lock();
        if session.gone.is_cancelled() { Vec::new() } else { fetches.list.take_outgoing(&session.peer, most) }
    }

    /// Accepts verified blocks from a peer.
    pub(super) fn on_blocks(&self, session: &Session, blocks: Vec<(Cid, Vec<u8>)>) {
        let taken = self.fetches.lock().take_blocks(session.peer, session.is_rust_peer(), blocks, now());
        self.counters.blocks_received.add(taken.wanted());
        self.counters.blocks_kept.add(taken.kept);
        self.counters.blocks_unwanted.add(taken.unwanted);
        self.wake(&taken.ready, |session| &session.wants_ready);
        taken.deliver();
    }

    /// Runs `act` on the ledger, unless `session` has ended. The peer may have reconnected by then, and a stale task
    /// must not touch the new session's wants.
    pub(super) fn with_ledger<R: Default>(&self, session: &Session, act: impl FnOnce(&mut Ledger) -> R) -> R {
        let mut ledger = self.ledger.lock();
        if session.gone.is_cancelled() { R::default() } else { act(&mut ledger) }
    }

    /// Passes `input` to the ledger, unless `session` has ended.
    pub(super) fn update_ledger(&self, session: &Session, input: LedgerInput<'_>) {
        self.after_ledger(self.with_ledger(session, |ledger| ledger.handle(input)));
    }

    /// Runs the closure on the peer's `ReadAhead` state. Returns `R::default()` if the peer is not known to run
    /// ipfs-cluster-rs.
    pub(super) fn read_ahead<R: Default>(
        &self,
        session: &Session,
        act: impl FnOnce(&mut ReadAhead) -> R,
    ) -> R {
        self.with_ledger(session, |ledger| ledger.read_ahead(&session.peer).map(act).unwrap_or_default())
    }

    pub(super) fn ledger(&self, input: LedgerInput<'_>) {
        let output = self.ledger.lock().handle(input);
        self.after_ledger(output);
    }

    fn after_ledger(&self, output: LedgerOutput) {
        self.counters.wants_dropped.add(output.dropped);
        self.wake(&output.ready, |session| &session.answers_ready);
    }

    pub(super) fn session(&self, peer: &PeerId) -> Option<Arc<Session>> {
        self.sessions.lock().get(peer).cloned()
    }

    pub(super) fn end_session(&self, peer: PeerId) {
        let Some(session) = self.sessions.lock().remove(&peer) else { return };
        // Cancel the session's tasks before removing the peer from the ledger and want list. Otherwise a leftover task
        // could modify the peer's wants after it reconnects.
        session.gone.cancel();
        self.ledger(LedgerInput::Disconnected(peer));
        let ready = self.fetches.lock().list.handle(WantInput::Disconnected(peer), now());
        self.after_wants(ready);
    }

    /// Wakes the `write_wants` task of each peer in `ready`. Also wakes the timer task if the want list's next deadline
    /// has moved earlier.
    pub(super) fn after_wants(&self, ready: Vec<PeerId>) {
        let is_earlier = {
            let fetches = self.fetches.lock();
            match (fetches.list.next_alarm(), fetches.armed) {
                (Some(next), Some(armed)) => next < armed,
                (next, None) => next.is_some(),
                (None, Some(_)) => false,
            }
        };
        if is_earlier {
            self.timer.notify_one();
        }
        self.wake(&ready, |session| &session.wants_ready);
    }

    pub(super) fn wake(&self, peers: &[PeerId], which: impl Fn(&Session) -> &Notify) {
        if peers.is_empty() {
            return;
        }
        let sessions = self.sessions.lock();
        for peer in peers {
            if let Some(session) = sessions.get(peer) {
                which(session).notify_one();
            }
        }
    }
}

/// Returns the time by Tokio's clock, which tests can pause.
pub(super) fn now() -> std::time::Instant {
    Instant::now().into_std()
}
