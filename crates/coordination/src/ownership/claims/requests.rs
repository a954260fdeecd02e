//! Pins and unpins that a client asks for: checks what it may do, changes its own claim, and writes the audit log
//! (reference/access.md).

use super::{ClaimService, Details, operation};
use cluster_core::{
    Pin, PinDepth, PinKey, PinKind, PinOptions,
    access::{Caller, Scopes, weakening},
    claims::{Action, Admission, Owner},
    ports::{
        ConsistencyApi,
        cluster_api::{ApiError, PinRequest},
        consensus::{Etag, Operation, OperationKind, Precondition, Rejection, RequestId, SubmitError},
    },
    release::Release,
};

/// How often a pin is checked again because it has changed between the check and the write.
pub(crate) const RECHECKS: usize = 8;

type Outcome = Result<(Pin, Etag), ApiError>;

impl ClaimService {
    pub(crate) async fn pin(&self, request: PinRequest, details: Details) -> Outcome {
        let PinRequest { mut pin, expires_in, precondition, request_id, replaces, by } = request;
        let kind = match pin.options.pin_update {
            Some(from) if from != pin.cid => {
                Box::pin(self.update(by.owner(), pin, PinKey::from_cid(&from))).await?
            }
            same => {
                pin.options.pin_update = replaces.or(same);
                OperationKind::Pin(pin.into())
            }
        };
        self.request(
            &by,
            "pin",
            Operation { precondition, request_id, expires_in, ..Operation::new(kind) },
            details,
        )
        .await
    }

    /// An update copies the options of the owner's own pin. The writer can do that only for a pin without claims and policies.
    async fn update(&self, owner: Owner, mut pin: Pin, from: PinKey) -> Result<OperationKind, ApiError> {
        let stored = self.pinset.pin_of(from.clone()).await?.map(|(old, _)| old);
        let target = self.options_with_policy(&owner, pin.key()).await?;
        let is_plain = |old: &Pin| {
            !old.is_claimed
                && (old.kind != PinKind::Data || (target.is_none() && old.options.policy().is_empty()))
        };
        if owner.is_operator() && stored.as_ref().is_none_or(is_plain) {
            return Ok(OperationKind::PinUpdate { pin: pin.into(), from: from.cid() });
        }
        let own = self.pinset.requested_by(owner.clone(), from.clone()).await?.map(|(own, _)| own);
        let Pin { mut options, depth, .. } =
            own.or(owner.is_operator().then(|| Pin::new(pin.cid))).ok_or(ApiError::NotPinned)?;
        // An update names no policy, so content that has one keeps it.
        if let Some(target) = target {
            options.set_policy(target.policy());
            options.replication = target.replication;
        } else if let Some(old) = stored.filter(|old| !old.is_claimed) {
            let are_allowed =
                old.allocations.iter().all(|peer| self.roster.is_allowed(peer, options.policy()));
            pin.allocations = if are_allowed { old.allocations } else { Vec::new() };
        }
        let name = if pin.options.name.is_empty() { options.name.clone() } else { pin.options.name };
        let expire_at = pin.options.expire_at.or(options.expire_at);
        let replication = self.factors(&owner, options.replication);
        pin.options = PinOptions { name, expire_at, replication, pin_update: Some(from.cid()), ..options };
        pin.depth = depth;
        Ok(OperationKind::Pin(pin.into()))
    }

    pub(crate) async fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        request_id: Option<RequestId>,
        by: Caller,
    ) -> Result<Pin, ApiError> {
        let operation = Operation { precondition, request_id, ..Operation::new(OperationKind::Unpin(key)) };
        let pin = self.request(&by, "unpin", operation, Details::default()).await?.0;
        if by.tenant.is_none() {
            self.end_go_parts(&pin, Some(&by)).await;
        }
        Ok(pin)
    }

    /// Ends the operator's pin beside those of tenants.
    pub(crate) async fn end_operators_pin(&self, key: PinKey, by: &Caller) -> Result<Pin, ApiError> {
        let pin = self
            .apply(key, Action::End { owner: Owner::Operator, request: None }, Precondition::None)
            .await?;
        self.pin_service.audit.record_pin(by, "unpin", &pin);
        Ok(pin)
    }

    /// Submits a pin or an unpin if `by` may make it. `action` is for the audit log.
    pub(crate) async fn request(
        &self,
        by: &Caller,
        action: &'static str,
        mut operation: Operation,
        details: Details,
    ) -> Outcome {
        let is_pin = operation.kind.pin().is_some();
        let is_upload = operation.is_upload;
        let is_plain_pin = is_upload || (is_pin && operation.precondition == Precondition::None);
        if is_pin {
            by.check(Scopes::PIN, "pin")?
        } else {
            by.check(Scopes::UNPIN, "unpin")?
        }
        if let OperationKind::Pin(pin) | OperationKind::PinUpdate { pin, .. } = &mut operation.kind {
            self.roster.correct_expiry(pin, operation.expires_in)?;
        }
        if let OperationKind::Pin(pin) = &mut operation.kind {
            Box::pin(self.apply_policy(&by.owner(), pin)).await?;
        }
        // An edit brings nothing back, and a drain may need it.
        let is_edit = !is_upload && matches!(operation.precondition, Precondition::IfMatch(_));
        operation
            .kind
            .pin()
            .filter(|_| !is_edit)
            .map_or(Ok(()), |pin| self.roster.takedowns.check(&pin.cid))?;
        // A request with a number of its own overwrites nothing.
        let (pin, etag) = match by.scopes.allow(Scopes::UNPIN) || details.request.is_some() {
            true => self.submit_as(by, operation, &details).await?,
            false => Box::pin(self.submit_unless_weaker(by, operation, &details)).await?,
        };
        self.pin_service.audit.record_pin(by, action, &pin);
        if is_plain_pin && !pin.allocations.is_empty() && (is_upload || pin.is_claimed || by.tenant.is_some())
        {
            let receivers = &details.receivers;
            let needed = pin.options.replication.needed();
            let living = if receivers.is_empty() { &self.roster.running() } else { receivers };
            if pin.allocations.iter().filter(|peer| living.contains(peer)).count() < needed {
                Box::pin(self.ensure_holders(pin.cid, needed, receivers)).await?;
            }
        }
        Ok((pin, etag))
    }

    async fn submit_as(&self, by: &Caller, operation: Operation, details: &Details) -> Outcome {
        let is_direct = operation.kind.pin().is_some_and(|pin| pin.depth == PinDepth::DIRECT);
        match &by.tenant {
            Some(owner) => Box::pin(self.submit_for_tenant(owner, operation, details)).await,
            None if is_direct || operation.precondition == Precondition::IfAbsent => {
                Box::pin(self.submit_beside_claims(operation)).await
            }
            None => self.pin_service.submit(operation).await,
        }
    }

    /// The writer checks a plain pin against the derived one. If that refuses it, it is checked against the operator's claim.
    async fn submit_beside_claims(&self, asked: Operation) -> Outcome {
        let outcome = self.pin_service.submit(asked.clone()).await;
        let is_derived = async || {
            Ok::<_, ApiError>(
                self.pinset.pin_of(asked.kind.key()).await?.is_some_and(|(pin, _)| pin.is_claimed),
            )
        };
        let (Err(ApiError::Submit(SubmitError::Rejected(rejection))), OperationKind::Pin(pin)) =
            (&outcome, &asked.kind)
        else {
            return outcome;
        };
        let precondition = match (rejection, &asked.precondition) {
            (Rejection::PreconditionFailed, Precondition::IfAbsent) if is_derived().await? => {
                Precondition::IfAbsent
            }
            (Rejection::AlreadyRecursive { .. }, _) if is_derived().await? => Precondition::None,
            _ => return outcome,
        };
        let created = pin.created.or_else(|| self.pin_service.arrivals.next());
        let claim = self.draft(&Owner::Operator, Pin { created, ..(**pin).clone() }).into();
        let admission = Admission::Check(Default::default());
        // A row with a number of its own overwrites no pin that another peer has made meanwhile.
        let may_miss_a_pin = asked.is_upload && !self.roster.is_raft;
        let has_own_number = may_miss_a_pin && self.roster.require(Release::V0_7).await.is_ok();
        let request = Some(if has_own_number { cluster_runtime::random() } else { 0 });
        let put = operation(pin.key(), Action::Put { claim, request, admission }, precondition);
        self.submit(Operation { request_id: asked.request_id.clone(), expires_in: asked.expires_in, ..put })
            .await?;
        self.pinset.pin_of(pin.key()).await?.ok_or(ApiError::NotPinned)
    }

    async fn submit_unless_weaker(&self, by: &Caller, operation: Operation, details: &Details) -> Outcome {
        let mut rechecks = 0;
        let defaults = self.factors(&by.owner(), Default::default());
        loop {
            // With Raft, this peer may not have applied the pin that the operation would replace.
            if self.roster.is_raft {
                self.pinset.read_barrier().await?;
            }
            let current = self.pinset.requested_by(by.owner(), operation.kind.key()).await?;
            let refused = current.as_ref().and_then(|(current, _)| match &operation.kind {
                OperationKind::Pin(new) => weakening(current, new, defaults),
                _ => Some("overwrite a pin by an update"),
            });
            refused.map_or(Ok(()), |what| by.check(Scopes::UNPIN, what))?;
            // A repeated request must have the condition that it had the first time.
            if operation.precondition != Precondition::None || operation.request_id.is_some() {
                return self.submit_as(by, operation, details).await;
            }
            let precondition =
                current.map_or(Precondition::IfAbsent, |(_, etag)| Precondition::IfMatch(etag));
            match self.submit_as(by, Operation { precondition, ..operation.clone() }, details).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed)))
                    if rechecks < RECHECKS =>
                {
                    rechecks += 1
                }
                submitted => return submitted,
            }
        }
    }
}
