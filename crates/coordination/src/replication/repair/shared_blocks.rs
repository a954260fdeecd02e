//! Finds out what a copy takes on a peer whose other pins have some of its blocks (reference/copies.md#space).

use super::RepairService;
use crate::roster::inventory_query::{InventoryQuery, Root};
use cluster_core::{
    Cid, PeerId, PinDepth,
    placement::{PeerSpace, PeerSpaces},
    planner::PinCopies,
    ports::content::{LongCid, Priority, SMALL_PIN},
};
use cluster_unixfs::{Walk, cid_format::lengthen};
use futures_util::{StreamExt, future::join_all, stream};
use std::{collections::VecDeque, time::Duration};
use tokio::time::timeout;

/// The most blocks in a sample, which is compared with those of the moves in flight. A shard has about so many.
const SAMPLE: usize = 512;

/// The peers are asked for so many of them.
const LOCATED: usize = 32;

/// A smaller pin is usually one block.
const LEAST_SAMPLED_SIZE: u64 = 300_000;

/// So many blocks of a pin are read for its sample at most, and for so long.
const MAX_READS: usize = 6;
const SAMPLE_LIMIT: Duration = Duration::from_secs(2);

const SAMPLED_AT_ONCE: usize = 16;
const LOCATED_AT_ONCE: usize = 1024;

fn is_measurable(found: &PinCopies, least_size: u64) -> bool {
    found.size > least_size && found.pin.depth != PinDepth::DIRECT && found.has_source()
}

fn sample_rank(cid: &LongCid) -> u64 {
    u64::from_be_bytes(cid.hash().digest().last_chunk().copied().unwrap_or_default())
}

impl RepairService {
    /// Fills in [`PinCopies::unshared`] where a decision may depend on it. `giver` is set in a rebalance.
    pub(super) async fn ask_about_sharing(
        &self,
        surveyed: &mut [PinCopies],
        spaces: &PeerSpaces,
        giver: Option<PeerId>,
    ) {
        if let Some(giver) = giver {
            let sizes = self.measure_on(giver, InventoryQuery::UnsharedBytes, surveyed, |_| true).await;
            for (place, bytes) in sizes {
                surveyed[place].unshared.insert(giver, bytes);
            }
        }
        self.compare_samples(surveyed, spaces).await;
        let pins = &*surveyed;
        let ask = async |peer: PeerId, space: &PeerSpace| {
            let matters = |found: &PinCopies| {
                let is_shared = giver.is_some_and(|giver| found.size_on(&giver) < found.size / 2);
                !found.pin.allocations.contains(&peer) && (is_shared || space.may_share(found.size))
            };
            (peer, self.measure_on(peer, InventoryQuery::NewBytes, pins, matters).await)
        };
        let takers = spaces.peers.iter().filter(|(_, space)| space.takes_pins && space.held > Some(0));
        for (peer, sizes) in join_all(Vec::from_iter(takers.map(|(peer, space)| ask(*peer, space)))).await {
            for (place, bytes) in sizes {
                surveyed[place].unshared.insert(peer, bytes);
            }
        }
    }

    /// Finds the peers that have most blocks of a pin, by a few of them. Measuring each pin on each peer would take too long.
    async fn compare_samples(&self, surveyed: &mut [PinCopies], spaces: &PeerSpaces) {
        let shares_blocks = |peer: &PeerId| spaces.peers.get(peer).is_some_and(|space| space.shares_blocks);
        let may_share = |found: &&mut PinCopies| {
            is_measurable(found, LEAST_SAMPLED_SIZE) && found.sources().any(shares_blocks)
        };
        let sharing = Vec::from_iter(surveyed.iter_mut().filter(may_share));
        let roots = Vec::from_iter(sharing.iter().map(|found| found.pin.cid));
        let samples: Vec<_> = stream::iter(roots)
            .map(|root| self.sample_blocks(root))
            .buffered(SAMPLED_AT_ONCE)
            .collect()
            .await;
        let mut holders = Vec::new();
        let asked = Vec::from_iter(samples.iter().flat_map(|sample| sample.iter().take(LOCATED)).copied());
        for blocks in asked.chunks(LOCATED_AT_ONCE) {
            holders.extend(self.sharding.locate(blocks).await);
        }
        let mut holders = holders.into_iter();
        for (found, sample) in sharing.into_iter().zip(samples) {
            found.sample = sample.iter().map(sample_rank).collect();
            let located = sample.len().min(LOCATED);
            let stored_on = Vec::from_iter(holders.by_ref().take(located).flatten());
            for peer in
                spaces.peers.keys().filter(|peer| !found.pin.allocations.contains(peer)).collect::<Vec<_>>()
            {
                found.note_shared(*peer, stored_on.iter().filter(|holder| *holder == peer).count(), located);
            }
        }
    }

    /// Picks blocks from the upper levels of a DAG, the lowest hashes first. Those are the same for most of its versions.
    async fn sample_blocks(&self, root: Cid) -> Vec<LongCid> {
        let root = lengthen(&root);
        let session = self.sharding.content.session(Some(root)).background(Priority::Repair);
        let mut frontier = VecDeque::from([root]);
        let mut leaves = Vec::new();
        let read = async {
            for _ in 0..MAX_READS {
                if frontier.len() >= 2 * LOCATED {
                    break;
                }
                let Some(cid) = frontier.pop_front() else { break };
                let mut walk = Walk::new(cid, true);
                walk.next();
                if walk.needs_bytes_of(&cid)
                    && let Ok(block) = session.get(cid).await
                {
                    _ = walk.follow(&cid, &block);
                }
                if walk.ahead().len() == 0 {
                    leaves.push(cid);
                }
                frontier.extend(walk.ahead());
            }
        };
        // What has been read by then is a sample too.
        _ = timeout(SAMPLE_LIMIT, read).await;
        leaves.extend(frontier);
        leaves.sort_by_key(sample_rank);
        leaves.dedup();
        leaves.truncate(SAMPLE);
        leaves
    }

    /// Returns the answers of `peer`, each with the place of its pin. A Go peer has none.
    async fn measure_on(
        &self,
        peer: PeerId,
        query: fn(Vec<Root>) -> InventoryQuery,
        surveyed: &[PinCopies],
        matters: impl Fn(&PinCopies) -> bool,
    ) -> Vec<(usize, u64)> {
        let mut places = Vec::new();
        let mut roots = Vec::new();
        for (place, found) in surveyed.iter().enumerate() {
            if is_measurable(found, SMALL_PIN) && matters(found) {
                places.push(place);
                roots.push(Root::of(&found.pin));
            }
        }
        if roots.is_empty() {
            return Vec::new();
        }
        let sizes: Vec<Option<u64>> =
            query(roots).put(&self.roster, peer).await.ok().flatten().unwrap_or_default();
        places.into_iter().zip(sizes).filter_map(|(place, bytes)| Some((place, bytes?))).collect()
    }
}
