//! Makes names and their claims agree. They are written one after the other, so a crash or a merge can leave either alone.

use std::time::Duration;

use cluster_core::{
    UnixMillis,
    claims::{Action, Claim},
    naming::{Name, index::List},
    ports::{cluster_api::ApiError, consensus::Precondition},
    tables::{Claims, stored},
};
use futures_util::FutureExt;

use super::{NameService, PAGE};

impl NameService {
    /// For how long a claim may be without a version. A publication that waits longer refreshes its claim.
    pub(super) fn stray_age(&self) -> Duration {
        self.tables.tombstone_age.max(Duration::from_mins(1))
    }

    /// Returns how many names lack a claim.
    pub(super) async fn reconcile(&self) -> Result<usize, ApiError> {
        if !self.tables.is_first_writer() {
            return Ok(0);
        }
        let unclaimed = self.pinset.view(|view| List::Unclaimed.under(view, &[])).await?;
        let count = unclaimed.len();
        self.for_each_name("restore the claim of a version", unclaimed, &|name| {
            self.restore_claims(name).boxed()
        })
        .await;
        // A claim can arrive before its version.
        if !self.old_strays().await?.is_empty() && self.sync_status.has_heard_all().await {
            self.tables.sync_rows().await?;
            for claim in self.old_strays().await? {
                let end = Action::End { owner: claim.owner.clone(), request: Some(claim.request) };
                self.claims.apply(claim.pin.key(), end, Precondition::IfMatch(claim.etag())).await?;
            }
        }
        Ok(count)
    }

    async fn old_strays(&self) -> Result<Vec<Claim>, ApiError> {
        let limit =
            UnixMillis(self.roster.earliest_time().0.saturating_sub(self.stray_age().as_millis() as u64));
        let read = self.pinset.view(move |view| {
            let rows = List::Strays.before(view, limit)?;
            rows.iter().filter_map(|row| stored::row::<Claims>(view, row).transpose()).take(PAGE).collect()
        });
        read.await
    }

    /// Makes the claims again that got lost, but not those that the operator has ended.
    async fn restore_claims(&self, name: Name) -> Result<(), ApiError> {
        if self.is_removed(&name.owner) {
            return Ok(());
        }
        for (version, _) in name.versions.iter().filter(|(_, is_withdrawn)| !**is_withdrawn) {
            let id = (version.cid, version.claim);
            let withdraw = |name: &mut Name| {
                name.versions.entry(version.clone()).and_modify(|is_withdrawn| *is_withdrawn = true);
                Ok(())
            };
            match self.claims.get(&name.owner, id).await? {
                Some(claim) if !claim.is_live() => drop(self.change(&name, &withdraw).await?),
                // The version may have been dropped just now.
                None if self.reread(&name).await?.is_some_and(|name| name.claims().contains(&id)) => {
                    self.claim(&name, id, Vec::new()).await?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
