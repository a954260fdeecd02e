//! The exchange of blocks with all connected peers.

use super::{
    answer_writer::write_answers,
    counters::BitswapCounters,
    dialect::Dialect,
    fetches::Started,
    inbound::read_stream,
    ledger::LedgerInput,
    message::{Message, WantKind},
    request::Answers,
    session::{MAX_STREAMS, Session},
    shared::{Shared, now},
    strangers::{MAX_UNASKED_STREAMS, Strangers},
    want_list::WantInput,
    want_writer::write_wants,
};
use crate::open_streams::{BoxedStream, OpenStreams};
use cid::Cid;
use cluster_core::{
    PeerId,
    ports::{
        BlockSource, Blocks, BoxFuture, SwarmListener,
        swarm::{FetchError, PeerEvent},
    },
};
use std::{future::Future, num::NonZeroU64, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// Blocks of up to this many bytes in total are sent with their announcement.
pub(super) const MAX_OFFERED: usize = 128 * 1024;

/// How long the timer sleeps when nothing is due.
const IDLE_SLEEP: Duration = Duration::from_secs(3600);

/// Fetches blocks from other peers and serves blocks to them (internals/wire-protocol.md#bitswap). Clones are handles
/// of the same exchange.
///
/// In the private swarm, only blocks of the DAG (CIDv1, dag-pb, sha2-256) can be fetched. Others are dropped when they
/// arrive.
#[derive(Clone)]
pub struct Bitswap {
    shared: Arc<Shared>,
}

impl Bitswap {
    /// Starts the exchange on the current Tokio runtime. It ends when `stop` is cancelled.
    pub fn new(opener: Arc<dyn OpenStreams>, source: Arc<dyn BlockSource>, stop: CancellationToken) -> Self {
        let shared = Arc::new(Shared::new(opener, source, None, stop));
        tokio::spawn(run_timer(Arc::clone(&shared)));
        Self { shared }
    }

    /// Makes an exchange for the public network, which sends at most `upload_max` bytes per second. It fetches blocks of
    /// all kinds, but only through [`Bitswap::ask`].
    pub fn among_strangers(
        opener: Arc<dyn OpenStreams>,
        source: Arc<dyn BlockSource>,
        upload_max: Option<NonZeroU64>,
        stop: CancellationToken,
    ) -> Self {
        Self { shared: Arc::new(Shared::new(opener, source, Some(Strangers::new(upload_max)), stop)) }
    }

    /// Asks a stranger for blocks, or whether it has them. `None` if it is not connected.
    pub async fn ask(&self, peer: PeerId, cids: &[Cid], kind: WantKind) -> Option<Answers> {
        Answers::ask(self.shared.session(&peer)?, cids, kind).await
    }

    /// Returns when a block was last exchanged with a connected stranger.
    pub fn last_block(&self, peer: &PeerId) -> Option<Instant> {
        *self.shared.session(peer)?.last_block.lock()
    }

    /// Passes the announcements that peers send with their blocks ([`Blocks::offer`]) to `listener`. Without this call,
    /// they are dropped.
    #[must_use]
    pub fn with_listener(self, listener: Arc<dyn SwarmListener>) -> Self {
        // This fails only for a second listener, which would be a bug.
        let _ = self.shared.listener.set(listener);
        self
    }

    /// Must be called for every `PeerEvent`. Blocks are exchanged with a peer, and its streams accepted, only between
    /// its `Connected` and `Disconnected` events.
    pub fn on_peer(&self, event: &PeerEvent) {
        match *event {
            PeerEvent::Connected(peer) => self.on_connected(peer),
            PeerEvent::Identified { peer, is_rust_peer: true } => {
                if let Some(session) = self.shared.session(&peer) {
                    session.mark_as_rust_peer();
                    self.shared.ledger(LedgerInput::RustPeer(peer));
                }
            }
            PeerEvent::Disconnected(peer) => self.shared.end_session(peer),
            PeerEvent::Identified { is_rust_peer: false, .. } | PeerEvent::ListensToMetrics(_) => {}
        }
    }

    /// Reads an inbound stream in its own task. A stream is dropped and counted if its peer is not connected or has too
    /// many streams open.
    pub fn on_stream(&self, peer: PeerId, stream: BoxedStream) {
        let session = self.shared.session(&peer);
        let admitted = session.and_then(|session| {
            let permit = Arc::clone(&session.streams).try_acquire_owned().ok()?;
            let is_unasked = self.shared.strangers.is_some() && !session.asks.lock().is_used;
            let open = MAX_STREAMS - session.streams.available_permits();
            (!is_unasked || open <= MAX_UNASKED_STREAMS).then_some((session, permit))
        });
        let Some((session, permit)) = admitted else {
            self.shared.counters.streams_refused.increase();
            return;
        };
        spawn_for(&session, read_stream(Arc::clone(&self.shared), Arc::clone(&session), stream, permit));
    }

    /// Returns the counters of this exchange.
    pub fn counters(&self) -> &BitswapCounters {
        &self.shared.counters
    }

    /// Returns the size in bytes of the cache of unsolicited blocks.
    #[cfg(test)]
    pub(super) fn cached_bytes(&self) -> usize {
        self.shared.fetches.lock().cached_bytes()
    }

    /// Says whether the peer no longer has a want for this block.
    #[cfg(test)]
    pub(super) fn is_forgotten(&self, peer: &PeerId, cid: &Cid) -> bool {
        self.shared.ledger.lock().is_forgotten(peer, cid)
    }

    fn on_connected(&self, peer: PeerId) {
        let shared = &self.shared;
        // The caller should never report a peer as connected twice. If it does, replace the old session.
        shared.end_session(peer);
        let session = Arc::new(Session::new(peer, shared.stop.child_token()));
        shared.sessions.lock().insert(peer, Arc::clone(&session));
        shared.ledger(LedgerInput::Connected(peer));
        spawn_for(&session, write_wants(Arc::clone(shared), Arc::clone(&session)));
        spawn_for(&session, write_answers(Arc::clone(shared), Arc::clone(&session)));
        shared.update_want_list(&session, WantInput::Connected(peer));
    }

    async fn fetch(&self, cid: Cid, first: Option<PeerId>, limit: Duration) -> Result<Vec<u8>, FetchError> {
        let shared = &self.shared;
        let mut ready = Vec::new();
        let started = shared.fetches.lock().start(cid, first, now(), &mut ready)?;
        let (number, block) = match started {
            Started::Kept(data) => {
                shared.counters.blocks_kept_used.increase();
                return Ok(data);
            }
            Started::Waiting(number, block) => (number, block),
        };
        let _waiting = Waiting { shared, cid, number };
        shared.after_wants(ready);
        match timeout(limit, block).await {
            Ok(Ok(data)) => Ok(data),
            Ok(Err(_)) => Err(FetchError::Stopping),
            Err(_) => Err(FetchError::NotServed { after: limit }),
        }
    }
}

impl Blocks for Bitswap {
    fn fetch(
        &self,
        cid: Cid,
        first: Option<PeerId>,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Vec<u8>, FetchError>> {
        Box::pin(self.fetch(cid, first, limit))
    }

    fn announce(&self, cid: Cid) {
        self.shared.ledger(LedgerInput::Announced(cid));
    }

    fn offer(&self, cids: &[Cid], announcement: &[u8]) {
        if !self.shared.ledger.lock().has_takers() {
            return;
        }
        let mut room = MAX_OFFERED;
        let fitting = |cid: &Cid| {
            let data = self.shared.source.block(cid)?;
            room = room.checked_sub(data.len())?;
            Some((*cid, data))
        };
        let blocks: Vec<_> = cids.iter().map_while(fitting).collect();
        let contained = &cids[..blocks.len()];
        let message = Message { blocks, announcement: announcement.to_vec(), ..Message::default() };
        self.shared.ledger(LedgerInput::Offered { frame: &message.encode(Dialect::Current), contained });
    }
}

/// A guard that cancels a pending fetch when dropped. Cancelling the last fetch for a block also withdraws the want
/// from other peers.
struct Waiting<'a> {
    shared: &'a Shared,
    cid: Cid,
    number: u64,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let ready = self.shared.fetches.lock().end(&self.cid, self.number, now());
        self.shared.wake(&ready, |session| &session.wants_ready);
    }
}

/// Spawns a task that is cancelled when the session's peer disconnects or Bitswap stops.
fn spawn_for(session: &Session, task: impl Future<Output = ()> + Send + 'static) {
    let gone = session.gone.clone();
    tokio::spawn(async move { gone.run_until_cancelled_owned(task).await });
}

/// Sends [`WantInput::Tick`] to the want list each time its next deadline is reached.
async fn run_timer(shared: Arc<Shared>) {
    loop {
        let now = now();
        let (ready, next) = {
            let mut fetches = shared.fetches.lock();
            let ready = fetches.list.handle(WantInput::Tick, now);
            let next = fetches.list.next_alarm().unwrap_or(now + IDLE_SLEEP);
            fetches.armed = Some(next);
            (ready, next)
        };
        shared.wake(&ready, |session| &session.wants_ready);
        tokio::select! {
            () = sleep_until(next.into()) => {}
            () = shared.timer.notified() => {}
            () = shared.stop.cancelled() => break,
        }
    }
    shared.fetches.lock().stop();
}
