//! Sharded roots of tenants (reference/shards.md#tenants). A tenant's intent is its [claim](Claim::is_sharded) on the root,
//! so quotas, expiry, merges and restores work as for its other pins. A record only keeps the shards for such claims.

use super::{
    InRequest, Sharding,
    requests::{PinsWithRoots, check_recursive, inherit},
};
use crate::ownership::claims::unless_outdated;
use cluster_core::{
    Pin, PinDepth, PinKey, PinKind, PinOptions,
    access::Scopes,
    capability::Capability,
    claims::{Action, Claim, Owner, usage},
    ports::{
        cluster_api::{ApiError, GlobalPinStatus, PinRequest, Scope},
        consensus::{Etag, Precondition, SubmitError},
    },
    shards::{Form, Record, State, Wish, read},
};
use cluster_runtime::{now, random};
use std::sync::Arc;

impl PinsWithRoots {
    /// Without `is_sharded`, a pin keeps its form, and a new version gets that of the earlier one.
    pub(super) async fn pin_for_tenant(
        &self,
        owner: Owner,
        mut request: PinRequest,
        is_sharded: Option<bool>,
    ) -> Result<(Pin, Etag), ApiError> {
        let sharding = &self.sharding;
        request.pin.kind = PinKind::Data;
        if !sharding.is_used() && is_sharded != Some(true) {
            return self.whole.pin(request).await;
        }
        sharding.catch_up().await?;
        let own_pin = async |key: PinKey| {
            let found = sharding.pinset.requested_by(owner.clone(), key).await;
            found.map(|found| found.map(|(pin, _)| pin))
        };
        let before = own_pin(request.pin.key()).await?;
        let base = match request.pin.options.pin_update {
            Some(from) => own_pin(PinKey::from_cid(&from)).await?,
            None => None,
        };
        let has_shards = |pin: &Option<Pin>| pin.as_ref().is_some_and(|pin| pin.kind == PinKind::Meta);
        if let Some(before) = before.as_ref().filter(|_| is_sharded.is_some()) {
            inherit(&mut request.pin.options, &before.options);
        }
        if !is_sharded.unwrap_or(has_shards(&before) || has_shards(&base)) {
            if has_shards(&before) {
                sharding.check_room_for_whole(&owner, &request.pin).await?;
            }
            return self.whole.pin(request).await;
        }
        check_recursive(&request.pin)?;
        request.pin.kind = PinKind::Meta;
        // The job would end a new record, on which no claim relies yet.
        let _in_request = match has_shards(&before) {
            true => None,
            false => Some(Box::pin(sharding.prepare_for_tenant(&owner, &request, before)).await?),
        };
        self.whole.pin(request).await
    }
}

/// Returns the options that a record has of a tenant's pin. Every peer gets records, so they say nothing about the tenant.
pub(super) fn public_options(options: &PinOptions) -> PinOptions {
    let PinOptions { replication, shard_size, pin_update, .. } = *options;
    PinOptions { replication, shard_size, pin_update, ..PinOptions::default() }
}

impl Sharding {
    /// Sees to it that a record keeps the root, and the tenant's whole pin from `before` until there are shards.
    async fn prepare_for_tenant(
        self: &Arc<Self>,
        owner: &Owner,
        request: &PinRequest,
        before: Option<Pin>,
    ) -> Result<InRequest, ApiError> {
        let pin = &request.pin;
        // The claim is checked only after the record is made, which a refused request should not leave behind.
        request.by.check(Scopes::PIN, "pin")?;
        self.roster.takedowns.check(&pin.cid)?;
        self.claims.check_options(owner, &pin.options)?;
        if before.is_none() {
            let used = self.pinset.usage(owner.clone(), 0).await?;
            self.roster
                .tenant(owner)?
                .quota
                .check_pins(used.pins)
                .map_err(|error| SubmitError::Rejected(error.into()))?;
        }
        self.tables.require(Capability::ShardClaims).await?;

        let current = self.current(pin.key()).await?.filter(|record| record.state != State::Joining);
        let id = current.as_ref().map_or_else(|| random().max(1), |record| record.id);
        let in_request = InRequest::new(self, id);
        let record = match current {
            Some(record) => record,
            None => self.begin_split_for_tenant(id, owner, pin).await?,
        };
        if before.is_some_and(|before| before.depth != PinDepth::DIRECT)
            && let Some((whole, _)) = self.pinset.pin_of(pin.key()).await?
        {
            self.put_claim(record.claim_on_whole_form(&whole)).await?;
        }
        Ok(in_request)
    }

    async fn begin_split_for_tenant(&self, id: u64, owner: &Owner, pin: &Pin) -> Result<Record, ApiError> {
        let mut options = public_options(&pin.options);
        options.replication = self.claims.factors(owner, options.replication);
        options.shard_size = self.shard_size(&options, &self.measure_rooms().await).await?;
        let draft = Record::new(id, self.roster.local, options.clone(), now());
        let draft = Record { root: Some(pin.cid), is_for_tenants: true, ..draft };
        let record =
            draft.edited(Wish { form: Form::Shards, options, first_pinned: None }, self.roster.local, now());
        self.create(&record).await.map(|()| record)
    }

    async fn check_room_for_whole(self: &Arc<Self>, owner: &Owner, pin: &Pin) -> Result<(), ApiError> {
        let Some(record) = self.current(pin.key()).await? else { return Ok(()) };
        let replication = self.claims.factors(owner, pin.options.replication);
        self.holders_for_whole(&record, &PinOptions { replication, ..PinOptions::default() }).await.map(drop)
    }

    /// Returns the status of the shards on which a tenant's claim relies; `None` until their record has arrived.
    pub(crate) async fn status_for(
        self: &Arc<Self>,
        claim: &Claim,
        scope: Scope,
    ) -> Result<Option<GlobalPinStatus>, ApiError> {
        let Some(record) = self.current(claim.pin.key()).await? else { return Ok(None) };
        let mut record = record.with_factors(claim.pin.options.replication);
        // The job's own words are advice for the operator.
        if !record.problem.is_empty() {
            "it cannot be cut into shards yet: some of the content was not found, or has no room"
                .clone_into(&mut record.problem);
        }
        // More copies than the tenant has asked for would show that the root has other owners.
        let most_holders = usize::try_from(record.options.replication.max).unwrap_or(usize::MAX);
        self.status_within(&record, scope, most_holders).await.map(Some)
    }

    /// Retries what has failed of the root, if `owner` keeps it in shards.
    pub(crate) async fn recover_for(self: &Arc<Self>, owner: &Owner, root: PinKey) -> Result<(), ApiError> {
        let own = self.pinset.requested_by(owner.clone(), root.clone()).await?;
        if own.is_some_and(|(pin, _)| pin.kind == PinKind::Meta)
            && let Some(record) = self.current(root).await?
        {
            Box::pin(self.recover(&record)).await?;
        }
        Ok(())
    }

    /// Returns how many bytes the shards of `record` may state, before no tenant's quota has room for them.
    pub(super) async fn quota_room(&self, record: &Record) -> Result<Option<u64>, ApiError> {
        let Some(root) = record.root.as_ref().filter(|_| record.is_for_tenants).map(PinKey::from_cid) else {
            return Ok(None);
        };
        self.pinset.view(move |view| usage::room(view, &root)).await
    }

    /// Fails the claims that wait for the shards of `root`, which fit into no quota.
    pub(super) async fn fail_for_quota(&self, root: PinKey) -> Result<(), ApiError> {
        let claims = self.pinset.claims_on(root.clone(), None).await?;
        for claim in claims.into_iter().filter(|claim| claim.is_sharded() && claim.needs_size()) {
            let fail = Action::Fail { owner: claim.owner, cause: usage::NO_ROOM.to_owned() };
            unless_outdated(self.claims.apply(root.clone(), fail, Precondition::None).await)?;
        }
        Ok(())
    }

    /// Ends a record on which no tenant relies any more. A claim that arrives later brings the root back.
    pub(super) async fn retire(&self, record: &Record) -> Result<(), ApiError> {
        let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        self.tables.sync_rows().await?;
        if self.wanted(record).await?.has_tenants {
            return Ok(());
        }
        let claims = self.pinset.claims_on(root.clone(), None).await?;
        let is_whole = |claim: &Claim| {
            claim.is_live() && claim.owner != record.owner() && claim.pin.depth != PinDepth::DIRECT
        };
        if record.layout.is_none() || !claims.iter().any(is_whole) {
            return self.end(record, State::Removed).await;
        }
        // A tenant may have converted its pin, and the whole copies are made from the shards.
        let Some((whole, _)) = self.pinset.pin_of(root).await? else { return Ok(()) };
        let is_recursive = whole.depth != PinDepth::DIRECT;
        if is_recursive && self.has_every_writer().await && self.can_replace_shards(&whole, record).await {
            self.end(record, State::Replaced).await?;
        }
        Ok(())
    }

    /// Makes a record for the claims that still rely on an `ended` one.
    pub(super) async fn keep_for_tenants(&self, ended: &Record) -> Result<(), ApiError> {
        let own = ended.clone();
        if !self.pinset.view(move |view| read::strands_tenants(view, &own)).await? {
            return Ok(());
        }
        let factors = self.wanted(&Record { is_for_tenants: true, ..ended.clone() }).await?.factors;
        let options = PinOptions { replication: factors, ..public_options(&ended.options) };
        let record = ended.revived(random(), options, self.roster.local, now());
        let record = Record { is_for_tenants: true, ..record };
        self.claim_as(&record, ended).await?;

        // A tenant's conversion may still rely on the whole form.
        let Some(root) = ended.root.as_ref().map(PinKey::from_cid) else { return Ok(()) };
        let forms = self.pinset.claims_on(root, Some(ended.owner())).await?;
        let is_needed = |form: &Claim| form.is_live() || (ended.layout.is_none() && form.failure().is_none());
        match forms.into_iter().find(is_needed) {
            Some(form) => self.claim_released_form(&record, form.pin).await,
            None => Ok(()),
        }
    }
}
