//! In-memory pipes between a Raft client and server, and a fake request handler.

use crate::{
    open_streams::{BoxedStream, OpenError, OpenStreams},
    raft::{RaftServer, lane_of},
};
use cluster_core::{
    PeerId,
    ports::{BoxFuture, RaftAnswers, raft::RaftRefusal},
};
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{
    collections::HashSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};
use tokio::{
    io::{DuplexStream, duplex},
    sync::{Notify, Semaphore},
};
use tokio_util::{compat::TokioAsyncReadCompatExt, sync::CancellationToken};

/// Size of a pipe's buffer, in bytes.
pub(super) const PIPE: usize = 64 * 1024;

pub(super) fn boxed(end: DuplexStream) -> BoxedStream {
    Box::pin(end.compat())
}

/// A fake Raft handler that echoes each request once it gets a permit from `answers`.
pub(super) struct Members {
    /// The requests received, in order.
    pub(super) requests: Mutex<Vec<Vec<u8>>>,
    request_came: Notify,
    pub(super) strangers: Mutex<HashSet<PeerId>>,
    /// Lets the test hold back responses: each response needs one permit.
    pub(super) answers: Semaphore,
    /// Number of requests that wait for a permit.
    pub(super) waiting: AtomicUsize,
}

struct Waits<'a>(&'a AtomicUsize);

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Members {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            requests: Mutex::default(),
            request_came: Notify::new(),
            strangers: Mutex::default(),
            answers: Semaphore::new(Semaphore::MAX_PERMITS),
            waiting: AtomicUsize::new(0),
        })
    }

    /// Creates a handler that answers nothing until permits are added to `answers`.
    pub(super) fn silent() -> Arc<Self> {
        let members = Self::new();
        members.answers.forget_permits(usize::MAX);
        members
    }

    pub(super) fn request_count(&self) -> usize {
        self.requests.lock().len()
    }

    /// Waits until the handler has received `count` requests.
    pub(super) async fn wait_for(&self, count: usize) {
        while self.request_count() < count {
            self.request_came.notified().await;
        }
    }
}

impl RaftAnswers for Members {
    fn admit(&self, from: &PeerId) -> Result<(), RaftRefusal> {
        if self.strangers.lock().contains(from) { Err(RaftRefusal::NotMember) } else { Ok(()) }
    }

    fn answer(&self, _: PeerId, request: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(async move {
            self.requests.lock().push(request.clone());
            self.request_came.notify_one();
            self.waiting.fetch_add(1, Ordering::Relaxed);
            let _waits = Waits(&self.waiting);
            self.answers.acquire().await.unwrap().forget();
            request
        })
    }
}

/// Opens in-memory streams from the peer `from`. They all lead to the same server, whichever peer is addressed.
pub(super) struct Wire {
    pub(super) from: PeerId,
    pub(super) server: Arc<RaftServer>,
    /// If set, opening a stream to this peer hangs forever.
    pub(super) silent: Mutex<Option<PeerId>>,
    pub(super) broken: AtomicBool,
    pub(super) opened: AtomicUsize,
    cut: Mutex<CancellationToken>,
}

impl Wire {
    pub(super) fn to(members: Arc<Members>) -> Arc<Self> {
        let server = Arc::new(RaftServer::new(CancellationToken::new()));
        server.serve(members);
        Arc::new(Self {
            from: PeerId::random(),
            server,
            silent: Mutex::default(),
            broken: AtomicBool::new(false),
            opened: AtomicUsize::new(0),
            cut: Mutex::default(),
        })
    }

    /// Breaks every stream and discards the bytes in it.
    pub(super) fn cut(&self) {
        std::mem::take(&mut *self.cut.lock()).cancel();
    }
}

impl OpenStreams for Wire {
    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        Box::pin(async move {
            self.opened.fetch_add(1, Ordering::Relaxed);
            if *self.silent.lock() == Some(peer) {
                std::future::pending::<()>().await;
            }
            if self.broken.load(Ordering::Relaxed) {
                return Err(OpenError::NotConnected("no route".to_owned()));
            }
            let (near, mut near_end) = duplex(PIPE);
            let (far, mut far_end) = duplex(PIPE);
            let cut = self.cut.lock().clone();
            tokio::spawn(async move {
                let pump = tokio::io::copy_bidirectional(&mut near_end, &mut far_end);
                let _ = cut.run_until_cancelled(pump).await;
            });
            let protocol = protocols[0].clone();
            self.server.on_stream(self.from, lane_of(&protocol).unwrap(), boxed(far));
            Ok((protocol, boxed(near)))
        })
    }
}
