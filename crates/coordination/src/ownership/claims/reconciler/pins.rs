//! Makes pins match their claims: after changes on several peers at once, an expiry, an import, or a Go peer's unpin.

use super::{
    super::{operation, unless_outdated},
    ClaimReconciler, Found, PAGE, SECOND,
};
use crate::{pins::service::CHANGED_AT_ONCE, sync::status::Changes};
use cluster_core::{
    PeerId,
    claims::{Action, Claim, Mismatch, read},
    clocks::expiry_time,
    pinset::removed,
    ports::{
        cluster_api::ApiError,
        consensus::{Operation, Precondition},
    },
    shards,
};
use cluster_runtime::{delay_after, now, round};
use futures_util::{StreamExt, stream};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const JOB: &str = "reconcile pins with their claims";

impl ClaimReconciler {
    pub(super) async fn reconcile(&self) {
        let mut waits_since = None;
        let mut wants_sync = false;
        loop {
            let began = Instant::now();
            // The other writers only keep track of what is left, in case the first one stops.
            let found = round(self.still_pending()).await;
            let mut pause = delay_after(began, SECOND / 2);
            match found {
                Ok(found) if found.is_empty() => waits_since = None,
                Ok(found) if self.tables.is_first_writer() => {
                    // A peer can have a pin before the claim that it is for. So the pins were read first, then all rows are
                    // fetched, and a pin is changed only if it is still the same.
                    wants_sync |= found.iter().any(|found| found.mismatch().is_some());
                    let is_synced = wants_sync && self.sync(&mut waits_since).await;
                    let frees_shards = !is_synced
                        && found.iter().any(|found| self.is_unused_shard(found))
                        && self.sync_with_running().await;
                    // A successor can take days, and each look at it costs calls.
                    pause += Duration::from_millis(found.iter().flat_map(Found::replaced).count() as u64);
                    let outcomes = stream::iter(found)
                        .map(|found| {
                            let has_enough = is_synced || (frees_shards && self.is_unused_shard(&found));
                            self.reconcile_one(found, has_enough)
                        })
                        .buffer_unordered(CHANGED_AT_ONCE);
                    wants_sync = false;
                    for outcome in outcomes.collect::<Vec<_>>().await {
                        self.work.failures.report(JOB, outcome.map(|wants| wants_sync |= wants));
                    }
                }
                other => self.work.failures.report(JOB, other.map(drop)),
            }
            if self.tables.is_first_writer() {
                self.work.failures.report("end expired claims", self.handle_due().await);
            }
            sleep(pause).await;
        }
    }

    /// A CID stays in the list until nothing is left to do for it.
    async fn still_pending(&self) -> Result<Vec<Found>, ApiError> {
        let keys = std::mem::take(&mut *self.work.to_reconcile.lock());
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let found = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let mut all = Vec::new();
            for key in keys {
                all.extend(Found::read(&*view, key)?.filter(Found::needs_reconciling));
            }
            Ok(all)
        });
        let found = found.await.inspect_err(|_| self.work.needs_pass.notify_one())?;
        self.work.to_reconcile.lock().extend(found.iter().map(|found| found.key.clone()));
        Ok(found)
    }

    /// Returns whether a replacement waits for [`ClaimReconciler::sync`].
    async fn reconcile_one(&self, found: Found, is_synced: bool) -> Result<bool, ApiError> {
        if found.mismatch().is_some_and(|mismatch| is_synced || mismatch == Mismatch::TooLittle) {
            let (precondition, ranked_candidates) = match &found.pin {
                Some((_, etag)) => (Precondition::IfMatch(*etag), Vec::new()),
                // The former holders have kept the content.
                None => {
                    let key = found.key.clone();
                    let removed = self.pinset.view(move |view| removed::get(view, &key, now())).await?;
                    (
                        Precondition::IfAbsent,
                        removed
                            .into_iter()
                            .flat_map(|it| it.pin.allocations)
                            .filter(self.roster.may_hold())
                            .collect(),
                    )
                }
            };
            let reconcile = operation(found.key.clone(), Action::Reconcile { is_synced }, precondition);
            unless_outdated(self.claims.submit(Operation { ranked_candidates, ..reconcile }).await)?;
        }
        let mut wants_sync = false;
        for old in Vec::from_iter(found.replaced()) {
            wants_sync |= Box::pin(self.claims.finish_replacement(old, is_synced)).await?;
        }
        Ok(wants_sync)
    }

    /// Fetches the changes and rows of all writers. Returns whether that has worked, or a silent one was awaited long enough.
    async fn sync(&self, waits_since: &mut Option<Instant>) -> bool {
        if self.sync_status.has_heard_all().await & self.tables.sync_rows().await.is_ok() {
            *waits_since = None;
            return true;
        }
        self.sync_status.has_waited_enough(*waits_since.get_or_insert_with(Instant::now))
    }

    /// Returns whether only ended claims of sharded roots have wanted a pin. It goes like an unpinned whole pin, without the
    /// writers that are off: a claim that one of them has made meanwhile is a version of the pin that outlives the removal.
    ///
    /// A removal does cover a version that has arrived without its row. But a root is complete only once its holders have been
    /// reached, and a writer keeps what a claim wants. Followers and Go peers know no claims, so their shards wait.
    fn is_unused_shard(&self, found: &Found) -> bool {
        let is_released = |claim: &Claim| !claim.is_live() && claim.owner.shard_record().is_some();
        let knows_claims = |peer: &PeerId| self.roster.is_writer(peer) && !self.roster.is_foreign(peer);
        !found.hides_operators_pin
            && found.claims.iter().all(is_released)
            && found.pin.as_ref().is_some_and(|(pin, _)| {
                let holders =
                    if pin.is_everywhere() { self.roster.own_members() } else { pin.allocations.clone() };
                pin.is_claimed && holders.iter().all(knows_claims)
            })
    }

    /// Fetches the changes and rows of the running writers. Returns whether that has worked, this peer is not behind, and no
    /// record shows that claims are missing here. Records are not sealed, so they arrive even if the claims do not.
    async fn sync_with_running(&self) -> bool {
        let has_rows = self.sync_status.catch_up(Changes::All).await.is_ok()
            && self.tables.sync_rows().await.is_ok()
            && self.tables.sync_public_rows().await;
        has_rows && self.pinset.view(shards::read::lacks_claims_of_a_layout).await.is_ok_and(|lacks| !lacks)
    }

    /// Queues the claims that have expired, and deletes those that have ended long ago.
    async fn handle_due(&self) -> Result<(), ApiError> {
        let due = self.pinset.read(|store| {
            let view = store.snapshot()?;
            let mut to_reconcile = Vec::new();
            let mut old = Vec::new();
            for claim in read::due(&*view, expiry_time(&*view, now())?)? {
                // An ended claim is the evidence that its pin may go, so it stays until then.
                match Found::read(&*view, claim.pin.key())?.filter(|found| found.mismatch().is_some()) {
                    Some(found) => to_reconcile.push(found.key),
                    None => old.extend((!claim.is_live()).then_some(claim)),
                }
            }
            let deletions: Result<Vec<_>, _> =
                old.chunks(PAGE).map(|old| read::amendments(&*view, &[], old)).collect();
            Ok((to_reconcile, deletions?))
        });
        let (to_reconcile, deletions) = due.await?;
        to_reconcile.into_iter().for_each(|key| self.work.add(&mut self.work.to_reconcile.lock(), key));
        for rows in deletions {
            self.tables.amend(rows).await?;
        }
        Ok(())
    }
}
