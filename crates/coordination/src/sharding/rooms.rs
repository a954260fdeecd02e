//! Chooses the holders of shards. It counts their free space itself, because metrics lag by many shards.

use super::{Sharding, impossible};
use crate::{delivery::Destinations, roster::upload_query::UploadQuery};
use cluster_core::{
    PeerId, PinOptions, ReplicationPolicy,
    byte_size::ByteSize,
    placement::Occasion,
    ports::{
        cluster_api::ApiError,
        consensus::{Rejection, SubmitError},
        content::LongCid,
    },
};
use futures_util::future::join_all;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

/// Go's clients send this size whether or not they shard, so it counts as not given.
const DEFAULT_SIZE: u64 = 100 << 20;
const MIN_SIZE: u64 = 64 << 10;

const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// Adds what a node's index needs for so many bytes of blocks.
fn with_index(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 32)
}

/// The space of the peers that take new pins.
#[derive(Default)]
pub(super) struct Rooms {
    free: BTreeMap<PeerId, u64>,
    smallest: Option<u64>,
}

impl Sharding {
    /// Lists the peers that can get blocks now, be they full or not.
    pub(super) fn usable_peers(&self) -> Vec<PeerId> {
        let roster = &self.roster;
        let mut peers = self.roster.running();
        let reachable = roster.reachable();
        let departing = roster.departing();
        let may_hold = roster.may_hold();
        peers.retain(|peer| reachable.contains(peer) && !departing.contains(peer) && may_hold(peer));
        peers.retain(|peer| !roster.state(peer).is_stalled());
        peers
    }

    pub(super) async fn measure_rooms(&self) -> Rooms {
        let usable = self.usable_peers();
        let mut rooms = Rooms::default();
        let ask = |peer: PeerId| async move {
            Some((peer, timeout(ANSWER_LIMIT, self.roster.calls(peer).repo_stat()).await.ok()?.ok()?))
        };
        let candidates = self.roster.eligible(&[]).into_iter().filter(|peer| usable.contains(peer));
        for (peer, repo) in join_all(candidates.map(ask)).await.into_iter().flatten() {
            rooms.free.insert(peer, repo.storage_max.saturating_sub(repo.repo_size));
            rooms.smallest = rooms.smallest.into_iter().chain([repo.storage_max]).min();
        }
        rooms
    }

    /// Finds the peers that store each block.
    pub(crate) async fn locate(&self, cids: &[LongCid]) -> Vec<Vec<PeerId>> {
        let query = &UploadQuery::Stored(cids.iter().map(LongCid::to_string).collect());
        let ask = |peer: PeerId| async move {
            (peer, query.ask::<Vec<bool>>(&self.roster, peer).await.unwrap_or_default())
        };
        let peers = self.usable_peers().into_iter().filter(|peer| !self.roster.is_foreign(peer));
        let answers = join_all(peers.map(ask)).await;
        let holders =
            |at| answers.iter().filter(move |(_, has)| has.get(at) == Some(&true)).map(|(peer, _)| *peer);
        (0..cids.len()).map(|at| holders(at).collect()).collect()
    }
}

impl Rooms {
    /// Returns the size of a shard for a request that `asked` for one, or for a new version of shards of the size `inherited`.
    pub(super) fn shard_size(&self, asked: u64, inherited: Option<u64>) -> Result<u64, ApiError> {
        match asked {
            0 | DEFAULT_SIZE => {
                let fitting = self.smallest.map_or(DEFAULT_SIZE, |capacity| capacity / 8);
                Ok(inherited.unwrap_or(fitting.clamp(MIN_SIZE, DEFAULT_SIZE)))
            }
            ..MIN_SIZE => Err(ApiError::BadImport("shard-size must be at least 65536 bytes".to_owned())),
            _ => Ok(asked),
        }
    }

    pub(super) fn total(&self) -> u64 {
        self.free.values().fold(0, |sum, free| sum.saturating_add(*free))
    }

    pub(super) fn free_on(&self, peer: &PeerId) -> u64 {
        self.free.get(peer).copied().unwrap_or(0)
    }

    pub(super) fn fits(&self, peer: &PeerId, bytes: u64) -> bool {
        self.free_on(peer) >= with_index(bytes)
    }

    /// Takes room for one more block on all of `peers`, or on none. Returns whether they have it.
    pub(super) fn take(&mut self, peers: &[PeerId], bytes: u64) -> bool {
        let fits = peers.iter().all(|peer| self.fits(peer, bytes));
        if fits {
            for peer in peers {
                self.free.entry(*peer).and_modify(|free| *free = free.saturating_sub(with_index(bytes)));
            }
        }
        fits
    }

    /// Gives back room that was taken, and is not needed.
    pub(super) fn refund(&mut self, peers: &[PeerId], bytes: u64) {
        peers.iter().for_each(|peer| _ = self.free.entry(*peer).and_modify(|free| *free += bytes));
    }

    /// Chooses the holders of a shard, and takes their room. Those that stay or have its blocks need none.
    pub(super) fn choose(
        &mut self,
        sharding: &Sharding,
        options: &PinOptions,
        size: u64,
        occasion: Occasion<'_>,
    ) -> Result<Destinations, ApiError> {
        let roster = &sharding.roster;
        let service = &sharding.claims.pin_service;
        let usable = sharding.usable_peers();
        let rejected = |rejection: Rejection| ApiError::from(SubmitError::Rejected(rejection));
        let policy = options.replication.policy().map_err(|error| rejected(error.into()))?;
        let ReplicationPolicy::Between { min, max } = policy else {
            let all = Vec::from_iter(usable.into_iter().filter(|peer| roster.holds_all(peer)));
            let receivers = all.clone();
            return Ok(Destinations {
                receivers,
                allocations: all,
                everywhere: true,
                wanted: 1,
                ..Destinations::default()
            });
        };
        let need_no_room = [occasion.staying, occasion.have_blocks].concat();
        let mut peers = roster.eligible(&options.user_allocations);
        peers.extend(Vec::from_iter(need_no_room.iter().filter(|peer| !peers.contains(peer))));
        peers.retain(|peer| usable.contains(peer));
        let available = peers.len();
        peers.retain(|peer| need_no_room.contains(peer) || self.fits(peer, size));
        let mut ranked = roster.order_for_claim(
            peers,
            options.policy(),
            Occasion { named: &options.user_allocations, ..occasion },
        );
        // A Go peer cannot be asked for blocks, so a shard on Go peers alone could not be read.
        if ranked.len() < min || ranked.iter().take(max).all(|peer| roster.is_go_peer(peer)) {
            if !options.policy().is_empty() {
                let layout = roster.layout_of(&roster.possible_holders());
                roster
                    .check_peers(&layout, options.policy(), min, &usable)
                    .or_else(|cause| impossible("follow the policy", cause))?;
            }
            if usable.len() < min {
                return Err(rejected(Rejection::NotEnoughPeers { needed: min, wanted: max, available }));
            }
            let size = ByteSize::readable(size, size);
            return impossible(
                "place a shard",
                format!(
                    "no space for more content: fewer than {min} peers have room for {size}. Add a peer, unpin content, or \
                     lower the replication. `cluster-ctl health content` shows what uses the space"
                ),
            );
        }
        let spares = ranked.split_off(max.min(ranked.len()));
        for peer in ranked.iter().filter(|peer| !need_no_room.contains(peer)) {
            self.free.entry(*peer).and_modify(|free| *free = free.saturating_sub(size));
        }
        service.metrics.allocate(&ranked, size);
        Ok(Destinations {
            receivers: ranked.clone(),
            allocations: ranked,
            everywhere: false,
            wanted: min,
            spares,
            policy: options.policy().to_owned(),
        })
    }
}
