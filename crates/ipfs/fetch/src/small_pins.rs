//! Fetches the small pins that an embedded node makes at the same time in common requests. One by one, a request would
//! cost more than the bytes.

use crate::sources::{ContentPeers, Lacking, Sources};
use cluster_core::{
    PinDepth,
    ports::{
        content::{ContentBlock, SMALL_PIN},
        ipfs_connector::IpfsPinRequest,
    },
};
use cluster_runtime::Batches;
use cluster_unixfs::{
    LongCid,
    cid_format::lengthen,
    links::{links, stated_size},
};
use futures_util::future::join_all;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::Semaphore;

/// The links of a root are fetched with it if they are at most so many, and it states at most [`SMALL_PIN`] bytes.
const MAX_LINKS: usize = 4;

/// The pins are spread over so many series of searches. In a single one, all would move in step, and the network would rest
/// while they are stored.
const LANES: usize = 6;

pub(crate) struct SmallPins {
    /// Only peers are asked: a gateway that searches for one block would hold up the others.
    lanes: [Arc<Batches<LongCid, Option<ContentBlock>>>; LANES],
    /// Limits the other pins, which need much more memory. The tracker starts more pins while they are small.
    pub(crate) turns_of_others: Semaphore,
}

impl SmallPins {
    pub(crate) fn new(peers: ContentPeers, others_at_once: usize) -> Self {
        let sources = Arc::new(Sources::new(Some(peers), Vec::new()));
        let lanes = std::array::repeat(sources)
            .map(|sources| Batches::new(1, move |cids| search(sources.clone(), cids)));
        Self { lanes, turns_of_others: Semaphore::new(others_at_once.min(Semaphore::MAX_PERMITS)) }
    }

    /// Returns the blocks that a peer has sent: all of a small pin, and the root of any other.
    pub(crate) async fn fetch(&self, request: &IpfsPinRequest) -> Option<Vec<ContentBlock>> {
        let lane = &self.lanes[cluster_runtime::random() as usize % LANES];
        let root = lane.call(lengthen(&request.cid)).await??;
        let mut below = links(&root.cid, &root.data).unwrap_or_default();
        if request.depth == PinDepth::DIRECT
            || below.len() > MAX_LINKS
            || stated_size(&root.cid, &root.data) > SMALL_PIN
        {
            below.clear();
        }
        let below = join_all(below.into_iter().map(|cid| lane.call(cid))).await;
        Some(below.into_iter().flatten().flatten().chain([root]).collect())
    }
}

async fn search(sources: Arc<Sources>, cids: Vec<LongCid>) -> Vec<Option<ContentBlock>> {
    let (mut open, mut sent, lacking) = (cids.clone(), HashMap::new(), Lacking::default());
    while !open.is_empty() {
        let found = sources.search(open, &lacking).await;
        open = if found.blocks.is_empty() { Vec::new() } else { found.postponed };
        sent.extend(found.blocks.into_iter().map(|block| (block.cid, block)));
    }
    cids.iter().map(|cid| sent.get(cid).cloned()).collect()
}
