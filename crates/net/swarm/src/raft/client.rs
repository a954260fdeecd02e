//! Sends requests to other members.

use super::{
    client_stream,
    lane::{CallResult, Lane, not_sent},
};
use crate::open_streams::OpenStreams;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, RaftCalls,
        raft::{MAX_RAFT_MESSAGE, RaftCallError, RaftLane},
    },
};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Sends Raft requests to other peers. It lazily opens one stream per peer and lane (control, log or snapshot).
pub(crate) struct RaftClient {
    opener: Arc<dyn OpenStreams>,
    local: PeerId,
    /// The request queue for each peer and lane. Entries are never removed, since a cluster has few members.
    lanes: Mutex<HashMap<(PeerId, RaftLane), Arc<Lane>>>,
    stop: CancellationToken,
}

impl RaftClient {
    /// Makes the client of this peer, whose ID is `local`. Requests to this peer itself are refused. The client ends
    /// when `stop` is cancelled.
    pub(crate) fn new(opener: Arc<dyn OpenStreams>, local: PeerId, stop: CancellationToken) -> Self {
        Self { opener, local, lanes: Mutex::default(), stop }
    }

    /// Must be called when `peer` connects. Clears the retry back-off, so that the next request is sent
    /// immediately.
    pub(crate) fn on_connected(&self, peer: PeerId) {
        let lanes = self.lanes.lock();
        for lane in RaftLane::ALL {
            if let Some(lane) = lanes.get(&(peer, lane)) {
                lane.connected();
            }
        }
    }

    /// Must be called when a peer disconnects. Fails all pending requests to that peer.
    pub(crate) fn on_disconnected(&self, peer: PeerId) {
        let lanes = self.lanes.lock();
        for lane in RaftLane::ALL {
            if let Some(lane) = lanes.get(&(peer, lane)) {
                lane.gone.notify_waiters();
            }
        }
    }

    fn lane(&self, peer: PeerId, lane: RaftLane) -> Arc<Lane> {
        let mut lanes = self.lanes.lock();
        lanes.entry((peer, lane)).or_insert_with(|| Arc::new(Lane::new(lane))).clone()
    }

    /// Queues a request. If no task is sending the requests of this lane, starts one.
    fn push(&self, peer: PeerId, lane: RaftLane, request: Vec<u8>) -> Result<Waiting, RaftCallError> {
        if peer == self.local {
            return Err(not_sent("this peer cannot send requests to itself"));
        }
        if request.len() > MAX_RAFT_MESSAGE {
            return Err(not_sent(format!(
                "the request has {} bytes, but the limit is {MAX_RAFT_MESSAGE}",
                request.len()
            )));
        }
        if self.stop.is_cancelled() {
            return Err(not_sent("the peer's networking is shutting down"));
        }
        let queue = self.lane(peer, lane);
        let queued = queue.push(request, Instant::now())?;
        if queued.start {
            let opener = self.opener.clone();
            let stop = self.stop.clone();
            tokio::spawn(client_stream::run(opener, peer, lane, queue.clone(), stop));
        }
        Ok(Waiting { number: queued.number, answer: queued.answer, lane: queue })
    }
}

impl RaftCalls for RaftClient {
    fn call(&self, peer: PeerId, lane: RaftLane, request: Vec<u8>) -> BoxFuture<'_, CallResult> {
        Box::pin(async move { self.push(peer, lane, request)?.answer().await })
    }
}

/// A handle to a pending Raft request. Dropping it cancels the request if it has not been sent yet.
struct Waiting {
    number: u64,
    answer: tokio::sync::oneshot::Receiver<CallResult>,
    lane: Arc<Lane>,
}

impl Waiting {
    async fn answer(mut self) -> CallResult {
        let lost =
            |_| RaftCallError::NotAnswered { cause: "the peer's networking is shutting down".to_owned() };
        (&mut self.answer).await.map_err(lost)?
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.lane.withdraw(self.number);
    }
}
