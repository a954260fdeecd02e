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
    claims::{Action, Claim, Owner, usage},
    ports::{
        cluster_api::{ApiError, GlobalPinStatus, PinRequest, Scope},
        consensus::{Etag, Precondition, SubmitError},
    },
    release::Release,
    shards::{Form, Record, State, Wish},
};
use cluster_runtime::random;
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
        sharding.roster.apply_policy(&owner, &mut request.pin.options, before.as_ref())?;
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
    let mut public = PinOptions { replication, shard_size, pin_update, ..PinOptions::default() };
    public.set_policy(options.policy());
    public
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
        self.roster.require(Release::V0_7).await?;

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
        let draft = Record::new(id, self.roster.local, options.clone(), self.roster.dating_time());
        let draft = Record { root: Some(pin.cid), is_derived: true, ..draft };
        let record = draft.edited(
            Wish { form: Form::Shards, options, first_pinned: None, is_upload: false },
            self.roster.local,
            self.roster.dating_time(),
        );
        self.create(&record).await.map(|()| record)
    }

    async fn check_room_for_whole(self: &Arc<Self>, owner: &Owner, pin: &Pin) -> Result<(), ApiError> {
        let Some(record) = self.current(pin.key()).await? else { return Ok(()) };
        let replication = self.claims.factors(owner, pin.options.replication);
        self.holders_for_whole(&record, &PinOptions { replication, ..public_options(&pin.options) })
            .await
            .map(drop)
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
        let Some(root) = record.root.as_ref().filter(|_| record.is_derived).map(PinKey::from_cid) else {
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
}
