//! Ends the claims that have expired and those of removed tenants, and deletes claims that have ended long ago.

use super::{ClaimUpkeep, Found, PAGE, SECOND, log_failure};
use crate::pinning::CHANGED_AT_ONCE;
use cluster_core::{
    claims::{Act, Claim, Owner, read},
    ports::cluster_api::ApiError,
    tables::Tenants,
};
use cluster_runtime::{now, pause_after, round};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;
use tokio::time::{Instant, sleep};

impl ClaimUpkeep {
    pub(super) async fn end_what_is_over(&self) {
        let (mut waits_since, mut removed) = (None, (Arc::default(), Vec::new()));
        loop {
            let mut pause = SECOND;
            if self.tables.is_first_writer() {
                let began = Instant::now();
                let rows = self.roster.rows();
                if !Arc::ptr_eq(&rows, &removed.0) {
                    let tenants = rows.list::<Tenants>().filter(|(_, tenant)| tenant.removed.is_some());
                    removed = (rows.clone(), tenants.map(|(name, _)| name).collect());
                }
                let left = round(self.claims_of(removed.1.clone())).await;
                pause = pause_after(began, pause);
                log_failure(async { self.end_all(left?, &mut waits_since).await }.await);
                log_failure(self.handle_due().await);
            }
            sleep(pause).await;
        }
    }

    async fn handle_due(&self) -> Result<(), ApiError> {
        let due = self.pinset.read(|store| {
            let (view, mut to_mend, mut old) = (store.snapshot()?, Vec::new(), Vec::new());
            for claim in read::due(&*view, now())? {
                // An ended claim is the evidence that its pin may go, so it stays until then.
                match Found::read(&*view, claim.pin.key())?.filter(|found| found.mismatch().is_some()) {
                    Some(found) => to_mend.push(found.key),
                    None => old.extend((!claim.is_live()).then_some(claim)),
                }
            }
            let deletions: Result<Vec<_>, _> =
                old.chunks(PAGE).map(|old| read::amendments(&*view, &[], old)).collect();
            Ok((to_mend, deletions?))
        });
        let (to_mend, deletions) = due.await?;
        to_mend.into_iter().for_each(|key| self.work.add(&mut self.work.to_mend.lock(), key));
        for rows in deletions {
            self.tables.amend(rows).await?;
        }
        Ok(())
    }

    fn is_removed(&self, name: &Owner) -> bool {
        self.roster.rows().get::<Tenants>(name).is_some_and(|tenant| tenant.removed.is_some())
    }

    /// Reads some of the claims that these tenants have.
    async fn claims_of(&self, tenants: Vec<Owner>) -> Result<Vec<Claim>, ApiError> {
        self.pinset
            .read(move |store| {
                let (view, mut left) = (store.snapshot()?, Vec::new());
                for name in tenants {
                    left.extend(
                        read::listed(
                            &*view,
                            &name,
                            false,
                            None,
                            (16 * PAGE).saturating_sub(left.len()).max(1),
                        )?
                        .0,
                    );
                }
                Ok(left)
            })
            .await
    }

    async fn end_all(&self, mut left: Vec<Claim>, waits_since: &mut Option<Instant>) -> Result<(), ApiError> {
        // The name may have been given to a new tenant on another peer.
        if left.is_empty() || !self.knows_all(waits_since).await {
            return Ok(());
        }
        left.retain(|claim| self.is_removed(&claim.owner));
        let end = |Claim { owner, request, pin, .. }| async move {
            self.pinning.act_on(pin.key(), Act::End { owner, request: Some(request) }).await.map(drop)
        };
        stream::iter(left).map(Ok).try_for_each_concurrent(CHANGED_AT_ONCE, end).await
    }
}
