//! Turns a tenant's pins and unpins into changes of its claims (reference/tenants.md).

use super::Pinning;
use cluster_core::{
    Pin, PinKey, PinOptions,
    access::{self, Caller},
    claims::{Act, Claim, Owner},
    ports::{
        cluster_api::ApiError,
        consensus::{Applied, Etag, Operation, OperationKind, RequestId},
    },
    tenant::Tenant,
};
use data_encoding::HEXLOWER;

/// What only some callers know of a claim.
#[derive(Default)]
pub(crate) struct Making {
    /// `None` for the claim that the tenant sees as its pin.
    pub(crate) request: Option<u64>,
    /// The bytes of the content.
    pub(crate) size: Option<u64>,
    /// A claim that is about to end, so that its room is free for this one.
    pub(crate) replaces: Option<Claim>,
}

impl Pinning {
    /// Gives a tenant's pin its factors, and refuses the options that only the operator has.
    pub(crate) fn limit_options(&self, tenant: &Tenant, options: &mut PinOptions) -> Result<(), ApiError> {
        if !options.user_allocations.is_empty() {
            return Err(ApiError::NotForTenant(
                "a tenant cannot choose peers: leave out the allocations".to_owned(),
            ));
        }
        let (most, asked) = (tenant.factors(self.replication), options.replication);
        options.replication = asked.or(most);
        if asked.min == 0 && asked.max > 0 {
            options.replication.min = most.min.cast_unsigned().min(asked.max.cast_unsigned()).cast_signed();
        }
        if options.replication.at_least(most).max != most.max
            || options.replication.min.cast_unsigned() > most.max.cast_unsigned()
        {
            return Err(ApiError::NotForTenant(format!(
                "the replication factors of this tenant may be at most {}",
                most.max
            )));
        }
        Ok(())
    }

    /// Reads the pin of `key` that `by` can see, with its tag.
    pub(crate) async fn pin_seen_by(
        &self,
        by: &Caller,
        key: PinKey,
    ) -> Result<Option<(Pin, Etag)>, ApiError> {
        let Some(owner) = &by.tenant else { return self.pinset.pin_of(key).await };
        Ok(self.live_claim(owner, key).await?.map(|claim| (claim.pin.clone(), claim.etag())))
    }

    async fn live_claim(&self, owner: &Owner, key: PinKey) -> Result<Option<Claim>, ApiError> {
        Ok(self
            .pinset
            .shown_claim(owner, key)
            .await?
            .filter(|claim| claim.is_live() && claim.label.is_none()))
    }

    /// Finds the claim on `key` that `owner` can restore.
    pub(super) async fn unpinned_claim(&self, owner: &Owner, key: PinKey) -> Result<Option<Claim>, ApiError> {
        let (since, own) =
            (self.roster.tenant(owner)?.created, self.pinset.claims_on(key, Some(owner.clone())).await?);
        let is_restorable =
            |claim: &Claim| !claim.is_listed() && claim.end.as_ref().is_some_and(|end| end.at >= since);
        let is_back = own.iter().any(Claim::is_live);
        Ok(own
            .into_iter()
            .filter(is_restorable)
            .max_by_key(|claim| claim.end.as_ref().map(|end| end.at))
            .filter(|_| !is_back))
    }

    /// Makes `operation` one of `owner`.
    pub(crate) async fn for_tenant(
        &self,
        owner: &Owner,
        mut operation: Operation,
        making: Making,
    ) -> Result<Operation, ApiError> {
        let (tenant, Making { request, size, replaces }) = (self.roster.tenant(owner)?, making);
        // Tenants choose their keys apart from each other, and from the operator.
        operation.request_id = operation.request_id.and_then(|id| {
            RequestId::new(&HEXLOWER.encode(&access::hash(format!("{owner}/{}", id.as_str()).as_bytes())))
        });
        let mut pin = match operation.kind {
            OperationKind::Unpin(_) => {
                return Ok(Operation {
                    claim: Some(Act::End { owner: owner.clone(), request }.into()),
                    ..operation
                });
            }
            OperationKind::Pin(pin) => pin,
            OperationKind::PinUpdate { pin: mut wish, from } => {
                let Pin { options, depth, .. } =
                    self.live_claim(owner, PinKey::from_cid(&from)).await?.ok_or(ApiError::NotPinned)?.pin;
                let name =
                    if wish.options.name.is_empty() { options.name.clone() } else { wish.options.name };
                let expire_at = wish.options.expire_at.or(options.expire_at);
                (wish.options, wish.depth) =
                    (PinOptions { name, expire_at, pin_update: Some(from), ..options }, depth);
                wish
            }
        };
        if let Err(refusal) = self.limit_options(&tenant, &mut pin.options) {
            // A pin keeps its factors when the tenant's are lowered, and can still be edited.
            let kept = self.live_claim(owner, pin.key()).await?.map(|claim| claim.pin.options.replication);
            if kept != Some(pin.options.replication) || !pin.options.user_allocations.is_empty() {
                return Err(refusal);
            }
        }
        let mut quota = tenant.quota;
        if let Some(old) = replaces.filter(Claim::is_live) {
            quota.max_pins = quota.max_pins.map(|most| most.saturating_add(1));
            // The old claim frees no bytes if the tenant has another on its CID.
            let own = self.pinset.claims_on(old.pin.key(), Some(owner.clone())).await?;
            let freed = old.size.filter(|_| own.iter().filter(|claim| claim.is_live()).count() == 1);
            quota.max_bytes = quota.max_bytes.map(|most| most.saturating_add(freed.unwrap_or(0)));
        }
        let claim = Some(Act::Make { owner: owner.clone(), request, size, quota, label: None }.into());
        Ok(Operation { kind: OperationKind::Pin(pin), claim, ..operation })
    }

    /// Submits a change that is about no owner's request.
    pub(crate) async fn act_on(&self, key: PinKey, act: Act) -> Result<Pin, ApiError> {
        let operation = Operation { claim: Some(act.into()), ..Operation::new(OperationKind::Unpin(key)) };
        Ok(self.submit(operation).await?.0)
    }

    /// Which peers the derived pin needs is known only where the change is applied, so the candidates always go with it.
    pub(super) async fn submit_claim(&self, mut operation: Operation) -> Result<Applied, ApiError> {
        self.tables.prepare_for_claims().await?;
        let needs_peers = match &operation.kind {
            OperationKind::Pin(pin) => !pin.is_everywhere(),
            _ => true,
        };
        if needs_peers {
            operation.ranked_candidates = self.candidates(&[], &[]);
        }
        let is_new = matches!(operation.claim.as_deref(), Some(Act::Make { size: None, .. }));
        let applied = self.consensus.submit(operation).await?;
        if is_new {
            self.metrics.allocate(&applied.pin.allocations, self.typical_size());
        }
        Ok(applied)
    }
}
