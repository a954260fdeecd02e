//! The responses about sharded roots (reference/shards.md#the-api).

use crate::{CidText, PeerText, TextCache};
use cluster_core::ports::{cluster_api::ShardCounts, follower_api, shard_api::PartCopies};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How far the shards of a root are. Its manifest counts as one of them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ShardSummary {
    /// Whether the content is still being cut, so that there will be more.
    pub splitting: bool,
    /// Their number.
    pub total: u64,
    /// Their bytes.
    pub bytes: u64,
    /// How many have their minimum of copies.
    pub complete: u64,
    /// The copies of the one that has the fewest.
    pub fewest_copies: u64,
    /// Until all have their minimum, the copies of the whole pin that keeps the content meanwhile.
    pub whole_copies: u64,
    /// How many each peer should hold.
    pub by_peer: BTreeMap<PeerText, u64>,
}

/// A shard, and where it lies.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Shard {
    /// The CID of its pin.
    pub cid: CidText,
    /// `data`, `interior` or `manifest`.
    pub kind: String,
    /// Its bytes.
    pub size: u64,
    /// The peers that should hold it.
    pub holders: Vec<PeerText>,
    /// The peers that have a complete copy.
    pub pinned: Vec<PeerText>,
}

/// How much of a sharded root the followers hold together.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct RootCoverage {
    /// The root.
    pub cid: CidText,
    /// Its name.
    pub name: String,
    /// The number of its shards.
    pub shards: u64,
    /// How many of them are on a follower that runs and has failed no check.
    pub held: u64,
    /// Whether that comes from a sample.
    pub estimated: bool,
}

impl ShardSummary {
    pub(crate) fn from_core(counts: &ShardCounts, cache: &mut TextCache) -> Self {
        let ShardCounts {
            is_splitting: splitting, total, bytes, complete, fewest_copies, whole_copies, ..
        } = *counts;
        let by_peer = counts.by_peer.iter().map(|(peer, shards)| (cache.peer(peer), *shards)).collect();
        Self { splitting, total, bytes, complete, fewest_copies, whole_copies, by_peer }
    }
}

impl Shard {
    /// Converts a shard. Reuse `cache` across a list.
    pub fn from_core(PartCopies { part, holders, pinned }: &PartCopies, cache: &mut TextCache) -> Self {
        let holders = cache.peers(holders);
        let pinned = cache.peers(pinned);
        Self { cid: (&part.cid).into(), kind: part.kind.name().to_owned(), size: part.size, holders, pinned }
    }
}

impl From<follower_api::RootCoverage> for RootCoverage {
    fn from(
        follower_api::RootCoverage { pin, shards, held, is_estimate }: follower_api::RootCoverage,
    ) -> Self {
        Self { cid: (&pin.cid).into(), name: pin.options.name, shards, held, estimated: is_estimate }
    }
}
