//! Finds the size of content that a tenant has pinned by its CID, and charges it or fails the claim. The sizes in links can
//! lie, so the blocks are counted here, unless the fetch has done that.

use super::{ClaimUpkeep, Found, GATHER, PAGE, log_failure, stopped_at};
use crate::any_block::read_block;
use cluster_core::{
    PinDepth, PinKey,
    access::Caller,
    claims::{self, Act, Claim, Owner, usage},
    pinset::read,
    ports::{cluster_api::ApiError, datastore::Snapshot},
    tables::{Rows, Tenants},
    tenant::Quota,
};
use cluster_unixfs::{Walk, cid_format};
use futures_util::{StreamExt, stream, stream::FuturesUnordered};
use std::{
    collections::{BTreeSet, HashSet},
    hash::{BuildHasher, RandomState},
    ops::Bound::{Excluded, Unbounded},
};
use tokio::time::{Instant, timeout_at};

/// How many tenants are served at once. Each has one turn at a time, so that its pins are charged one after another.
const TENANTS_AT_ONCE: usize = 64;

/// How many DAGs of one tenant are read at once.
const READ_AT_ONCE: usize = 4;

/// What is known of the size of a DAG.
#[derive(Clone, Copy)]
enum Size {
    Exactly(u64),
    AtLeast(u64),
}

impl ClaimUpkeep {
    pub(super) async fn find_sizes(&self) {
        let (mut running, mut busy, mut last) = (FuturesUnordered::new(), BTreeSet::new(), Owner::operator());
        loop {
            while running.len() < TENANTS_AT_ONCE
                && let Some((owner, keys)) = self.next_turn(&last, &busy)
            {
                busy.insert(owner.clone());
                last = owner.clone();
                running.push(async move { (self.charge(&owner, keys).await, owner) });
            }
            tokio::select! {
                biased;
                Some((outcome, owner)) = running.next() => {
                    log_failure(outcome);
                    busy.remove(&owner);
                }
                () = self.work.has_sizing.notified() => {}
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
            let (view, mut open) = (store.snapshot()?, Vec::new());
            for key in keys {
                let Some(found) = Found::read(&*view, key)? else { continue };
                let Some(depth) =
                    found.without_size().find(|claim| claim.owner == of).map(|claim| claim.pin.depth)
                else {
                    continue;
                };
                let alike =
                    found.claims.iter().filter(|claim| claim.pin.depth == depth).find_map(|claim| claim.size);
                let stopped = read::tracker_row(&*view, &found.key)?.as_ref().and_then(stopped_at);
                let stopped = stopped.filter(|_| depth != PinDepth::DIRECT).map(Size::AtLeast);
                open.push((found.key, depth, stopped.or(alike.map(Size::Exactly))));
            }
            Ok(open)
        });
        let size_of = |(key, depth, known): (PinKey, PinDepth, Option<Size>)| async move {
            let size = match self.in_flight.take_size(&key, depth).map(Size::Exactly).or(known) {
                Some(size) => size,
                None => Size::Exactly(self.count_bytes(&key, depth).await?),
            };
            Some((key, depth, size))
        };
        let mut counted = stream::iter(open.await?).map(size_of).buffer_unordered(READ_AT_ONCE);
        while let Some(first) = counted.next().await {
            let (mut sizes, end) = (vec![first], Instant::now() + GATHER);
            while let Ok(Some(size)) = timeout_at(end, counted.next()).await {
                sizes.push(size);
            }
            let quota = self.roster.rows().get::<Tenants>(owner).unwrap_or_default().quota;
            let (of, reserved) = (owner.clone(), self.pinning.reservations.of(owner));
            let decided =
                self.pinset.read(move |store| decide(&*store.snapshot()?, &of, (quota, reserved), sizes));
            let (rows, failed) = decided.await?;
            self.tables.amend(rows).await?;
            for (claim, cause) in failed {
                log_failure(self.fail(claim, cause).await);
            }
        }
        Ok(())
    }

    /// Fails a claim, and brings back the one that it has replaced: an update that is too large must not cost the old version.
    async fn fail(&self, Claim { owner, pin, .. }: Claim, cause: String) -> Result<(), ApiError> {
        self.pinning.act_on(pin.key(), Act::Fail { owner: owner.clone(), cause }).await?;
        if let Some(replaced) = pin.options.pin_update {
            let by = Caller { tenant: Some(owner), ..Caller::default() };
            self.pinning.restore(PinKey::from_cid(&replaced), by).await?;
        }
        Ok(())
    }

    /// Adds up the distinct blocks of a DAG; `None` if one cannot be read now.
    async fn count_bytes(&self, key: &PinKey, depth: PinDepth) -> Option<u64> {
        let mut walk = Walk::new(cid_format::lengthen(&key.cid()), depth != PinDepth::DIRECT);
        let (mut seen, hasher, mut bytes) = (HashSet::new(), RandomState::new(), 0);
        while let Some(cid) = walk.next() {
            if !walk.follow_inlined(&cid).ok()? && seen.insert(hasher.hash_one(cid)) {
                let block = read_block(&*self.ipfs, &*self.others, cid).await.ok()?;
                bytes += block.len() as u64;
                walk.follow(&cid, &block).ok()?;
            }
        }
        Some(bytes)
    }
}

/// Returns the rows of the claims that fit into the quota, and a claim on each CID that does not, each with the cause.
fn decide(
    view: &dyn Snapshot,
    owner: &Owner,
    (quota, reserved): (Quota, u64),
    sizes: Vec<Option<(PinKey, PinDepth, Size)>>,
) -> Result<(Rows, Vec<(Claim, String)>), ApiError> {
    let (mut used, mut sized, mut failed) =
        (usage::now(view, owner, 0)?.bytes + reserved, Vec::new(), Vec::new());
    for (key, depth, size) in sizes.into_iter().flatten() {
        let mut own = claims::read::on(view, &key, Some(owner))?;
        own.retain(|claim| claim.is_live() && claim.pin.depth == depth);
        let (Size::Exactly(bytes) | Size::AtLeast(bytes)) = size;
        let more = bytes.saturating_sub(own.iter().filter_map(|claim| claim.size).max().unwrap_or(0));
        own.retain(|claim| claim.size.is_none());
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
