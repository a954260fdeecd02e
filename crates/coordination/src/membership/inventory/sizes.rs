//! Adds up the sizes of this peer's pins by their holders, with each block counted once (reference/policies.md#bytes).

use super::Inventory;
use crate::roster::inventory_query::{SizeOfGroup, Sizes};
use cluster_core::{
    PeerId, PinDepth,
    pinset::{
        TrackedState,
        read::{Tracked, TrackedCursor},
    },
    ports::{Datastore, cluster_api::ApiError},
};
use cluster_fetch::read_intact;
use cluster_unixfs::{
    Link,
    cid_format::{DAG_PB, lengthen},
    links::entries,
};
use std::{
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher, RandomState},
    time::Duration,
};
use tokio::time::Instant;

/// A tree up to this size is not opened. It is usually one chunk, and its link states its size.
const UNOPENED: u64 = 300_000;

/// For how long trees are opened if the pins are known to share blocks, and if only garbage could hide that.
const THOROUGH: Duration = Duration::from_secs(20);
const QUICK: Duration = Duration::from_millis(200);

/// Bounds the memory. This covers 1 TB in chunks of the default size.
const MAX_SEEN: usize = 4_000_000;

/// The pins that have the same policies and holders.
#[derive(Default)]
struct Group {
    /// The sizes of the pins that are not worth opening.
    plain_bytes: u64,
    roots: Vec<Link>,
}

/// Sorted, so that all holders count a shared block for the same group.
type Groups = BTreeMap<(String, Vec<PeerId>), Group>;

impl Inventory {
    pub(super) async fn sizes(&self) -> Result<Sizes, ApiError> {
        let (groups, sum) = self.pinset.read(read_groups).await?;
        let shares_blocks = sum > self.ipfs.repo_stat().await?.repo_size;
        let deadline = Instant::now() + if shares_blocks { THOROUGH } else { QUICK };
        let hasher = RandomState::new();
        let mut last_group_with = HashMap::new();
        let mut sizes = Vec::new();
        for (number, ((policy, holders), group)) in (0_u32..).zip(groups) {
            let holders = holders.iter().map(PeerId::to_string).collect();
            let mut size = SizeOfGroup { holders, policy, bytes: group.plain_bytes, shared_bytes: 0 };
            let mut trees = group.roots;
            while let Some(tree) = trees.pop() {
                let may_open = last_group_with.len() < MAX_SEEN && Instant::now() < deadline;
                let key = hasher.hash_one(tree.cid.hash());
                let earlier = if may_open { last_group_with.insert(key, number) } else { None };
                match earlier {
                    Some(earlier) if earlier == number => {}
                    Some(_) => size.shared_bytes = size.shared_bytes.saturating_add(tree.cumulative_size),
                    None => {
                        let opened = if may_open { self.open(&tree).await } else { None };
                        let (bytes, below) = opened.unwrap_or((tree.cumulative_size, Vec::new()));
                        size.bytes = size.bytes.saturating_add(bytes);
                        trees.extend(below);
                    }
                }
            }
            sizes.push(size);
        }
        let earlier = self.informers.growth.earliest().map(|(size, ago)| (size, ago.as_secs()));
        Ok(Sizes { groups: sizes, earlier })
    }

    /// Returns the size of the top block of a large `tree`, and the trees below it.
    async fn open(&self, tree: &Link) -> Option<(u64, Vec<Link>)> {
        is_worth_opening(tree).then_some(())?;
        let block = read_intact(&*self.ipfs, tree.cid).await.ok()??;
        let below = entries(&tree.cid, &block).ok()?.into_iter().map(|entry| entry.link);
        Some((block.len() as u64, below.collect()))
    }
}

/// Only dag-pb states the sizes of its links.
fn is_worth_opening(tree: &Link) -> bool {
    tree.cid.codec() == DAG_PB && tree.cumulative_size > UNOPENED
}

/// Also adds up the sizes of all pins.
fn read_groups(store: &dyn Datastore) -> Result<(Groups, u64), ApiError> {
    let mut groups = Groups::new();
    let mut sum = 0_u64;
    let mut cursor = TrackedCursor::all();
    while let page = cursor.next_page(store, 1024)?
        && !page.is_empty()
    {
        for Tracked { pin, row, .. } in page {
            let Some(mut pin) = pin.filter(|_| row.state == TrackedState::Pinned) else { continue };
            sum = sum.saturating_add(row.size);
            pin.allocations.sort_unstable();
            let group = groups.entry((pin.options.policy().to_owned(), pin.allocations)).or_default();
            let root = Link { cid: lengthen(&pin.cid), cumulative_size: row.size };
            if pin.depth != PinDepth::DIRECT && is_worth_opening(&root) {
                group.roots.push(root);
            } else {
                group.plain_bytes = group.plain_bytes.saturating_add(row.size);
            }
        }
    }
    Ok((groups, sum))
}
