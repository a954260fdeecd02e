//! The job that keeps a follower's share within its storage limit (reference/followers.md#shares).

use super::{
    StoredShare,
    sample::Sampler,
    share_scan::{ShareScan, WINDOW},
    share_storage::Usage,
    shared_blocks::SharedBlocks,
};
use crate::{
    Informers, MetricsBoard, Sharding, SizeCollector, job_failures::JobFailures, pinset_reader::PinsetReader,
    roster::Roster, sharding::KnownShards,
};
use cluster_core::{
    Pin, PinKey,
    follower_share::{Ranked, ShareChange, Space},
    pinset::{TrackerInput, sharing::ShareStep},
    ports::{BoxFuture, IpfsConnector, cluster_api::ApiError, datastore::Tree, swarm::Network},
    tables::Rows,
    time::UnixMillis,
};
use cluster_runtime::{TrackerPort, delay_after, round};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

const SHORTEST_DELAY: Duration = Duration::from_millis(500);
/// Without a change of the pinset, the share is reconsidered this often, since the disk may have more or less room.
const IDLE_DELAY: Duration = Duration::from_mins(10);
/// A share that is chosen from half a pinset would be fetched in vain. A round waits this long for the rest.
const SYNC_WAIT: Duration = Duration::from_secs(20);
/// An upload looks like garbage until its pin has come. A collection waits this long for that.
const PIN_WAIT: Duration = Duration::from_secs(5);
/// How soon a garbage collection that had to wait is tried again.
const COLLECTION_RETRY: Duration = Duration::from_secs(2);
/// For this long after the disk was full, the share does not grow.
const FULL_FOR: Duration = Duration::from_hours(6);

/// Chooses the pins of a follower that has a storage limit, or follows a collaborative cluster.
pub struct ShareKeeper {
    pub(crate) limit: Option<u64>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) tracker: Arc<dyn TrackerPort>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) metrics: MetricsBoard,
    pub(crate) informers: Informers,
    pub(crate) measuring: Arc<SizeCollector>,
    pub(crate) sampler: Arc<Sampler>,
    pub(crate) sharding: Arc<Sharding>,
    /// It outlasts the pings themselves.
    pub(crate) trusted_heard: Mutex<Option<UnixMillis>>,
}

/// What one round leaves to the next.
struct Rounds {
    last: Instant,
    delay: Duration,
    /// The store's batch, the tables and the shards with which nothing was left to do.
    settled_at: Option<(u64, Arc<Rows>, Arc<KnownShards>)>,
    collection_failed_at: Option<Instant>,
    /// Whether the last collection had to wait for a pin.
    awaits_kubo: bool,
    /// The bytes with which the disk was full, and when.
    full_at: Option<(u64, Instant)>,
    /// When bytes have last come that the share had not planned.
    spent_at: Option<Instant>,
    /// The sum of the sizes of the pins after the last round, and whether it has fallen since the last collection.
    sizes: u64,
    has_garbage: bool,
    shared: SharedBlocks,
    /// The sum of the sizes when `shared` was begun.
    estimated_at: u64,
}

impl Rounds {
    fn has_collection_failed(&self) -> bool {
        self.collection_failed_at.is_some_and(|at| at.elapsed() < IDLE_DELAY)
    }
}

/// What a round has found and decided.
struct Round {
    scan: ShareScan,
    space: Space,
    usage: Usage,
    may_collect: bool,
    /// Whether the share can be chosen only once its garbage is gone.
    must_collect: bool,
}

/// Returns whether `pin` shares blocks with what is on the disk, and fits beside that.
fn builds_on_stored(pin: &Ranked, space: Space) -> bool {
    pin.shared > 0 && space.stored.saturating_add(space.growth(pin)) <= space.limit
}

/// Returns whether a collection might remove blocks that a new version is about to use.
fn needs_garbage(take: &[Ranked], scan: &ShareScan, space: Space) -> bool {
    scan.is_updating || take.iter().any(|pin| builds_on_stored(pin, space))
}

impl ShareKeeper {
    /// Runs the job. On a peer that is no follower, it ends once nothing is left of an earlier share.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            tokio::select! {
                biased;
                () = self.keep() => {}
                () = self.connect_to_followers() => {}
            }
        })
    }

    async fn keep(&self) {
        let mut rounds = Rounds {
            last: Instant::now(),
            delay: SHORTEST_DELAY,
            settled_at: None,
            collection_failed_at: None,
            awaits_kubo: false,
            full_at: None,
            spent_at: None,
            sizes: 0,
            has_garbage: true,
            shared: SharedBlocks::default(),
            estimated_at: 0,
        };
        let failures = JobFailures::default();
        let mut has_no_share = false;
        let mut noted = Instant::now();
        while self.roster.is_follower || !has_no_share {
            if self.roster.is_follower && (self.limit.is_some() || self.roster.is_collaborative()) {
                failures.report("choose this follower's share", round(self.update(&mut rounds)).await);
                has_no_share = false;
            } else if !has_no_share {
                has_no_share = matches!(round(self.dissolve()).await, Ok(true));
            }
            if noted.elapsed() >= IDLE_DELAY {
                (_, noted) = (self.trusted_heard(), Instant::now());
            }
            sleep(std::mem::replace(&mut rounds.delay, SHORTEST_DELAY)).await;
        }
    }

    async fn update(&self, rounds: &mut Rounds) -> Result<(), ApiError> {
        let batch = self.pinset.newest_batch();
        let rows = self.roster.rows();
        let shards = self.sharding.known_shards();
        if rounds
            .settled_at
            .as_ref()
            .is_some_and(|it| it.0 == batch && Arc::ptr_eq(&it.1, &rows) && Arc::ptr_eq(&it.2, &shards))
            && !self.informers.budget.has_spent()
            && rounds.last.elapsed() < IDLE_DELAY
        {
            return Ok(());
        }
        let is_syncing =
            self.pinset.view(|view| Ok(!view.prefix(Tree::Frontier, &[], 1)?.is_empty())).await?;
        if is_syncing && rounds.last.elapsed() < SYNC_WAIT {
            return Ok(());
        }
        rounds.full_at.take_if(|(_, at)| at.elapsed() >= FULL_FOR);
        let Some(mut limit) = self.capacity().await? else {
            self.informers.report(|report| report.share = report.share.or(Some(0)));
            rounds.settled_at = None;
            return Ok(());
        };
        rounds.last = Instant::now();
        rounds.settled_at = None;
        let is_collaborative = self.roster.is_collaborative();
        let spent = self.informers.budget.take_spent();
        let stored = self.stored_share().await?;
        let before = stored.clone().unwrap_or_default();
        let mut scan = self.scan(is_collaborative, limit, before.planned.clone()).await?;
        let usage = self.usage(&before, &scan, spent).await?;
        rounds.has_garbage |= usage.sizes < rounds.sizes;
        rounds.delay = delay_after(rounds.last, 2 * SHORTEST_DELAY) / 2;
        if scan.is_disk_full {
            rounds.full_at = Some((self.share().await?.bytes, Instant::now()));
        }
        limit = rounds.full_at.map_or(limit, |(bytes, _)| bytes.min(limit));
        if scan.unmeasured > 0 {
            self.measuring.wanted.notify_one();
        }

        let mut candidates = std::mem::take(&mut scan.candidates).into_sorted_vec();
        self.learn_sizes(&mut candidates).await;
        let estimate = (scan.bytes / scan.measured.max(1)).min(limit / 4);
        let estimated = estimate.saturating_mul(scan.unmeasured);
        let [used, on_disk] = [scan.bytes, usage.on_disk].map(|bytes| bytes.saturating_add(estimated));
        let space = Space { limit, estimate, used, stored: on_disk };
        let held = Vec::from_iter(
            std::mem::take(&mut scan.held).into_sorted_vec().into_iter().rev().map(|pin| pin.0),
        );
        // What queued pins bring would outdate these estimates at once.
        let newest = scan.newest.drain().map(|(_, key)| key).filter(|_| scan.queued == 0).collect();
        if scan.queued == 0 && std::mem::replace(&mut rounds.estimated_at, usage.sizes) != usage.sizes {
            rounds.shared.forget();
        }
        rounds.shared.estimate(&*self.ipfs, space, (&mut candidates, &held), newest).await;
        let without_garbage = Space { stored: usage.live.saturating_add(estimated), ..space };
        let is_garbage_in_the_way = candidates
            .iter()
            .any(|pin| builds_on_stored(pin, without_garbage) && !builds_on_stored(pin, space));
        let considered = candidates.len();
        let ShareChange { mut take, mut evict } = space.choose(candidates, held);
        let is_full = take.len() < considered;
        let inside = scan.measured + scan.unmeasured;
        let sixteenths = if is_full {
            16 * (inside + take.len() as u64 - evict.len() as u64) / (inside + scan.outside)
        } else {
            16
        };
        self.informers.report(|report| report.share = Some(sixteenths.max(1) as u8));
        rounds.spent_at =
            (spent > 0).then(Instant::now).or(rounds.spent_at).filter(|at| at.elapsed() < PIN_WAIT);
        let may_collect = !scan.is_unpinning && rounds.spent_at.is_none();
        // Pins that share blocks are chosen by what is on the disk, so garbage would displace them.
        let must_collect = self.limit.is_some()
            && (is_garbage_in_the_way
                || (usage.live < usage.sizes && rounds.has_garbage && (is_full || !evict.is_empty())))
            && !rounds.has_collection_failed()
            && !needs_garbage(&take, &scan, space);
        if must_collect {
            evict.clear();
            take.clear();
        }
        let is_settled = take.is_empty() && evict.is_empty() && may_collect && !must_collect;

        // An evicted copy may be the last one. But the limit comes first, and a Go host confirms nothing to a follower.
        let mut excess = usage.live.saturating_add(estimated).saturating_sub(limit);
        let mut dropped = scan.misfits.clone();
        let mut released = scan.strays.clone();
        dropped.extend(scan.replaced.iter().filter(|_| excess > 0).cloned());
        let surplus = scan.surplus.iter().filter(|_| !scan.is_unpinning).map(|pin| (pin, true));
        for (pin, may_wait) in surplus.chain(evict.iter().map(|pin| (pin, is_collaborative))) {
            (if may_wait && excess == 0 { &mut released } else { &mut dropped }).push(pin.key.clone());
            excess = excess.saturating_sub(space.cost(pin));
        }
        self.apply(ShareStep::Release, released).await;
        self.apply(ShareStep::Drop, dropped).await;
        rounds.settled_at = is_settled.then_some((batch, rows, shards));
        let round = Round { scan, space, usage, may_collect, must_collect };
        let on_disk =
            self.take(take, round, stored, rounds).await.inspect_err(|_| rounds.settled_at = None)?;
        if self.limit.is_some() {
            self.informers.budget.set(limit.saturating_sub(on_disk), is_full);
        }
        Ok(())
    }

    /// Returns whether the garbage is gone. Otherwise it goes on counting against the limit.
    async fn try_collection(&self, rounds: &mut Rounds) -> bool {
        if rounds.has_collection_failed() {
            return false;
        }
        let collected = self.collect_garbage().await;
        let was_waiting = std::mem::replace(&mut rounds.awaits_kubo, matches!(collected, Ok(false)));
        if rounds.awaits_kubo && !was_waiting {
            tracing::info!(target: "cluster", "new pins wait for a garbage collection, which waits until Kubo has ended its pins");
        }
        collected.unwrap_or_else(|error| {
            rounds.collection_failed_at = Some(Instant::now());
            tracing::warn!(
                target: "cluster", %error,
                "this follower takes no more pins until its garbage can be collected. With Kubo, `ipfs pin verify` finds a damaged pin"
            );
            false
        })
    }

    /// Queues those of `pins` that are due and have room now. Returns the bytes that are then taken, garbage included.
    async fn take(
        &self,
        mut pins: Vec<Ranked>,
        Round { scan, space, usage, may_collect, must_collect }: Round,
        stored: Option<StoredShare>,
        rounds: &mut Rounds,
    ) -> Result<u64, ApiError> {
        let may_collect = may_collect && !needs_garbage(&pins, &scan, space);
        let is_idle = pins.is_empty() && scan.queued == 0;
        let waiting = self.unseeded(&pins).await?;
        // The estimate is only as good as the number of sizes behind it.
        let mut guesses = 0..scan.measured.saturating_sub(scan.unmeasured).max(1);
        pins.retain(|pin| {
            !waiting.contains(&pin.key) && (pin.size > 0 || self.limit.is_none() || guesses.next().is_some())
        });
        // These go before any pin for which garbage must be collected.
        pins.sort_by_key(|pin| !builds_on_stored(pin, space));
        pins.truncate(WINDOW.saturating_sub(scan.queued));

        let Usage { sizes, live, mut on_disk } = usage;
        let estimated = space.used - scan.bytes;
        let needed = match pins.first() {
            Some(pin) => space.growth(pin).saturating_add(estimated),
            // Garbage must not eat up the space that is offered for uploads, or that the next version needs.
            None if is_idle => (on_disk - live) / 2,
            None => 0,
        };
        if may_collect && (must_collect || (on_disk > live && on_disk.saturating_add(needed) > space.limit)) {
            if self.try_collection(rounds).await {
                on_disk = live.min(self.repo_size(scan.largest).await.saturating_add(scan.pending_bytes));
                rounds.has_garbage = false;
                rounds.settled_at = None;
                // The blocks that a pin was to share may be gone.
                rounds.shared.forget();
                pins.retain(|pin| pin.shared == 0);
            } else {
                rounds.delay = rounds.delay.max(COLLECTION_RETRY);
                rounds.settled_at = None;
            }
        }
        let mut room = Some(space.limit.saturating_sub(on_disk.saturating_add(estimated)));
        if !pins.is_empty() && on_disk == live && room < Some(needed - estimated) {
            self.apply(ShareStep::Drop, scan.replaced).await;
        }
        pins.retain(|pin| {
            room = room.and_then(|room| room.checked_sub(space.growth(pin)));
            room.is_some()
        });
        let mut planned = scan.planned;
        planned
            .extend(pins.iter().filter(|pin| pin.shared > 0).map(|pin| (pin.key.clone(), space.growth(pin))));
        on_disk += pins.iter().map(|pin| pin.size.saturating_sub(pin.shared)).sum::<u64>();
        rounds.sizes = pins.iter().fold(sizes, |sum, pin| sum.saturating_add(pin.size));
        let now = Some(StoredShare { bytes: on_disk, shared: rounds.sizes.saturating_sub(on_disk), planned });
        if stored != now {
            self.set_stored_share(now.as_ref()).await?;
        }

        self.apply(ShareStep::Take, pins.into_iter().map(|pin| pin.key).collect()).await;
        Ok(on_disk)
    }

    /// Goes back to the pins that are allocated to this peer, after its limit or its role has changed. Returns whether that is done.
    async fn dissolve(&self) -> Result<bool, ApiError> {
        if self.stored_share().await?.is_none() {
            return Ok(true);
        }
        let scan = self.scan(false, u64::MAX, BTreeMap::new()).await?;
        let is_done = scan.candidates.is_empty() && scan.strays.is_empty() && !scan.is_unpinning;
        // Until then, no verdict may take this peer for a holder of everything.
        self.informers.report(|report| report.share = (!is_done).then_some(0));
        self.apply(ShareStep::Take, scan.candidates.into_iter().map(|pin| pin.key).collect()).await;
        self.apply(ShareStep::Release, scan.strays).await;
        if is_done {
            self.set_stored_share(None).await?;
        }
        Ok(is_done)
    }

    async fn scan(
        &self,
        takes_any: bool,
        limit: u64,
        planned: BTreeMap<PinKey, u64>,
    ) -> Result<ShareScan, ApiError> {
        let local = self.roster.local;
        let denied = self.roster.takedowns.clone();
        let policies = self.roster.policies();
        let may_take = move |pin: &Pin| !denied.has(&pin.cid) && !policies.restrict(pin.options.policy());
        let first = self.sharding.known_shards().first_within(limit / 20);
        self.pinset
            .read(move |store| ShareScan::read(store, local, takes_any, limit, may_take, &planned, &first))
            .await
    }

    async fn apply(&self, step: ShareStep, keys: Vec<PinKey>) {
        for page in keys.chunks(512) {
            join_all(Vec::from_iter(
                page.iter()
                    .map(|key| self.tracker.transition(TrackerInput::Share { key: key.clone(), step })),
            ))
            .await;
        }
    }
}
