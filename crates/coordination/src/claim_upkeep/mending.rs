//! Makes pins match their claims: after changes on several peers at once, an expiry, or an import.

use super::{ClaimUpkeep, Found, SECOND, log_failure};
use crate::pinning::CHANGED_AT_ONCE;
use cluster_core::{
    claims::{Act, Mismatch},
    ports::{
        cluster_api::ApiError,
        consensus::{Operation, OperationKind, Precondition},
    },
};
use cluster_runtime::{pause_after, round};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, sleep};

impl ClaimUpkeep {
    pub(super) async fn mend(&self) {
        let mut waits_since = None;
        loop {
            let began = Instant::now();
            // The other writers only see to it that they know what is left, in case the first one stops.
            let found = round(self.still_to_mend()).await;
            let pause = pause_after(began, SECOND / 2);
            match found {
                Ok(found) if found.is_empty() => waits_since = None,
                Ok(found) if self.tables.is_first_writer() => self.mend_all(found, &mut waits_since).await,
                other => log_failure(other.map(drop)),
            }
            sleep(pause).await;
        }
    }

    /// A CID stays in the list until it is found to match.
    async fn still_to_mend(&self) -> Result<Vec<(Mismatch, Found)>, ApiError> {
        let keys = std::mem::take(&mut *self.work.to_mend.lock());
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let found = self.pinset.read(move |store| {
            let (view, mut all) = (store.snapshot()?, Vec::new());
            for key in keys {
                all.extend(
                    Found::read(&*view, key)?
                        .and_then(|found| Some((found.mismatch()?, Found { claims: Vec::new(), ..found }))),
                );
            }
            Ok(all)
        });
        let found = found.await.inspect_err(|_| self.work.needs_pass.notify_one())?;
        self.work.to_mend.lock().extend(found.iter().map(|(_, found)| found.key.clone()));
        Ok(found)
    }

    /// A peer can have a pin before the claim that it is for. So the pins were read first, then all rows are fetched, and a
    /// pin is changed only if it is still the same.
    async fn mend_all(&self, found: Vec<(Mismatch, Found)>, waits_since: &mut Option<Instant>) {
        let knows_all = self.knows_all(waits_since).await;
        let due = found.into_iter().filter(|(mismatch, _)| knows_all || *mismatch == Mismatch::TooLittle);
        let operations = Vec::from_iter(due.map(|(_, Found { key, pin, .. })| Operation {
            precondition: pin.map_or(Precondition::IfAbsent, |(_, etag)| Precondition::IfMatch(etag)),
            claim: Some(Act::Mend { knows_all }.into()),
            ..Operation::new(OperationKind::Unpin(key))
        }));
        let submit = |operation| async move { log_failure(self.pinning.submit(operation).await.map(drop)) };
        stream::iter(operations).for_each_concurrent(CHANGED_AT_ONCE, submit).await;
    }

    /// Fetches the changes and rows of all writers. Returns whether that has worked, or a silent one was awaited long enough.
    pub(super) async fn knows_all(&self, waits_since: &mut Option<Instant>) -> bool {
        let (has_heard, has_rows) = (self.contact.has_heard_all().await, self.tables.get_all_rows().await);
        if has_heard && has_rows {
            *waits_since = None;
            return true;
        }
        self.contact.has_waited_enough(*waits_since.get_or_insert_with(Instant::now))
    }
}
