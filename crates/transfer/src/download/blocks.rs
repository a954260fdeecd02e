//! Fetches blocks from the cluster, and checks them: a read session whose only source is the peer's REST API.

use super::{DownloadError, DownloadEvent, retry::Retry};
use crate::transfer::{Events, Throttle};
use bytes::Bytes;
use cluster_client::{BlockStream, Client, ClientError};
use cluster_fetch::{
    ContentReader, ContentSource, DagScope, ReadAhead, ReadSession, ReaderConfig, Selector, SourceError,
};
use cluster_unixfs::{LongCid, cid_format};
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use std::{fmt, sync::Arc, time::Duration};

/// A peer takes a request line of this length, whatever its settings.
const MAX_QUERY: usize = 3500;

/// A peer may wait 45 s for a block that is still being uploaded.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(60);

/// A response that pauses for so long is given up. If the peer was only slow, the next request waits for it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Blocks {
    client: Client,
    root: LongCid,
    session: ReadSession,
    pub(super) retry: Retry,
    received: Mutex<Received>,
    events: Events<DownloadEvent>,
}

#[derive(Default)]
struct Received {
    bytes: u64,
    throttle: Throttle,
}

impl Blocks {
    pub(super) fn new(client: &Client, root: LongCid, retry: Retry, events: Events<DownloadEvent>) -> Self {
        let client = client.with_idle_timeout(FIRST_BYTE_TIMEOUT, IDLE_TIMEOUT);
        let peer = [Arc::new(RestSource { client: client.clone(), root }) as _].into_iter().collect();
        let session =
            ContentReader::new(None, None, ReaderConfig::default()).session(None).with_outside(Some(peer));
        Self { client, root, session, retry, received: Mutex::default(), events }
    }

    /// Reads a block that will probably be read again.
    pub(super) async fn get(&self, cid: LongCid) -> Result<Bytes, DownloadError> {
        let selector = Selector { root: cid, path: Vec::new(), scope: DagScope::Block };
        match self.session.get_along(cid, &selector).await {
            Ok(block) => {
                self.retry.on_answer();
                Ok(block)
            }
            Err(_) => self.get_alone(cid).await,
        }
    }

    /// A request for one block gets the peer's reason, or another peer's copy of a damaged block. It outlasts an interruption.
    pub(super) async fn get_alone(&self, cid: LongCid) -> Result<Bytes, DownloadError> {
        let block = self.retry.run(|| self.client.block(&cid)).await?;
        match cid_format::matches(&cid, &block) {
            Some(true) => Ok(block),
            Some(false) => Err(DownloadError::Mismatch(cid.into())),
            None => Err(DownloadError::Unverifiable(cid.into())),
        }
    }

    /// Prepares batched requests for `roots`, each with `scope` below it.
    pub(super) fn read_ahead(&self, roots: &[LongCid], scope: &DagScope) -> ReadAhead {
        let (last, earlier) =
            roots.split_last().map_or_else(Default::default, |(last, earlier)| (*last, earlier));
        let mut ahead = self.session.read_ahead(&last, scope.clone());
        ahead.prepend(earlier, scope);
        ahead
    }

    /// Requests all blocks from `cid` down, unverified.
    pub(super) async fn stream(&self, cid: &LongCid, scope: &DagScope) -> Result<BlockStream, ClientError> {
        let response = match scope {
            DagScope::All => self.client.dag(&self.root, cid).await,
            _ => self.client.tree(&self.root, cid).await,
        };
        response.inspect(|_| self.retry.on_answer())
    }

    pub(super) fn on_received(&self, block: &Bytes) {
        self.retry.on_answer();
        let mut received = self.received.lock();
        received.bytes += block.len() as u64;
        if received.throttle.is_due() {
            self.events.send(DownloadEvent::Received(received.bytes));
        }
    }

    /// Reports the count at the end, which the throttle may have held back.
    pub(super) fn report_received(&self) {
        self.events.send(DownloadEvent::Received(self.received.lock().bytes));
    }
}

struct RestSource {
    client: Client,
    root: LongCid,
}

impl fmt::Display for RestSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the peer")
    }
}

impl ContentSource for RestSource {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            let longest = cids.iter().map(LongCid::encoded_len).max().unwrap_or_default();
            let groups = cids.chunks(MAX_QUERY / (2 * longest + 1));
            let replies = join_all(Vec::from_iter(
                groups.clone().map(|group| self.client.blocks_below(&self.root, group)),
            ))
            .await;
            let mut blocks = Vec::new();
            for (group, reply) in groups.zip(replies) {
                let before = blocks.len();
                if let (Err(error @ ClientError::Transport { .. }), 0) = (&reply, before) {
                    return Err(SourceError(error.to_string()));
                }
                blocks.extend(reply.into_iter().flatten().map(Some));
                if blocks.len() < before + group.len() {
                    break;
                }
            }

            Ok(blocks)
        })
    }
}
