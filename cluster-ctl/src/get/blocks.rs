//! Fetches blocks from the cluster, and checks them.

use super::failed;
use crate::failure::Failure;
use bytes::Bytes;
use cluster_client::{Cid, Client};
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

    pub(super) async fn get(&self, cid: Cid) -> Result<Bytes, Failure> {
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

    /// Like [`Blocks::get`], for a CID that may hold a long block itself.
    pub(super) async fn get_any(&self, cid: &LongCid) -> Result<Bytes, Failure> {
        match (cid_format::inlined(cid), cid_format::shorten(cid)) {
            (Some(inlined), _) => Ok(Bytes::copy_from_slice(inlined)),
            (None, Some(cid)) => self.get(cid).await,
            (None, None) => Err(failed(format!("the hash of {cid} is too long"))),
        }
    }

    /// Takes the block `cid` out of `fetched`. If it is not there, it is fetched together with the first of `ahead`.
    pub(super) async fn take(
        &self,
        cid: Cid,
        ahead: impl Iterator<Item = Cid>,
        fetched: &mut HashMap<Cid, Bytes>,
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
