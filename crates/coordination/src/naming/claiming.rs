//! The claims of versions, and their copies. Each version has a claim of its own, so a roll-back on one peer keeps content
//! that another peer lets go at the same time.

use std::time::Duration;

use cluster_core::{
    Cid, PeerId, Pin, PinKey, PinOptions, ReplicationFactors, TrackerStatus,
    allocation::allocate,
    claims::{self, Act, Claim, Owner},
    naming::{Name, read},
    ports::{
        cluster_api::{ApiError, Scope},
        consensus::{Operation, OperationKind, Precondition, Rejection, SubmitError},
        datastore::Snapshot,
    },
    tables::Tenants,
    tenant::Quota,
};
use cluster_runtime::now;

use super::{Naming, PAGE};

/// A CID, and the request of a claim on it.
pub(crate) type ClaimId = (Cid, u64);

/// How far the holders are with a version.
pub(crate) enum Copies {
    /// It has its minimum.
    Enough {
        more_are_coming: bool,
        copies: usize,
    },
    Coming,
    /// Too few holders are at work, for this reason.
    Stuck(String),
    /// The cluster has ended the claim, for this reason.
    Refused(String),
}

impl Naming {
    pub(crate) fn pin_options(
        &self,
        Name { owner, label, settings, .. }: &Name,
    ) -> Result<PinOptions, ApiError> {
        let mut options = PinOptions {
            replication: ReplicationFactors { min: settings.replication.0, max: settings.replication.1 },
            name: if settings.pin_name.is_empty() { label.to_string() } else { settings.pin_name.clone() },
            metadata: settings.metadata.clone(),
            ..PinOptions::default()
        };
        match owner.is_operator() {
            true => options.replication = self.pinning.factors(&options),
            false => self.pinning.limit_options(&self.roster.tenant(owner)?, &mut options)?,
        }
        options.replication.policy().map_err(|error| SubmitError::Rejected(Rejection::from(error)))?;
        Ok(options)
    }

    fn quota(&self, name: &Name) -> Quota {
        self.roster.rows().get::<Tenants>(&name.owner).unwrap_or_default().quota
    }

    /// Makes a claim, or makes it young again. Unless `holders` are given, those of the current version are preferred,
    /// because they have most of the blocks.
    pub(super) async fn claim(
        &self,
        name: &Name,
        (cid, request): ClaimId,
        mut holders: Vec<PeerId>,
    ) -> Result<Pin, ApiError> {
        if let Some(current) = name.current().filter(|_| holders.is_empty()) {
            holders = self
                .pinset
                .pin_of(PinKey::from_cid(&current.cid))
                .await?
                .map(|(pin, _)| pin.allocations)
                .unwrap_or_default();
            let usable = self.pinning.candidates(&[], &[]);
            holders.retain(|peer| usable.contains(peer));
        }
        let options = self.pin_options(name)?;
        holders.retain(|_| !options.replication.is_everywhere());
        let mut quota = self.quota(name);
        // What is kept already needs no room.
        if name.versions.iter().any(|(version, is_withdrawn)| version.cid == cid && !is_withdrawn) {
            quota = Quota { max_bytes: None, max_pins: quota.max_pins.map(|most| most.saturating_add(1)) };
        }
        let act = Act::Make {
            owner: name.owner.clone(),
            request: Some(request),
            size: None,
            quota,
            label: Some(name.label.clone()),
        };
        let pin = Pin { options, allocations: holders, ..Pin::new(cid) };
        let operation =
            Operation { claim: Some(act.into()), ..Operation::new(OperationKind::Pin(pin.into())) };
        Ok(Box::pin(self.pinning.submit(operation)).await?.0)
    }

    /// Ends a claim. If that fails, [`Naming::end_stray_claims`] does it later.
    pub(super) async fn release(&self, owner: &Owner, (cid, request): ClaimId) {
        let end = Act::End { owner: owner.clone(), request: Some(request) };
        _ = Box::pin(self.pinning.act_on(PinKey::from_cid(&cid), end)).await;
    }

    /// A claim leaves the holders of a known CID as they are, even if fewer run than its minimum, or than `least`. `wanted` peers come first.
    pub(crate) async fn replace_silent_holders(&self, cid: Cid, least: i32, wanted: &[PeerId]) -> Option<()> {
        let ((pin, etag), heard) =
            (self.pinset.pin_of(PinKey::from_cid(&cid)).await.ok()??, self.roster.heard());
        let mut usable = pin.allocations.clone();
        usable.extend(self.pinning.candidates(wanted, &pin.allocations));
        usable.retain(|peer| heard.contains(peer));
        let factors = pin.options.replication.at_least(ReplicationFactors { min: least, max: 0 });
        let allocations = allocate(factors.policy().ok()?, &pin.allocations, &usable).ok()?;
        allocations
            .iter()
            .any(|peer| !pin.allocations.contains(peer) && pin.named.is_empty())
            .then_some(())?;
        Box::pin(self.pinning.repair(Pin { allocations, ..pin }, etag)).await.ok()
    }

    /// Ends the claims of `owner` on a CID whose publications have not come to an end. Returns the pin of one.
    pub(crate) async fn cancel(&self, owner: Owner, key: PinKey) -> Result<Option<Pin>, ApiError> {
        self.tables.get_all_rows().await;
        let mut own = self.pinset.claims_on(key, Some(owner)).await?;
        own.retain(|claim| {
            claim.is_listed() && claim.label.as_ref().is_some_and(|label| label.peer_of_files().is_none())
        });
        let (count, mut strays) = (own.len(), self.strays(own).await?);
        for claim in &strays {
            self.release(&claim.owner, (claim.pin.cid, claim.request)).await;
        }
        Ok(strays.pop().filter(|_| strays.len() + 1 == count).map(|claim| claim.pin))
    }

    pub(crate) async fn stored_claim(
        &self,
        name: &Name,
        (cid, request): ClaimId,
    ) -> Result<Option<Claim>, ApiError> {
        let own = self.pinset.claims_on(PinKey::from_cid(&cid), Some(name.owner.clone())).await?;
        Ok(own.into_iter().find(|claim| claim.request == request && claim.is_listed()))
    }

    pub(crate) async fn copies(&self, name: &Name, id: ClaimId) -> Result<Copies, ApiError> {
        let Some(claim) = self.stored_claim(name, id).await? else {
            return Ok(Copies::Stuck("its pin is gone".to_owned()));
        };
        if let Some(cause) = claim.failure() {
            return Ok(Copies::Refused(cause.to_owned()));
        }
        let (key, needed) = (claim.pin.key(), claim.pin.options.replication.needed());
        let status = Box::pin(self.status.status(key.clone(), Scope::Cluster)).await?;
        let (mut pinned, mut working, mut cause) = (Vec::new(), 0, "too few of its holders run".to_owned());
        // Anybody may follow a pin that is on every peer. Only the word of a peer that was chosen, or is trusted, counts.
        let counts = |peer: &PeerId| {
            status.pin.allocations.contains(peer)
                || (status.pin.is_everywhere() && self.roster.may_confirm(peer))
        };
        for holder in status.peers.iter().filter(|holder| counts(&holder.peer)) {
            match holder.status {
                TrackerStatus::Pinned => pinned.push(holder.peer),
                _ if !holder.error.is_empty() => {
                    cause = format!("{}: {}", self.roster.name_of(&holder.peer), holder.error)
                }
                _ => working += 1,
            }
        }
        let complete = self.pinning.copies.complete_among(&pinned, &key).await.len();
        // Until its size is known, the claim can still fail.
        let is_charged = claim.size.is_some() || self.quota(name).max_bytes.is_none();
        Ok(match complete {
            _ if complete >= needed && is_charged => {
                Copies::Enough { more_are_coming: working > 0, copies: complete }
            }
            _ if complete + working >= needed => Copies::Coming,
            _ => Copies::Stuck(format!("it has {complete} of {needed} copies ({cause})")),
        })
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
            // Those of a file system outlive its peer.
            page.retain(|claim| claim.label.as_ref().is_none_or(|label| label.peer_of_files().is_none()));
            page.retain(|claim| claim.pin.timestamp.is_none_or(|made| now().since(made.millis()) > age));
            let suspects = self.strays(page).await?;
            // A claim can arrive before its version.
            if suspects.is_empty() || !self.contact.has_heard_all().await || !self.tables.get_all_rows().await
            {
                continue;
            }
            for claim in self.strays(suspects).await? {
                let operation = Operation {
                    precondition: Precondition::IfMatch(claim.etag()),
                    claim: Some(Act::End { owner: claim.owner, request: Some(claim.request) }.into()),
                    ..Operation::new(OperationKind::Unpin(claim.pin.key()))
                };
                self.pinning.submit(operation).await?;
            }
        }
        Ok(count)
    }

    async fn strays(&self, claims: Vec<Claim>) -> Result<Vec<Claim>, ApiError> {
        let strays = self.pinset.read(move |store| {
            let (view, mut strays) = (store.snapshot()?, Vec::new());
            for claim in claims {
                let names = claim
                    .label
                    .as_ref()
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
                    self.tables.get_all_rows().await;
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
