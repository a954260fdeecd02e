//! Stores new shards on their holders, and claims them.

use super::{Sharding, impossible, rooms::Rooms};
use crate::delivery::{Delivery, Destinations, spare_copies::Received};
use cluster_core::{
    Cid, PeerId, PinKey,
    claims::usage,
    placement::Occasion,
    ports::{
        cluster_api::ApiError,
        content::{ContentBlock, UploadMessage},
    },
    shards::{Part, PartKind, Record},
};
use cluster_import::malformed;
use cluster_shards::List;
use cluster_unixfs::{Block, cid_format::shorten};
use std::{ops::RangeInclusive, sync::Arc, time::Duration};
use tokio::{task::JoinSet, time::Instant};

/// So many shards may wait for their holders' disks while the next one is sent. Each can have a window of blocks in memory.
const FINISHING: usize = 2;

/// The same for shards of which only the list is sent.
const FINISHING_LISTS: usize = 16;

/// After this time, an upload asks the peers for their space again: others use it too.
const MEASURE_EVERY: Duration = Duration::from_secs(30);

/// What the error says if the shards of a tenant exceed [`Builder::quota_room`].
pub(super) const OVER_QUOTA: &str = "admit a shard";

/// The new shards of one record. Dropping it stops those that are on their way.
pub(super) struct Builder {
    pub(super) sharding: Arc<Sharding>,
    pub(super) record: Record,
    pub(super) rooms: Rooms,
    /// How many more bytes the new shards may state, if a quota bounds them.
    pub(super) quota_room: Option<u64>,
    /// `None` once room is taken for blocks that the holders are yet to fetch, and so do not report.
    measured: Option<Instant>,
    finishing: JoinSet<Result<Part, ApiError>>,
    stored: Vec<Part>,
}

/// A shard whose blocks are being sent.
pub(super) struct OpenShard {
    delivery: Delivery,
    /// The peers whose room it has taken, and how much.
    reserved: (Vec<PeerId>, u64),
    /// How many more bytes it may get, if its holders lack room for a full shard.
    left: Option<u64>,
    /// The holders that have its first blocks, and would lack room if the others were all new.
    crowded: Vec<PeerId>,
    has_blocks: bool,
}

impl OpenShard {
    pub(super) async fn send(&mut self, Block { cid, data }: Block) -> Result<(), ApiError> {
        self.delivery.send(&UploadMessage::Block(ContentBlock { cid, data })).await
    }
}

impl Builder {
    pub(super) fn new(sharding: Arc<Sharding>, record: Record, rooms: Rooms) -> Self {
        let measured = Some(Instant::now());
        let finishing = JoinSet::new();
        let stored = Vec::new();
        Self { sharding, record, rooms, quota_room: None, measured, finishing, stored }
    }

    /// Begins a shard of `size` bytes. Unless it `has_blocks`, only its list is sent, and the holders fetch the rest.
    pub(super) async fn open(
        &mut self,
        size: u64,
        preferred: &[PeerId],
        has_blocks: bool,
    ) -> Result<OpenShard, ApiError> {
        self.open_within(size..=size, preferred, has_blocks).await
    }

    /// Begins a shard that has the first of `sizes` already, and may grow to the last while it [`Builder::has_room`].
    pub(super) async fn open_within(
        &mut self,
        sizes: RangeInclusive<u64>,
        preferred: &[PeerId],
        has_blocks: bool,
    ) -> Result<OpenShard, ApiError> {
        if self.measured.is_some_and(|at| at.elapsed() >= MEASURE_EVERY) {
            self.measure().await?;
        }
        let choose = |this: &mut Self, size: u64| {
            let occasion = Occasion { have_blocks: preferred, ..Occasion::default() };
            this.rooms.choose(&this.sharding, &this.record.options, size, occasion)
        };
        let least = *sizes.start();
        let mut size = *sizes.end();
        let mut chosen = choose(self, size);
        if chosen.is_err() && self.measured.is_some() {
            self.measure().await?;
            chosen = choose(self, size);
        }
        // Taking all the room of the first holders would leave the other peers without partners for their copies.
        while chosen.is_err() && size > least {
            size = least.max(size / 2);
            chosen = choose(self, size);
        }
        let chosen = chosen?;
        self.measured = self.measured.filter(|_| has_blocks);
        let charged = chosen.allocations.iter().filter(|peer| !preferred.contains(peer)).copied().collect();
        let left = (size < *sizes.end()).then(|| size - least);
        let is_crowded =
            |peer: &PeerId| !chosen.everywhere && preferred.contains(peer) && !self.rooms.fits(peer, size);
        let crowded = chosen.allocations.iter().copied().filter(is_crowded).collect();
        let delivery = Delivery::start(&self.sharding.roster, &chosen, has_blocks);
        Ok(OpenShard { delivery, reserved: (charged, size), left, crowded, has_blocks })
    }

    /// Takes room for one more block of `shard`, or returns `false` if the shard must end before it. That never happens while
    /// its holders have room for a full shard, so the cuts then depend only on the content.
    pub(super) async fn has_room(&mut self, shard: &mut OpenShard, block: &Block) -> bool {
        let bytes = block.data.len() as u64;
        if let Some(left) = &mut shard.left {
            let Some(rest) = left.checked_sub(bytes) else { return false };
            *left = rest;
        }
        if shard.crowded.is_empty() {
            return true;
        }
        let holders = self.sharding.locate(&[block.cid]).await.concat();
        let lacking = Vec::from_iter(shard.crowded.iter().copied().filter(|peer| !holders.contains(peer)));
        // A block that other peers have needs no room if the next shard goes to them.
        lacking.is_empty() || (holders.is_empty() && self.rooms.take(&lacking, bytes))
    }

    async fn measure(&mut self) -> Result<(), ApiError> {
        self.await_finishing(0).await?;
        self.rooms = self.sharding.measure_rooms().await;
        self.measured = Some(Instant::now());
        Ok(())
    }

    /// Ends a shard with its list, and returns it before it is stored. It takes the place of `replaces` on followers.
    pub(super) async fn close(
        &mut self,
        shard: OpenShard,
        (kind, list): (PartKind, &List),
        replaces: Option<Cid>,
    ) -> Result<Part, ApiError> {
        let (root, size) = list.encode();
        self.close_with(shard, (kind, root, size), replaces).await
    }

    pub(super) async fn close_with(
        &mut self,
        mut shard: OpenShard,
        (kind, root, size): (PartKind, Block, u64),
        replaces: Option<Cid>,
    ) -> Result<Part, ApiError> {
        if let Some(room) = &mut self.quota_room {
            let Some(rest) = room.checked_sub(size) else { return impossible(OVER_QUOTA, usage::NO_ROOM) };
            *room = rest;
        }
        let cid = root.cid;
        let part = Part { kind, cid: shorten(&cid).ok_or_else(|| malformed("a CID is too long"))?, size };
        shard.send(root).await?;
        shard.delivery.send(&UploadMessage::Root { cid, is_partial: false }).await?;
        let OpenShard { delivery, reserved: (charged, reserved), has_blocks, .. } = shard;
        self.rooms.refund(&charged, reserved.saturating_sub(size));
        let sharding = self.sharding.clone();
        let mut claim = part.claim(&self.record, Vec::new());
        claim.pin.options.pin_update = replaces.filter(|old| *old != part.cid);
        self.finishing.spawn(async move {
            let mut delivered = delivery.finish(false).await?;
            delivered.assemble(&sharding.roster, &[cid]).await?;
            let Destinations { allocations, everywhere, wanted, .. } = delivered.destinations;
            claim.pin.allocations = if everywhere { Vec::new() } else { allocations.clone() };
            let was_pinned = !sharding.pinset.pins_of(vec![PinKey::from_cid(&part.cid)]).await?.is_empty();
            sharding.put_claim(claim).await?;
            // Another record may have had this shard already, on peers that are gone.
            let receivers = if has_blocks { &allocations[..] } else { &[] };
            sharding.claims.ensure_holders(part.cid, wanted, receivers).await?;
            if was_pinned {
                let received = Received { root: part.cid, receivers: allocations, is_assembled: !has_blocks };
                received.release_repeated(&sharding.roster, &sharding.pinset).await;
            }
            Ok(part)
        });
        self.await_finishing(if has_blocks { FINISHING } else { FINISHING_LISTS }).await.map(|()| part)
    }

    async fn await_finishing(&mut self, most: usize) -> Result<(), ApiError> {
        while let Some(ended) = match self.finishing.len() > most {
            true => self.finishing.join_next().await,
            false => self.finishing.try_join_next(),
        } {
            self.stored.push(ended.map_err(|_| ApiError::Stopping)??);
        }
        Ok(())
    }

    /// Waits until all closed shards are claimed, and returns those that are new since the last call.
    pub(super) async fn take_stored(&mut self) -> Result<Vec<Part>, ApiError> {
        self.await_finishing(0).await.map(|()| std::mem::take(&mut self.stored))
    }
}
