//! Finds the size of content that a tenant has pinned by its CID, and charges it or fails the claim. The sizes in links can
//! lie, so the blocks are counted here, unless the fetch has done that.

use super::{ClaimReconciler, Found, GATHER, MAX_WAITING, PAGE, PASS_EVERY, SECOND, stopped_at};
use crate::ownership::claims::unless_outdated;
use cluster_core::ports::content::Priority;
use cluster_core::{
    Backoff, PinDepth, PinKey,
    claims::{self, Action, Claim, Owner, usage},
    pinset::read,
    ports::{cluster_api::ApiError, datastore::Snapshot},
    tables::{Row, Rows},
};
use cluster_unixfs::{Walk, cid_format};
use futures_util::{StreamExt, stream, stream::FuturesUnordered};
use std::{
    collections::{BTreeSet, HashSet},
    hash::{BuildHasher, RandomState},
    ops::Bound::{Excluded, Unbounded},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout_at};

const JOB: &str = "charge the size of a pin";
/// How many tenants are served at once. Each has one turn at a time, so that its pins are charged one after another.
const TENANTS_AT_ONCE: usize = 64;

/// How many DAGs of one tenant are read at once.
const READ_AT_ONCE: usize = 4;

/// The pauses grow, because each attempt reads the DAG from its root.
const RETRIES: Backoff = Backoff { first: Duration::from_secs(5), max: PASS_EVERY };

/// The state of a CID whose size could not be charged.
#[derive(Default)]
pub(super) struct Retry {
    failures: u32,
    /// `None` once the next attempt is queued.
    due: Option<Instant>,
}

/// What is known of the size of a DAG.
#[derive(Clone, Copy)]
enum Size {
    Exactly(u64),
    AtLeast(u64),
}

impl ClaimReconciler {
    pub(super) async fn find_sizes(&self) {
        let mut running = FuturesUnordered::new();
        let mut busy = BTreeSet::new();
        let mut last = Owner::Operator;
        loop {
            while running.len() < TENANTS_AT_ONCE
                && let Some((owner, keys)) = self.next_turn(&last, &busy)
            {
                busy.insert(owner.clone());
                last = owner.clone();
                running.push(async move { (self.charge(&owner, keys.clone()).await, owner, keys) });
            }
            tokio::select! {
                biased;
                Some((outcome, owner, keys)) = running.next() => {
                    if outcome.is_err() {
                        for key in keys {
                            self.retry_later(key);
                        }
                    }
                    self.work.failures.report(JOB, outcome);
                    busy.remove(&owner);
                }
                () = self.work.has_sizing.notified() => {}
            }
        }
    }

    /// The change feed does not tell when a follower has fetched a pin, or is in reach again.
    fn retry_later(&self, key: PinKey) {
        let mut retries = self.work.retries.lock();
        if retries.len() < MAX_WAITING {
            let retry = retries.entry(key).or_default();
            // The failures of several tenants on one CID count once.
            if retry.due.is_none() {
                retry.failures = retry.failures.saturating_add(1);
                retry.due = Some(Instant::now() + RETRIES.after(retry.failures));
                self.work.has_retries.notify_one();
            }
        }
    }

    pub(super) async fn retry_sizes(&self) {
        loop {
            if self.work.retries.lock().values().all(|retry| retry.due.is_none()) {
                self.work.has_retries.notified().await;
            }
            sleep(SECOND).await;
            let now = Instant::now();
            let due = (self.work.retries.lock().iter_mut())
                .filter_map(|(key, retry)| retry.due.take_if(|due| *due <= now).map(|_| key.clone()))
                .take(PAGE)
                .collect::<BTreeSet<_>>();
            if !due.is_empty() {
                self.work.failures.report(JOB, self.examine(due).await);
            }
        }
    }

    /// Takes some CIDs of the next tenant after `last`.
    fn next_turn(&self, last: &Owner, busy: &BTreeSet<Owner>) -> Option<(Owner, Vec<PinKey>)> {
        let mut waiting = self.work.to_size.lock();
        let mut in_turn = waiting.range((Excluded(last), Unbounded)).chain(waiting.range(..=last));
        let owner = in_turn.find(|(owner, _)| !busy.contains(owner))?.0.clone();
        let mut keys = waiting.remove(&owner)?;
        let taken = std::iter::from_fn(|| keys.pop_first()).take(PAGE).collect();
        waiting.extend((!keys.is_empty()).then(|| (owner.clone(), keys)));
        Some((owner, taken))
    }

    async fn charge(&self, owner: &Owner, keys: Vec<PinKey>) -> Result<(), ApiError> {
        let of = owner.clone();
        let open = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let mut open = Vec::new();
            for key in keys {
                let Some(found) = Found::read(&*view, key)? else { continue };
                let Some(depth) =
                    found.without_size().find(|claim| claim.owner == of).map(|claim| claim.pin.depth)
                else {
                    continue;
                };

                let stopped = read::tracker_row(&*view, &found.key)?.as_ref().and_then(stopped_at);
                let stopped = stopped.filter(|_| depth != PinDepth::DIRECT).map(Size::AtLeast);
                open.push((found.key, depth, stopped));
            }
            Ok(open)
        });
        let size_of = |(key, depth, known): (PinKey, PinDepth, Option<Size>)| async move {
            let size = match self.in_flight.take_size(&key, depth).map(Size::Exactly).or(known) {
                None => self.count_bytes(&key, depth).await.map(Size::Exactly),
                size => size,
            };
            if size.is_none() {
                tracing::debug!(target: "cluster", cid = %key.cid(), "cannot read a pin to charge its size; retrying");
                self.retry_later(key.clone());
            }
            Some((key, depth, size?))
        };
        let mut counted = stream::iter(open.await?).map(size_of).buffer_unordered(READ_AT_ONCE);
        while let Some(first) = counted.next().await {
            let mut sizes = vec![first];
            let end = Instant::now() + GATHER;
            while let Ok(Some(size)) = timeout_at(end, counted.next()).await {
                sizes.push(size);
            }

            let of = owner.clone();
            let reserved = self.claims.pin_service.reservations.of(owner);
            let decided = self.pinset.read(move |store| decide(&*store.snapshot()?, &of, reserved, sizes));
            let (rows, failed) = decided.await?;
            self.tables.amend(if self.roster.is_raft { rows } else { outranking_failures(&rows) }).await?;
            for (claim, cause) in failed {
                self.work.failures.report(JOB, self.fail(claim, cause).await);
            }
        }
        Ok(())
    }

    /// What the claim was to replace is shown again at once, before a client can delete the failed request.
    async fn fail(&self, Claim { owner, pin, .. }: Claim, cause: String) -> Result<(), ApiError> {
        let fail = Action::Fail { owner: owner.clone(), cause };
        unless_outdated(self.claims.apply(pin.key(), fail, Default::default()).await)?;
        let replaced = PinKey::from_cid(&pin.options.pin_update.unwrap_or(pin.cid));
        for old in self.pinset.claims_on(replaced, Some(owner)).await?.into_iter().filter(Claim::is_live) {
            Box::pin(self.claims.finish_replacement(&old, false)).await?;
        }
        Ok(())
    }

    /// Adds up the distinct blocks of a DAG; `None` if one cannot be read now.
    async fn count_bytes(&self, key: &PinKey, depth: PinDepth) -> Option<u64> {
        let root = cid_format::lengthen(&key.cid());
        let session = self.content.session(Some(root)).background(Priority::Maintenance);
        let mut walk = Walk::new(root, depth != PinDepth::DIRECT);
        let mut blocks = session.read_ahead(&root, depth.into());
        let mut seen = HashSet::new();
        let hasher = RandomState::new();
        let mut bytes = 0;
        while let Some(cid) = walk.next() {
            if !walk.follow_inlined(&cid).ok()? && seen.insert(hasher.hash_one(cid)) {
                let block = blocks.get(cid).await.ok()?;
                bytes += block.len() as u64;
                walk.follow(&cid, &block).ok()?;
            }
        }
        Some(bytes)
    }
}

/// Another holder, which knows another quota or usage, may fail a claim at the same time, and that wins a tie. But the charge
/// of a replacement or a version lets its predecessor go, so it must stand. With Raft, the log lets only the first one count.
fn outranking_failures(charged: &Rows) -> Rows {
    let is_successor = |claim: Claim| claim.pin.options.pin_update.is_some() || !claim.is_request();
    Rows::from_iter(charged.iter().map(|(name, version)| {
        let step = Claim::decode(&version.val).is_some_and(is_successor);
        let mut version = version.clone();
        version.marker.0 = version.marker.0.saturating_add(step.into());
        (name.to_owned(), version)
    }))
}

/// Returns the rows of the claims that fit into the quota, and a claim on each CID that does not, each with the cause.
fn decide(
    view: &dyn Snapshot,
    owner: &Owner,
    reserved: u64,
    sizes: Vec<Option<(PinKey, PinDepth, Size)>>,
) -> Result<(Rows, Vec<(Claim, String)>), ApiError> {
    let mut used = usage::now(view, owner, 0)?.bytes + reserved;
    let mut sized = Vec::new();
    let mut failed = Vec::new();
    for (key, depth, size) in sizes.into_iter().flatten() {
        let mut own = claims::read::on(view, &key, Some(owner))?;
        own.retain(Claim::is_live);
        let (Size::Exactly(bytes) | Size::AtLeast(bytes)) = size;
        let more = bytes.saturating_sub(own.iter().map(Claim::charged).max().unwrap_or(0));
        own.retain(|claim| claim.size.is_none() && claim.pin.depth == depth);
        let quota =
            usage::quota(view, owner, own.iter().any(|claim| claim.pin.options.pin_update.is_some()))?;
        match (quota.check_bytes(used, more), size) {
            _ if own.is_empty() => {}
            (Err(refusal), _) => failed.extend(own.pop().map(|claim| (claim, refusal.to_string()))),
            (Ok(()), Size::Exactly(_)) => {
                used += more;
                sized.extend(own.into_iter().map(|claim| Claim { size: Some(bytes), ..claim }));
            }
            // There is room again, and the tracker goes on at its next attempt.
            (Ok(()), Size::AtLeast(_)) => {}
        }
    }
    Ok((claims::read::amendments(view, &sized, &[])?, failed))
}
