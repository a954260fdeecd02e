//! Turns a tenant's pins and unpins into changes of its claims, within its limits (reference/tenants.md#quotas).

use super::{ClaimService, operation};
use cluster_core::{
    PeerId, Pin, PinOptions, ReplicationFactors, access,
    claims::{Action, Admission, Claim, Owner, usage},
    ports::{
        cluster_api::ApiError,
        consensus::{Etag, Operation, RequestId},
    },
    tables::Tenants,
    tenant::Tenant,
};
use data_encoding::HEXLOWER;

/// What only some requests say about their claim.
#[derive(Default)]
pub(crate) struct Details {
    /// `None` for the claim that the tenant sees as its pin.
    pub(crate) request: Option<u64>,
    pub(crate) size: Option<u64>,
    /// See [`Claim::uploaded`].
    pub(crate) uploaded: u64,
    /// The peers that have got the blocks of an upload.
    pub(crate) receivers: Vec<PeerId>,
    /// Whether this is a step of [`ClaimService::replace`].
    pub(crate) is_replacement: bool,
}

impl ClaimService {
    /// Returns the limits of `owner`, also while it is suspended. The operator and orphans have none.
    pub(crate) fn settings(&self, owner: &Owner) -> Tenant {
        self.roster.rows().get::<Tenants>(owner).unwrap_or_default()
    }

    fn default_factors(&self, owner: &Owner) -> ReplicationFactors {
        // A tenant's limit is what it gets by default, and that comes with the default policy.
        let policy = self.roster.policies().default.clone().filter(|_| !owner.is_operator());
        self.roster.default_factors(owner, &policy.unwrap_or_default())
    }

    /// Fills in the factors that are not `asked` for, and lowers those that `owner` may not have.
    pub(crate) fn factors(&self, owner: &Owner, asked: ReplicationFactors) -> ReplicationFactors {
        let most = self.default_factors(owner);
        let ReplicationFactors { min, max } = asked.or(most);
        // -1 stands for every peer, which is more than any number.
        let lower = |one: i32, two: i32| one.cast_unsigned().min(two.cast_unsigned()).cast_signed();
        match owner {
            Owner::Operator => ReplicationFactors { min, max },
            Owner::Tenant(_) => {
                let max = lower(max, most.max);
                ReplicationFactors { min: lower(min, if asked.min == 0 { max } else { most.max }), max }
            }
        }
    }

    /// Refuses the options that only the operator has.
    pub(crate) fn check_options(&self, owner: &Owner, options: &PinOptions) -> Result<(), ApiError> {
        let allowed = self.factors(owner, options.replication);
        let refusal = if !options.user_allocations.is_empty() {
            "a tenant cannot choose peers: leave out the allocations".to_owned()
        } else if options.replication.or(allowed) != allowed {
            format!(
                "the replication factors of this tenant may be at most {}",
                self.default_factors(owner).max
            )
        } else {
            return Ok(());
        };
        Err(ApiError::NotForTenant(refusal))
    }

    /// Makes a claim with the factors that `owner` gets for `pin`.
    pub(crate) fn draft(&self, owner: &Owner, mut pin: Pin) -> Claim {
        pin.options.replication = self.factors(owner, pin.options.replication);
        let has_own_factors = pin.options.replication.max != self.default_factors(owner).max;
        Claim { has_own_factors, ..Claim::new(owner.clone(), pin) }
    }

    pub(super) async fn submit_for_tenant(
        &self,
        owner: &Owner,
        asked: Operation,
        details: &Details,
    ) -> Result<(Pin, Etag), ApiError> {
        let Details { request, size, uploaded, is_replacement, .. } = *details;
        let mut quota = self.roster.tenant(owner)?.quota;
        let key = asked.kind.key();
        let action = if let Some(pin) = asked.kind.pin() {
            let mut claim = Claim { size, uploaded, ..self.draft(owner, pin.clone()) };
            if let Err(refusal) = self.check_options(owner, &pin.options) {
                // A pin from before its limit was lowered can still be edited.
                let kept = self
                    .pinset
                    .requested_by(owner.clone(), key.clone())
                    .await?
                    .map(|(own, _)| own.options.replication);
                let is_same =
                    |kept: &_| *kept == pin.options.replication && pin.options.user_allocations.is_empty();
                claim.pin.options.replication = kept.filter(is_same).ok_or(refusal)?;
            }
            if is_replacement {
                let owner = owner.clone();
                quota = self.pinset.view(move |view| usage::quota(view, &owner, true)).await?;
            }
            claim.pin.allocations.clone_from(&details.receivers);
            claim.pin.created = pin.created.or_else(|| self.pin_service.arrivals.next());
            Action::Put { claim: claim.into(), request, admission: Admission::Check(quota) }
        } else {
            if !is_replacement {
                self.keep_if_updated(owner, &key, request).await?;
            }
            Action::End { owner: owner.clone(), request }
        };
        // Tenants choose their keys apart from each other, and from the operator.
        let request_id = asked.request_id.and_then(|id| {
            RequestId::new(
                &HEXLOWER.encode(&access::hash([owner.as_str(), id.as_str()].join("/").as_bytes())),
            )
        });
        let is_pin = matches!(action, Action::Put { .. });
        let submitted = Operation {
            request_id,
            expires_in: asked.expires_in,
            is_upload: asked.is_upload,
            ..operation(key, action, asked.precondition)
        };
        let applied = self.submit(submitted).await?;
        // The request may have begun before `tenant rm` looked for pins.
        if is_pin {
            self.roster.tenant(owner)?;
        }
        Ok(applied)
    }
}
