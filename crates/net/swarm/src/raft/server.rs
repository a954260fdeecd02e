//! Answers requests of other members.

use super::{
    drops::RaftDrops,
    server_stream::{self, ServeError},
};
use crate::open_streams::BoxedStream;
use cluster_core::{
    PeerId,
    ports::{RaftAnswers, raft::RaftLane},
};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio_util::sync::CancellationToken;

/// The active inbound stream for one peer and lane (control, log or snapshot).
struct Current {
    end: CancellationToken,
    /// Held while the stream is being served. If the peer opens a replacement stream, the new stream waits for this
    /// lock, so the two are never served concurrently.
    turn: Arc<tokio::sync::Mutex<()>>,
    generation: u64,
}

/// Serves the streams of other members. It accepts them only after [`RaftServer::serve`].
pub(crate) struct RaftServer {
    answers: OnceLock<Arc<dyn RaftAnswers>>,
    streams: Mutex<HashMap<(PeerId, RaftLane), Current>>,
    generations: AtomicU64,
    drops: RaftDrops,
    stop: CancellationToken,
}

impl RaftServer {
    /// Makes a server that accepts no streams yet. It ends when `stop` is cancelled.
    pub(crate) fn new(stop: CancellationToken) -> Self {
        Self {
            answers: OnceLock::new(),
            streams: Mutex::default(),
            generations: AtomicU64::new(0),
            drops: RaftDrops::default(),
            stop,
        }
    }

    /// Sets the request handler. Only the first call has an effect.
    pub(crate) fn serve(&self, answers: Arc<dyn RaftAnswers>) {
        // `set` fails only if `serve` is called twice, which would be a bug.
        let _ = self.answers.set(answers);
    }

    /// Returns whether [`RaftServer::serve`] has been called.
    pub(crate) fn is_serving(&self) -> bool {
        self.answers.get().is_some()
    }

    /// Returns the counters of rejected requests and streams.
    pub(crate) fn drops(&self) -> &RaftDrops {
        &self.drops
    }

    /// Spawns a task to serve `stream`. First cancels `peer`'s previous stream in this lane, so that leftover requests
    /// on the old stream cannot be handled after requests on the new one.
    pub(crate) fn on_stream(self: &Arc<Self>, peer: PeerId, lane: RaftLane, stream: BoxedStream) {
        let Some(answers) = self.answers.get().cloned() else { return };
        let end = self.stop.child_token();
        let generation = self.generations.fetch_add(1, Ordering::Relaxed);
        let mut streams = self.streams.lock();
        let turn = streams.get(&(peer, lane)).map(|before| before.turn.clone()).unwrap_or_default();
        let current = Current { end: end.clone(), turn: turn.clone(), generation };
        if let Some(before) = streams.insert((peer, lane), current) {
            before.end.cancel();
        }
        drop(streams);
        let server = self.clone();
        tokio::spawn(async move {
            let serving = async {
                let _turn = turn.lock().await;
                // Box the future because it is large.
                Box::pin(server_stream::serve(&*answers, peer, lane, stream, &server.drops)).await
            };
            let served = tokio::select! {
                // Check for cancellation first, so that a cancelled stream handles no more requests even if some are
                // ready.
                biased;
                () = end.cancelled() => Ok(()),
                served = serving => served,
            };
            if let Err(error) = served {
                server.count_error(&error);
                tracing::debug!(
                    target: "raft", %peer, ?lane, %error,
                    "closing an incoming Raft stream after an error"
                );
            }
            let mut streams = server.streams.lock();
            if streams.get(&(peer, lane)).is_some_and(|current| current.generation == generation) {
                streams.remove(&(peer, lane));
            }
        });
    }

    /// Must be called when a peer has disconnected. Ends the peer's streams. A stream that is not being read would not
    /// notice the disconnect by itself.
    pub(crate) fn on_disconnected(&self, peer: PeerId) {
        let streams = self.streams.lock();
        for lane in RaftLane::ALL {
            if let Some(current) = streams.get(&(peer, lane)) {
                current.end.cancel();
            }
        }
    }

    /// Returns the number of streams that are being served.
    #[cfg(test)]
    pub(super) fn streams_held(&self) -> usize {
        self.streams.lock().len()
    }

    fn count_error(&self, error: &ServeError) {
        match error {
            ServeError::Garbage(_) | ServeError::OutOfOrder => self.drops.garbage.increase(),
            ServeError::Slow | ServeError::Stalled => self.drops.slow.increase(),
            ServeError::Broken(_) | ServeError::TooLong { .. } => {}
        }
    }
}
