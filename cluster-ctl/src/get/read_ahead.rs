//! Fetches blocks before they are needed, so that the peer reads, another thread hashes and this one writes at the same time.

use super::{blocks::Blocks, failed};
use crate::failure::Failure;
use bytes::Bytes;
use cluster_unixfs::LongCid;
use std::{collections::HashMap, sync::Arc};
use tokio::task::JoinSet;

/// How many blocks are fetched together, and how many such groups ahead.
#[derive(Clone, Copy)]
pub(super) struct Window(usize, usize);

impl Window {
    /// For the blocks of one file. Some processors hash 16 at once.
    pub(super) const ALONE: Self = Self(16, 3);
    /// For one of several files that are written at once.
    pub(super) const SHARED: Self = Self(8, 2);
    /// For the first blocks of files, which are mostly small.
    pub(super) const ENTRIES: Self = Self(48, 3);
}

pub(super) struct ReadAhead {
    blocks: Arc<Blocks>,
    window: Window,
    /// `None` while the block is under way.
    asked: HashMap<LongCid, Option<Bytes>>,
    fetching: JoinSet<Result<Vec<(LongCid, Bytes)>, Failure>>,
}

impl ReadAhead {
    pub(super) fn new(blocks: &Arc<Blocks>, window: Window) -> Self {
        Self { blocks: blocks.clone(), window, asked: HashMap::new(), fetching: JoinSet::new() }
    }

    /// Returns the block `cid`. Those in `later` will be taken after it, though others may come in between.
    pub(super) async fn take(
        &mut self,
        cid: LongCid,
        later: impl Iterator<Item = LongCid>,
    ) -> Result<Bytes, Failure> {
        let Window(group, groups) = self.window;
        let later = Vec::from_iter(later.take(group * groups));
        let mut lacking = Vec::new();
        for next in [&cid].into_iter().chain(&later).filter(|next| !self.asked.contains_key(next)) {
            lacking.extend((!lacking.contains(next)).then_some(*next));
        }
        let is_near_end = later.len() < group * groups;
        for cids in lacking.chunks(group).filter(|cids| cids.len() == group || cids[0] == cid || is_near_end)
        {
            self.asked.extend(cids.iter().map(|cid| (*cid, None)));
            let (blocks, cids) = (self.blocks.clone(), cids.to_vec());
            self.fetching
                .spawn(async move { Ok(cids.iter().copied().zip(blocks.get_all(&cids).await?).collect()) });
        }
        // The requests run on this thread too.
        tokio::task::yield_now().await;
        while self.asked[&cid].is_none()
            && let Some(done) = self.fetching.join_next().await
        {
            self.asked.extend(done.map_err(failed)??.into_iter().map(|(cid, block)| (cid, Some(block))));
        }
        let block =
            if later.contains(&cid) { self.asked.get(&cid).cloned() } else { self.asked.remove(&cid) };
        block.flatten().ok_or_else(|| failed(format!("the block {cid} has not arrived")))
    }
}
