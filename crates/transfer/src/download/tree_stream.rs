//! Receives a whole file, folder or DAG in one response. On a long link, several connections would slow each other down.

use bytes::Bytes;
use cluster_client::{BlockStream, ClientError};
use cluster_unixfs::{LongCid, cid_format};
use std::collections::VecDeque;
use tokio::task::{JoinHandle, spawn_blocking};

/// A group is verified on another thread once it has so many blocks or bytes. Some processors hash 16 blocks at once.
const GROUP_BLOCKS: usize = 64;
const GROUP_BYTES: usize = 4 << 20;

/// A reader leaves out empty parts of a file. After more blocks than this, the peer has another order.
const MAX_SKIPPED: usize = 64;

type Group = VecDeque<(LongCid, Bytes)>;

pub(super) struct TreeStream {
    response: Option<BlockStream>,
    failure: Option<ClientError>,
    verifying: VecDeque<JoinHandle<Group>>,
    verified: Group,
}

impl TreeStream {
    pub(super) fn new(response: BlockStream) -> Self {
        Self { response: Some(response), failure: None, verifying: VecDeque::new(), verified: Group::new() }
    }

    /// Returns `None` if the block does not come next, or is not intact.
    pub(super) async fn get(&mut self, wanted: &LongCid) -> Option<Bytes> {
        for _ in 0..MAX_SKIPPED {
            while self.verified.is_empty() {
                while self.response.is_some() && self.verifying.len() < 2 {
                    let group = self.receive().await;
                    self.verifying.push_back(spawn_blocking(|| intact(group)));
                }
                self.verified = self.verifying.pop_front()?.await.ok()?;
            }
            if let Some((_, block)) = self.verified.pop_front().filter(|(cid, _)| cid == wanted) {
                return Some(block);
            }
        }
        None
    }

    /// Returns why the response has broken off, if it has.
    pub(super) fn into_failure(self) -> Option<ClientError> {
        self.failure
    }

    async fn receive(&mut self) -> Group {
        let mut group = Group::new();
        let mut bytes = 0;
        while group.len() < GROUP_BLOCKS
            && bytes < GROUP_BYTES
            && let Some(response) = &mut self.response
        {
            match response
                .next()
                .await
                .and_then(|(cid, block)| Some((LongCid::read_bytes(&cid[..]).ok()?, block)))
            {
                Some((cid, block)) => {
                    bytes += block.len();
                    group.push_back((cid, block));
                }
                None => self.failure = self.response.take().and_then(BlockStream::into_failure),
            }
        }
        group
    }
}

/// A block that does not match gets a CID that nobody wants.
fn intact(group: Group) -> Group {
    let matches = cid_format::match_each(group.iter().map(|(cid, block)| (cid, &block[..])));
    group
        .into_iter()
        .zip(matches)
        .map(|(block, matches)| if matches { block } else { Default::default() })
        .collect()
}
