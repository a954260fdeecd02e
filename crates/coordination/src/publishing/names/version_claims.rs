//! The claims of versions. Each version has a claim of its own, so a roll-back on one peer keeps content
//! that another peer lets go at the same time.

use cluster_core::{
    PeerId, Pin, PinDepth, PinKey, PinOptions, ReplicationFactors,
    access::Caller,
    claims::{Admission, Claim, ClaimId, Owner, Source},
    naming::{Name, index},
    ports::{
        cluster_api::ApiError,
        consensus::{Precondition, Rejection, SubmitError},
    },
    shards,
    tables::UsesShards,
    tenant::Quota,
};

use super::{NameService, impossible};

impl NameService {
    /// Returns the options of a new version's pin.
    pub(crate) fn pin_options(
        &self,
        Name { owner, label, settings, .. }: &Name,
    ) -> Result<PinOptions, ApiError> {
        let name = if settings.pin_name.is_empty() { label.to_string() } else { settings.pin_name.clone() };
        let mut options = PinOptions { name, metadata: settings.metadata.clone(), ..PinOptions::default() };
        let policies = self.roster.policies();
        policies.fill_in(&mut options, None);
        let own = ReplicationFactors { min: settings.replication.0, max: settings.replication.1 };
        let prescribed = policies.replication(options.policy()).filter(|_| owner.is_operator());
        options.replication = self.claims.factors(owner, prescribed.unwrap_or(own));
        options.replication.policy().map_err(|error| SubmitError::Rejected(Rejection::from(error)))?;
        Ok(options)
    }

    /// Reads the claims of the kept versions.
    pub(super) async fn live_claims(&self, name: &Name) -> Result<Vec<Claim>, ApiError> {
        let mut claims = Vec::new();
        for id in name.claims() {
            claims.extend(self.claims.get(&name.owner, id).await?.filter(Claim::is_live));
        }
        Ok(claims)
    }

    /// Makes a claim, or renews its time. Unless `holders` are given, those of the current version are preferred.
    pub(super) async fn claim(
        &self,
        name: &Name,
        id @ (cid, request): ClaimId,
        mut holders: Vec<PeerId>,
    ) -> Result<Pin, ApiError> {
        // What was uploaded for this version is whole on its holders.
        let is_sharded = holders.is_empty() && self.stays_in_shards(name, PinKey::from_cid(&cid)).await?;
        if let Some(current) = name.current().filter(|_| holders.is_empty()) {
            holders = self.claims.holders_for_successor(&current.cid).await?;
        }
        // A record keeps the content for as long as this claim lives.
        let depth = if is_sharded { PinDepth::DIRECT } else { PinDepth::RECURSIVE };
        let mut pin = Pin { options: self.pin_options(name)?, allocations: holders, depth, ..Pin::new(cid) };
        let is_new = !name.claims().contains(&id);
        if let Some(current) = name.current().filter(|current| is_new && current.cid != cid) {
            pin.lineage = self.pin_service.lineage_after(&current.cid).await?;
        }
        let mut claim = Claim {
            request,
            source: Source::of_name(name.label.clone()),
            ..self.claims.draft(&name.owner, pin)
        };
        if is_sharded && claim.pin.is_everywhere() {
            let root = claim.pin.key();
            claim.shard_factors =
                self.pinset.view(move |view| shards::read::operators_factors(view, &root)).await?;
        }
        let mut quota = self.claims.settings(&name.owner).quota;
        // What is kept already needs no room.
        let is_kept = name.versions.iter().any(|(version, is_withdrawn)| version.cid == cid && !is_withdrawn);
        if is_kept {
            // If it takes the place of the oldest version, even a lowered quota has no say.
            let adds_a_pin = (name.kept().count() as u64) < name.settings.keep;
            quota = Quota {
                max_bytes: None,
                max_pins: quota.max_pins.filter(|_| adds_a_pin).map(|most| most.saturating_add(1)),
            };
            let earlier = self.pinset.claims_on(claim.pin.key(), Some(name.owner.clone())).await?;
            claim.size = earlier
                .iter()
                .filter(|it| it.source.label().is_some() && it.pin.depth == depth)
                .find_map(|it| it.size);
        }
        let admission = if is_sharded || (is_kept && name.claims().contains(&id)) {
            Admission::Admitted
        } else {
            Admission::Check(quota)
        };
        self.claims.put(claim, admission, Precondition::None).await
    }

    /// Returns whether a new version of `root` depends on shards. It has the form of the name's other versions of that CID, or else
    /// that in which the operator keeps it. What tenants do has no say.
    async fn stays_in_shards(&self, name: &Name, root: PinKey) -> Result<bool, ApiError> {
        if !name.owner.is_operator() || !self.roster.rows().has::<UsesShards>(&()) {
            return Ok(false);
        }
        let mut versions = self.pinset.claims_on(root.clone(), Some(Owner::Operator)).await?;
        versions.retain(|claim| claim.is_live() && claim.is_operators_version());
        let is_own = |claim: &&Claim| claim.source.label() == Some(&name.label);
        if versions.iter().filter(is_own).any(|claim| !claim.is_sharded_version()) {
            return Ok(false);
        }
        if versions.iter().any(Claim::is_sharded_version) {
            return Ok(true);
        }
        match self.pinset.view(move |view| shards::read::of_operator(view, &root)).await? {
            Some(record) if record.layout.is_none() => impossible(
                "publish the version",
                "it is still being cut into shards: try again when `cluster-ctl status` shows it as pinned",
            ),
            record => Ok(record.is_some()),
        }
    }

    /// Ends a claim. If that fails, [`NameService::reconcile`] does it later.
    pub(super) async fn release(&self, owner: &Owner, id: ClaimId) {
        self.release_by(None, owner, id).await;
    }

    pub(super) async fn release_by(&self, by: Option<&Caller>, owner: &Owner, id: ClaimId) {
        let ended = match by {
            Some(by) => self.claims.end_by(by, owner, id).await,
            None => self.claims.end(owner, id).await,
        };
        self.state.failures.report("end the claim of a version", ended);
    }

    /// Ends the claims of `owner` on a CID whose publications have not come to an end. Returns the pin of one.
    pub(crate) async fn cancel(&self, owner: Owner, key: PinKey) -> Result<Option<Pin>, ApiError> {
        self.tables.sync_rows().await?;
        let mut own = self.pinset.claims_on(key, Some(owner)).await?;
        own.retain(|claim| claim.is_listed() && claim.source.label().is_some());
        let mut pins = Vec::new();
        for claim in own {
            let (is_needed, claim) =
                self.pinset.view(|view| Ok((index::is_needed(view, &claim)?, claim))).await?;
            if !is_needed {
                self.release(&claim.owner, claim.id()).await;
            }
            pins.push((!is_needed).then_some(claim.pin));
        }
        Ok(pins.into_iter().reduce(Option::and).flatten())
    }
}
