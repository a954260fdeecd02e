//! Sends other peers the blocks of content that they ask for.

use super::{IDLE_LIMIT, STALL_LIMIT, frame, scheduler::Scheduler};
use crate::{
    BoxedStream, Counter, Trusted,
    stream_io::{within, write_all},
};
use bytes::Bytes;
use cluster_core::ports::content::Priority;
use cluster_core::{
    PeerId,
    ports::{
        ContentSource,
        content::{BlockReply, LongCid},
    },
};
use cluster_runtime::{BandwidthCap, RecentBytes};
use futures_util::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    io,
    pin::pin,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};
use tokio::{sync::Semaphore, time::timeout};
use tokio_util::sync::CancellationToken;

/// How many streams may wait for a further request. They count against the host's limit on all streams.
const MAX_IDLE: usize = 1024;

/// A ping or a Raft message waits for one frame of each busy stream. So a frame has what the link carries in this time.
const FRAME_TIME: Duration = Duration::from_millis(4);
const MIN_FRAME: usize = 8 << 10;
const MAX_FRAME: usize = 62 << 10;

/// The rate of a link is measured over so many frame times.
const MEASURED_FRAMES: u32 = 64;

/// Answers requests for content.
pub(crate) struct ContentServer {
    served: OnceLock<Served>,
    scheduler: Scheduler,
    idle: Semaphore,
    /// What was sent lately to each peer that has a stream.
    sent: Mutex<HashMap<PeerId, Weak<Mutex<RecentBytes>>>>,
    /// Counts the requests of peers that may not read.
    pub(crate) refused: Counter,
    /// A volunteer has promised no more than its cap, also to readers that wait.
    caps_all: bool,
    stop: CancellationToken,
}

/// Who gets which blocks.
pub struct Readers {
    /// Decides whether a peer gets any.
    pub may_read: Trusted,
    /// Decides whether a block is kept from such a peer, as if it were missing.
    pub withholds: Box<Withholds>,
}

type Withholds = dyn Fn(&PeerId, &LongCid) -> bool + Send + Sync;

struct Served {
    blocks: Arc<dyn ContentSource>,
    readers: Readers,
    cap: BandwidthCap,
}

struct Requester {
    peer: PeerId,
    stream: BufReader<BoxedStream>,
    sent: Arc<Mutex<RecentBytes>>,
}

impl ContentServer {
    pub(crate) fn new(stop: CancellationToken, caps_all: bool) -> Self {
        let (served, scheduler, sent, refused) = Default::default();
        Self { served, scheduler, idle: Semaphore::new(MAX_IDLE), sent, refused, caps_all, stop }
    }

    /// Starts answering. Earlier requests are dropped, and their senders try again.
    pub(crate) fn serve(&self, blocks: Arc<dyn ContentSource>, readers: Readers, send_rate: u64) {
        _ = self.served.set(Served { blocks, readers, cap: BandwidthCap::new(send_rate) });
    }

    /// Answers in a task of its own. The host limits each peer's streams, and so the number of tasks.
    pub(crate) fn on_stream(self: &Arc<Self>, peer: PeerId, stream: BoxedStream) {
        let server = self.clone();
        let requester = Requester { peer, stream: BufReader::new(stream), sent: self.sent_to(peer) };
        tokio::spawn(async move {
            if let Some(Err(error)) = server.stop.run_until_cancelled(server.answer_all(requester)).await {
                tracing::debug!(target: "swarm", %peer, %error, "cannot send content to a peer");
            }
        });
    }

    async fn answer_all(&self, mut requester: Requester) -> io::Result<()> {
        let Some(served) = self.served.get() else { return Ok(()) };
        while (served.readers.may_read)(&requester.peer) {
            self.answer(served, &mut requester).await?;
            let idle = self.idle.try_acquire().ok();
            if idle.is_none() || within(2 * IDLE_LIMIT, requester.stream.fill_buf()).await?.is_empty() {
                return within(STALL_LIMIT, requester.stream.close()).await;
            }
        }
        self.refused.increase();
        Ok(())
    }

    async fn answer(
        &self,
        Served { blocks, readers, cap }: &Served,
        requester: &mut Requester,
    ) -> io::Result<()> {
        let (request, is_probe) = frame::read_request(&mut requester.stream).await?;
        let _slot = requester
            .wait_for(self.scheduler.admit(requester.peer, (!is_probe).then_some(request.priority)))
            .await?;
        let read = async {
            if !is_probe {
                return blocks.request(&request).await;
            }
            let answers =
                blocks.probe(&request.cids).await?.into_iter().map(|has| has.then(Bytes::new)).collect();
            Ok(BlockReply { answers, walked: Vec::new() })
        };
        // A reply without answers tells of the failure.
        let mut reply = timeout(STALL_LIMIT, read).await.ok().and_then(Result::ok).unwrap_or_default();
        let is_withheld = |cid: &LongCid| (readers.withholds)(&requester.peer, cid);
        reply
            .answers
            .iter_mut()
            .zip(&request.cids)
            .filter(|(_, cid)| is_withheld(cid))
            .for_each(|(answer, _)| *answer = None);
        reply.walked.retain(|block| !is_withheld(&block.cid));
        let priority = if self.caps_all && !is_probe {
            request.priority.max(Priority::AtRisk)
        } else {
            request.priority
        };

        let bytes = reply.bytes();
        requester.wait_for(cap.admit(priority, bytes)).await?;
        requester.write(frame::reply(reply)).await
    }

    fn sent_to(&self, peer: PeerId) -> Arc<Mutex<RecentBytes>> {
        let mut all = self.sent.lock();
        all.get(&peer).and_then(Weak::upgrade).unwrap_or_else(|| {
            all.retain(|_, sent| sent.strong_count() > 0);
            let sent = Arc::default();
            all.insert(peer, Arc::downgrade(&sent));
            sent
        })
    }
}

impl Requester {
    /// Sends keepalives meanwhile, and fails if the request is cancelled.
    async fn wait_for<T>(&mut self, turn: impl Future<Output = T>) -> io::Result<T> {
        let mut turn = pin!(turn);
        loop {
            tokio::select! {
                biased;
                turn = &mut turn => return Ok(turn),
                read = timeout(STALL_LIMIT / 4, self.stream.fill_buf()) => if read.is_ok() {
                    return Err(io::ErrorKind::ConnectionAborted.into());
                },
            }
            write_all(&mut self.stream, &frame::KEEPALIVE.to_be_bytes(), STALL_LIMIT).await?;
        }
    }

    /// Each write becomes a frame, so small parts are joined and large ones split.
    async fn write(&mut self, parts: Vec<Bytes>) -> io::Result<()> {
        let mut joined = Vec::new();
        let mut size = self.next_frame_size(0);
        for mut part in parts {
            while joined.len() + part.len() >= size {
                let piece = part.split_to(size - joined.len());
                let frame = if joined.is_empty() {
                    &piece[..]
                } else {
                    joined.extend_from_slice(&piece);
                    &joined
                };
                write_all(&mut self.stream, frame, STALL_LIMIT).await?;
                joined.clear();
                size = self.next_frame_size(size);
            }
            joined.extend_from_slice(&part);
        }
        write_all(&mut self.stream, &joined, STALL_LIMIT).await
    }

    fn next_frame_size(&self, written: usize) -> usize {
        let recent = self.sent.lock().add(written, MEASURED_FRAMES * FRAME_TIME);
        (recent / MEASURED_FRAMES as usize).clamp(MIN_FRAME, MAX_FRAME)
    }
}
