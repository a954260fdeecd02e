//! Fetches the small pins that an embedded node makes at the same time in common requests. One by one, a request would
//! cost more than the bytes.

use crate::ContentReader;
use cluster_core::{
    PeerId,
    ports::content::{HolderWalk, MAX_CIDS, Priority},
};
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
use std::collections::BTreeMap;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::Semaphore;

/// The links of a root are fetched with it if they are at most so many, and it states at most [`SMALL_PIN`] bytes.
const MAX_LINKS: usize = 4;

/// The pins are spread over so many series of searches. In a single one, all would move in step, and the network would rest
/// while they are stored.
const LANES: usize = 6;

/// The blocks of pins with the same priority and allocations share a session.
type Group = (Priority, Vec<PeerId>);
type Lane = Batches<(Group, LongCid), Option<ContentBlock>>;

pub(crate) struct SmallPins {
    /// Only peers are asked: a gateway that searches for one block would hold up the others.
    lanes: [Arc<Lane>; LANES],
    /// Limits the other pins, which need much more memory. The tracker starts more pins while they are small.
    pub(crate) turns_of_others: Semaphore,
}

impl SmallPins {
    pub(crate) fn new(reader: Arc<ContentReader>, others_at_once: usize) -> Self {
        let lanes = std::array::repeat(reader)
            .map(|reader| Batches::new(1, move |wanted| load(reader.clone(), wanted)));
        Self { lanes, turns_of_others: Semaphore::new(others_at_once.min(Semaphore::MAX_PERMITS)) }
    }

    /// Returns the blocks that a peer has sent: all of a small pin, and the root of any other.
    pub(crate) async fn fetch(
        &self,
        request: &IpfsPinRequest,
        priority: Priority,
    ) -> Option<Vec<ContentBlock>> {
        let lane = &self.lanes[cluster_runtime::random() as usize % LANES];
        let mut group = (priority, request.holders.allocations.clone());
        group.1.sort_unstable();
        let root = lane.call((group.clone(), lengthen(&request.cid))).await??;
        let below = links_if_small(&root, request.depth).unwrap_or_default();
        let below = join_all(below.into_iter().map(|cid| lane.call((group.clone(), cid)))).await;
        Some(below.into_iter().flatten().flatten().chain([root]).collect())
    }
}

/// Returns the links that a pin of `root` follows; `None` if the pin does not look small.
pub(crate) fn links_if_small(
    ContentBlock { cid, data }: &ContentBlock,
    depth: PinDepth,
) -> Option<Vec<LongCid>> {
    if depth == PinDepth::DIRECT {
        return Some(Vec::new());
    }
    links(cid, data).ok().filter(|links| links.len() <= MAX_LINKS && stated_size(cid, data) <= SMALL_PIN)
}

async fn load(reader: Arc<ContentReader>, wanted: Vec<(Group, LongCid)>) -> Vec<Option<ContentBlock>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    wanted.iter().for_each(|(group, cid)| groups.entry(group.clone()).or_default().push(*cid));
    let load_group = |((priority, allocations), mut open): (Group, Vec<LongCid>)| {
        let session = reader.session(None).with_allocations(&allocations).background(priority).only_remote();
        async move {
            let mut sent = Vec::new();
            while !open.is_empty() {
                let cids = open.split_off(open.len().saturating_sub(MAX_CIDS));
                for (outcome, cid) in session.load(&cids, HolderWalk::default()).await.into_iter().zip(&cids)
                {
                    match outcome {
                        Some(outcome) => sent.extend(outcome.map(|found| (*cid, found.data))),
                        None => open.push(*cid),
                    }
                }
            }
            sent
        }
    };
    let sent: HashMap<_, _> =
        join_all(groups.into_iter().map(load_group)).await.into_iter().flatten().collect();
    wanted.into_iter().map(|(_, cid)| Some(ContentBlock { cid, data: sent.get(&cid)?.clone() })).collect()
}
