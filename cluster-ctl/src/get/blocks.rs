//! Fetches blocks from the cluster, and checks them.

use super::failed;
use crate::failure::Failure;
use bytes::Bytes;
use cluster_client::Client;
use cluster_unixfs::{LongCid, cid_format};
use futures_util::future::try_join_all;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};
use tokio::sync::Semaphore;

/// How many requests are under way at once.
pub(super) const AT_ONCE: usize = 16;

pub(super) struct Blocks {
    client: Client,
    turns: Semaphore,
    /// Whether a request for several blocks has failed, as it does with an older peer.
    asks_singly: AtomicBool,
    /// Is told the length of each block.
    count: Box<dyn Fn(u64) + Send + Sync>,
}

impl Blocks {
    pub(super) fn new(client: Client, count: impl Fn(u64) + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            client,
            turns: Semaphore::new(AT_ONCE),
            asks_singly: false.into(),
            count: Box::new(count),
        })
    }

    pub(super) async fn get(&self, cid: LongCid) -> Result<Bytes, Failure> {
        if let Some(inlined) = cid_format::inlined(&cid) {
            return Ok(Bytes::copy_from_slice(inlined));
        }
        let _turn = self.turns.acquire().await;
        let block = self.client.block(&cid).await?;
        (self.count)(block.len() as u64);
        match cid_format::matches(&cid, &block) {
            Some(true) => Ok(block),
            Some(false) => {
                Err(failed(format!("what the peer has sent for the block {cid} does not match that CID")))
            }
            None => Err(failed(format!("the block {cid} has a hash function that cannot be verified"))),
        }
    }

    /// Fetches with few requests what the peer stores intact. For each other block, it has the peer search the cluster.
    pub(super) async fn get_all(&self, cids: &[LongCid]) -> Result<Vec<Bytes>, Failure> {
        let mut sent = Vec::new();
        while sent.len() < cids.len() && !self.asks_singly.load(Relaxed) {
            let _turn = self.turns.acquire().await;
            match self.client.stored_blocks(&cids[sent.len()..]).await {
                Ok(blocks) if blocks.is_empty() => break,
                Ok(blocks) => sent.extend(blocks),
                Err(_) => self.asks_singly.store(true, Relaxed),
            }
        }
        let named = cids.to_vec();
        let check = move || {
            let matches = cid_format::match_each(named.iter().zip(sent.iter().map(|block| &block[..])));
            Vec::from_iter(sent.into_iter().zip(matches).map(|(block, matches)| matches.then_some(block)))
        };
        let mut intact = tokio::task::spawn_blocking(check).await.map_err(failed)?;
        intact.resize(cids.len(), None);
        let or_alone = async |(cid, intact): (LongCid, Option<Bytes>)| match intact {
            Some(block) => Ok(block).inspect(|block| (self.count)(block.len() as u64)),
            None => self.get(cid).await,
        };
        try_join_all(Vec::from_iter(cids.iter().copied().zip(intact).map(or_alone))).await
    }
}
