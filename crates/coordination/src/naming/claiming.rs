//! The claims of versions, and their copies. Each version has a claim of its own, so a roll-back on one peer keeps content
//! that another peer lets go at the same time.

use std::time::Duration;

use cluster_core::{
    PeerId, Pin, PinKey, PinOptions, ReplicationFactors,
    claims::{self, Action, Admission, Claim, Owner, Source},
    naming::{Name, read},
    ports::{
        cluster_api::ApiError,
        consensus::{Precondition, Rejection, SubmitError},
        datastore::Snapshot,
    },
    tenant::Quota,
};
use cluster_runtime::now;

use super::{Naming, PAGE};
pub(super) use crate::claims::Copies;
pub(super) use cluster_core::claims::ClaimId;

impl Naming {
    /// Returns the options of a new version's pin.
    pub(crate) fn pin_options(
        &self,
        Name { owner, label, settings, .. }: &Name,
    ) -> Result<PinOptions, ApiError> {
        let replication = self
            .claims
            .factors(owner, ReplicationFactors { min: settings.replication.0, max: settings.replication.1 });
        replication.policy().map_err(|error| SubmitError::Rejected(Rejection::from(error)))?;
        let name = if settings.pin_name.is_empty() { label.to_string() } else { settings.pin_name.clone() };
        Ok(PinOptions { replication, name, metadata: settings.metadata.clone(), ..PinOptions::default() })
    }

    /// Makes a claim, or renews its time. Unless `holders` are given, those of the current version are preferred.
    pub(super) async fn claim(
        &self,
        name: &Name,
        id @ (cid, request): ClaimId,
        mut holders: Vec<PeerId>,
    ) -> Result<Pin, ApiError> {
        if let Some(current) = name.current().filter(|_| holders.is_empty()) {
            holders = self.claims.holders_for_successor(&current.cid).await?;
        }
        let pin = Pin { options: self.pin_options(name)?, allocations: holders, ..Pin::new(cid) };
        let mut claim = Claim {
            request,
            source: Source::of_name(name.label.clone()),
            ..self.claims.draft(&name.owner, pin)
        };
        let mut quota = self.claims.settings(&name.owner).quota;
        // What is kept already needs no room.
        let is_kept = name.versions.iter().any(|(version, is_withdrawn)| version.cid == cid && !is_withdrawn);
        if is_kept {
            quota = Quota { max_bytes: None, max_pins: quota.max_pins.map(|most| most.saturating_add(1)) };
            let earlier = self.pinset.claims_on(claim.pin.key(), Some(name.owner.clone())).await?;
            claim.size = earlier.iter().filter(|it| it.source.label().is_some()).find_map(|it| it.size);
        }
        let admission = if is_kept && name.claims().contains(&id) {
            Admission::Admitted
        } else {
            Admission::Check(quota)
        };
        self.claims.put(claim, admission, Precondition::None).await
    }

    /// Ends a claim. If that fails, [`Naming::end_stray_claims`] does it later.
    pub(super) async fn release(&self, owner: &Owner, id: ClaimId) {
        _ = self.claims.end(owner, id).await;
    }

    /// Ends the claims of `owner` on a CID whose publications have not come to an end. Returns the pin of one.
    pub(crate) async fn cancel(&self, owner: Owner, key: PinKey) -> Result<Option<Pin>, ApiError> {
        self.tables.sync_rows().await?;
        let mut own = self.pinset.claims_on(key, Some(owner)).await?;
        own.retain(|claim| claim.is_listed() && claim.source.label().is_some());
        let (count, mut strays) = (own.len(), self.strays(own).await?);
        for claim in &strays {
            self.release(&claim.owner, (claim.pin.cid, claim.request)).await;
        }
        Ok(strays.pop().filter(|_| strays.len() + 1 == count).map(|claim| claim.pin))
    }

    pub(crate) async fn stored_claim(&self, name: &Name, id: ClaimId) -> Result<Option<Claim>, ApiError> {
        self.claims.get(&name.owner, id).await
    }

    pub(crate) async fn copies(&self, name: &Name, id: ClaimId) -> Result<Copies, ApiError> {
        self.claims.copies(&name.owner, id).await
    }

    /// For how long a claim may be without a version. A publication that waits longer makes its claim young again.
    pub(super) fn stray_age(&self) -> Duration {
        self.tables.tombstone_age.max(Duration::from_mins(1))
    }

    /// Ends the claims that a crash or a merge has left without a version. Returns how many claims it has read.
    pub(super) async fn end_stray_claims(&self) -> Result<usize, ApiError> {
        let (mut cursor, mut count, age) = (claims::read::of_names(), 0, self.stray_age());
        while !cursor.is_done() {
            let mut page;
            (page, cursor) = self
                .pinset
                .read(move |store| {
                    Ok((claims::read::next_of_names(&*store.snapshot()?, &mut cursor, PAGE)?, cursor))
                })
                .await?;
            count += page.len();

            page.retain(|claim| claim.pin.timestamp.is_none_or(|made| now().since(made.millis()) > age));
            let suspects = self.strays(page).await?;
            // A claim can arrive before its version.
            if suspects.is_empty()
                || !self.contact.has_heard_all().await
                || self.tables.sync_rows().await.is_err()
            {
                continue;
            }
            for claim in self.strays(suspects).await? {
                let end = Action::End { owner: claim.owner.clone(), request: Some(claim.request) };
                self.claims.apply(claim.pin.key(), end, Precondition::IfMatch(claim.etag())).await?;
            }
        }
        Ok(count)
    }

    async fn strays(&self, claims: Vec<Claim>) -> Result<Vec<Claim>, ApiError> {
        let strays = self.pinset.read(move |store| {
            let (view, mut strays) = (store.snapshot()?, Vec::new());
            for claim in claims {
                let names = claim
                    .source
                    .label()
                    .map(|label| read::labelled(&*view, &claim.owner, label))
                    .transpose()?;
                let is_needed = names
                    .iter()
                    .flatten()
                    .any(|name| name.claims().contains(&(claim.pin.cid, claim.request)));
                strays.extend((!is_needed).then_some(claim));
            }
            without_renamed(&*view, strays)
        });
        strays.await
    }

    /// Makes the claims again that got lost, but not those that the operator has ended.
    pub(super) async fn mend_claims(&self, name: &Name) -> Result<(), ApiError> {
        for (version, _) in name.versions.iter().filter(|(_, is_withdrawn)| !**is_withdrawn) {
            let id = (version.cid, version.claim);
            match self.stored_claim(name, id).await? {
                Some(claim) if claim.is_live() => {}
                Some(_) => {
                    let withdraw = |name: &mut Name| {
                        name.versions.entry(version.clone()).and_modify(|is_withdrawn| *is_withdrawn = true);
                        Ok(())
                    };
                    self.change(name, &withdraw).await?;
                }
                None => {
                    self.tables.sync_rows().await?;
                    let is_kept = self
                        .reread(name)
                        .await?
                        .is_some_and(|name| name.exists() && name.versions.get(version) == Some(&false));
                    if is_kept && self.stored_claim(name, id).await?.is_none() {
                        self.claim(name, id, Vec::new()).await?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Leaves out the claims that a name needs under another label than theirs.
fn without_renamed(view: &dyn Snapshot, mut claims: Vec<Claim>) -> Result<Vec<Claim>, ApiError> {
    let mut cursor = read::names_of(None);
    while !claims.is_empty() && !cursor.is_done() {
        for name in read::next_names(view, &mut cursor, PAGE)? {
            let needed = name.claims();
            claims.retain(|claim| {
                claim.owner != name.owner || !needed.contains(&(claim.pin.cid, claim.request))
            });
        }
    }
    Ok(claims)
}
