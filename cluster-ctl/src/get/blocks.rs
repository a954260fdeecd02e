//! Fetches blocks from the cluster, and checks them.

use super::failed;
use crate::failure::Failure;
use bytes::Bytes;
use cluster_client::Client;
use cluster_unixfs::{LongCid, cid_format};
use futures_util::future::try_join_all;
use std::collections::HashMap;
use tokio::sync::Semaphore;

/// How many requests are under way at once.
pub(super) const AT_ONCE: usize = 16;

pub(super) struct Blocks<'a> {
    client: &'a Client,
    turns: Semaphore,
    /// Is told the length of each block.
    count: Box<dyn Fn(u64)>,
}

impl<'a> Blocks<'a> {
    pub(super) fn new(client: &'a Client, count: impl Fn(u64) + 'static) -> Self {
        Self { client, turns: Semaphore::new(AT_ONCE), count: Box::new(count) }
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

    /// Takes the block `cid` out of `fetched`. If it is not there, it is fetched together with the first of `ahead`.
    pub(super) async fn take(
        &self,
        cid: LongCid,
        ahead: impl Iterator<Item = LongCid>,
        fetched: &mut HashMap<LongCid, Bytes>,
    ) -> Result<Bytes, Failure> {
        if let Some(block) = fetched.remove(&cid) {
            return Ok(block);
        }
        let mut wanted =
            Vec::from_iter(ahead.take(AT_ONCE).filter(|other| *other != cid && !fetched.contains_key(other)));
        wanted.dedup();
        wanted.push(cid);
        let blocks = try_join_all(wanted.iter().map(|cid| self.get(*cid))).await?;
        fetched.extend(wanted.into_iter().zip(blocks));
        Ok(fetched.remove(&cid).unwrap_or_default())
    }
}
