//! Asks other peers for blocks of content.

use super::{IDLE_LIMIT, STALL_LIMIT, frame, scheduler::Scheduler};
use crate::{
    BoxedStream, OpenError, OpenStreams,
    host::CONTENT_PROTOCOLS,
    stream_io::{within, write_all},
};
use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, ContentExchange, ContentSource,
        content::{BlockReply, BlockRequest, LongCid, Priority, SourceError},
    },
};
use futures_util::io::BufReader;
use parking_lot::Mutex;
use std::{collections::HashMap, fmt, io, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// How long a reply may take in all, for a person and behind a bandwidth cap.
const INTERACTIVE_LIMIT: Duration = Duration::from_mins(2);
const BACKGROUND_LIMIT: Duration = Duration::from_mins(30);

type Stream = BufReader<BoxedStream>;

/// Runs one request at a time on each stream, and reuses streams: a new one costs a round trip, and starts with a small window.
#[derive(Clone)]
pub(crate) struct ContentClient(Arc<Pool>);

struct Pool {
    opener: Arc<dyn OpenStreams>,
    scheduler: Scheduler,
    /// Each with the end of its last request, the latest last.
    idle: Mutex<HashMap<PeerId, Vec<(Stream, Instant)>>>,
}

impl ContentClient {
    pub(crate) fn new(opener: Arc<dyn OpenStreams>) -> Self {
        Self(Arc::new(Pool { opener, scheduler: Scheduler::default(), idle: Mutex::default() }))
    }

    /// Closes idle streams, until dropped.
    pub(crate) async fn close_idle(self) {
        loop {
            sleep(IDLE_LIMIT / 2).await;
            self.0.idle.lock().retain(|_, streams| {
                streams.retain(|(_, since)| since.elapsed() < IDLE_LIMIT);
                !streams.is_empty()
            });
        }
    }
}

impl ContentExchange for ContentClient {
    fn source(&self, peer: PeerId) -> Box<dyn ContentSource> {
        Box::new(OtherPeer { pool: self.0.clone(), peer })
    }
}

struct OtherPeer {
    pool: Arc<Pool>,
    peer: PeerId,
}

impl OtherPeer {
    async fn send(&self, request: &BlockRequest, is_probe: bool) -> Result<BlockReply, SourceError> {
        let Self { pool, peer } = self;
        let _slot = pool.scheduler.admit(*peer, (!is_probe).then_some(request.priority)).await;
        let idle = pool.idle.lock().get_mut(peer).and_then(Vec::pop);
        if let Some((stream, _)) = idle {
            match self.exchange(stream, request, is_probe).await {
                // The peer may have closed the stream, or have come back on another connection.
                Err(error) if error.kind() != io::ErrorKind::InvalidData => {
                    drop(pool.idle.lock().remove(peer))
                }
                reply => return reply.map_err(|error| SourceError(error.to_string())),
            }
        }
        let (_, stream) = pool.opener.open(*peer, CONTENT_PROTOCOLS).await.map_err(|error| match error {
            OpenError::Unsupported(_) => {
                SourceError("the peer runs Go IPFS Cluster, which sends no content".to_owned())
            }
            error => SourceError(error.to_string()),
        })?;
        let reply = self.exchange(BufReader::new(stream), request, is_probe).await;
        reply.map_err(|error| SourceError(error.to_string()))
    }

    async fn exchange(
        &self,

        mut stream: Stream,
        request: &BlockRequest,
        is_probe: bool,
    ) -> io::Result<BlockReply> {
        write_all(&mut stream, &frame::request(request, is_probe), STALL_LIMIT).await?;
        let limit =
            if request.priority == Priority::Interactive { INTERACTIVE_LIMIT } else { BACKGROUND_LIMIT };
        let reply = within(limit, frame::read_reply(&mut stream, request)).await?;
        self.pool.idle.lock().entry(self.peer).or_default().push((stream, Instant::now()));
        Ok(reply)
    }
}

impl fmt::Display for OtherPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer.fmt(f)
    }
}

fn plain(cids: &[LongCid]) -> BlockRequest {
    BlockRequest { cids: cids.to_vec(), ..BlockRequest::default() }
}

impl ContentSource for OtherPeer {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move { Ok(self.send(&plain(cids), false).await?.answers) })
    }

    fn request<'a>(&'a self, request: &'a BlockRequest) -> BoxFuture<'a, Result<BlockReply, SourceError>> {
        Box::pin(self.send(request, false))
    }

    fn probe<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<bool>, SourceError>> {
        Box::pin(async move {
            Ok(self.send(&plain(cids), true).await?.answers.iter().map(Option::is_some).collect())
        })
    }

    fn round_trip(&self) -> Option<Duration> {
        self.pool.opener.round_trip(&self.peer)
    }
}
