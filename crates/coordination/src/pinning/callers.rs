//! Changes of the pinset that a client asks for: checks what it may do, and notes it in the audit log
//! (reference/access.md).

use super::{Making, Pinning};
use cluster_core::{
    Pin, PinKey,
    access::{Caller, Scopes, weakening},
    claims::Act,
    pinset::removed,
    ports::{
        cluster_api::ApiError,
        consensus::{Etag, Operation, OperationKind, Precondition, Rejection, SubmitError},
    },
};
use cluster_runtime::now;

/// How often a pin is checked again because it has changed between the check and the write.
const RECHECKS: usize = 8;

impl Pinning {
    /// Submits `operation` if `by` may make it.
    pub(crate) async fn submit_for(
        &self,
        by: &Caller,
        action: &'static str,
        operation: Operation,
    ) -> Result<(Pin, Etag), ApiError> {
        let operation = match &by.tenant {
            Some(owner) if operation.claim.is_none() => {
                Box::pin(self.for_tenant(owner, operation, Making::default())).await?
            }
            _ => operation,
        };
        let made = match operation.kind {
            OperationKind::Unpin(_) => {
                by.check(Scopes::UNPIN, "unpin")?;
                self.submit(operation).await?
            }
            _ => {
                by.check(Scopes::PIN, "pin")?;
                match by.scopes.allow(Scopes::UNPIN) {
                    true => self.submit(operation).await?,
                    false => Box::pin(self.submit_unless_weaker(by, operation)).await?,
                }
            }
        };
        self.audit.record_pin(by, action, &made.0);
        Ok(made)
    }

    async fn submit_unless_weaker(&self, by: &Caller, operation: Operation) -> Result<(Pin, Etag), ApiError> {
        let mut rechecks = 0;
        loop {
            // With Raft, this peer may not have applied the pin that the operation would replace.
            if self.roster.is_raft {
                self.pinset.read_barrier().await?;
            }
            let checked = self.check_not_weaker(by, &operation).await?;
            // A repeated request must have the condition that it had the first time.
            if operation.precondition != Precondition::None || operation.request_id.is_some() {
                return self.submit(operation).await;
            }
            match self.submit(Operation { precondition: checked, ..operation.clone() }).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed)))
                    if rechecks < RECHECKS =>
                {
                    rechecks += 1;
                }
                submitted => return submitted,
            }
        }
    }

    /// Returns the condition that the pin is still as it was checked.
    async fn check_not_weaker(&self, by: &Caller, operation: &Operation) -> Result<Precondition, ApiError> {
        let kind = &operation.kind;
        let (OperationKind::Pin(wish) | OperationKind::PinUpdate { pin: wish, .. }) = kind else {
            return Ok(Precondition::None);
        };
        // A request with an ID of its own replaces nothing.
        let is_new = matches!(operation.claim.as_deref(), Some(Act::Make { request: Some(_), .. }));
        let Some((current, etag)) = self.pin_seen_by(by, wish.key()).await?.filter(|_| !is_new) else {
            return Ok(Precondition::IfAbsent);
        };
        let refused = match kind {
            OperationKind::PinUpdate { .. } => Some("overwrite a pin by an update"),
            _ => weakening(&current, wish, self.replication),
        };
        refused.map_or(Ok(()), |what| by.check(Scopes::UNPIN, what))?;
        Ok(Precondition::IfMatch(etag))
    }

    pub(crate) async fn restore(&self, key: PinKey, by: Caller) -> Result<Pin, ApiError> {
        let (found, request) = match &by.tenant {
            Some(owner) => {
                // A version of a name comes back as a plain pin.
                let claim = self.unpinned_claim(owner, key.clone()).await?;
                claim.map(|claim| (claim.pin, if claim.label.is_some() { 0 } else { claim.request })).unzip()
            }
            None => {
                let wanted = key.clone();
                let found =
                    self.pinset.read(move |store| Ok(removed::get(&*store.snapshot()?, &wanted, now())?));
                (found.await?.map(|removed| removed.pin), None)
            }
        };
        let Some(mut pin) = found else {
            return Err(match self.pin_seen_by(&by, key.clone()).await? {
                Some(_) => {
                    ApiError::Impossible { what: "restore the pin", cause: "it is in the pinset".to_owned() }
                }
                None => ApiError::NotFound(format!(
                    "this peer knows of no pin of {key} that was removed in the last 7 days"
                )),
            });
        };
        let (may_hold, leaving) = (self.roster.may_hold(), self.roster.departing());
        pin.allocations.retain(|peer| may_hold(peer) && !leaving.contains(peer));
        pin.options.expire_at.take_if(|at| at.millis() <= now());
        // Otherwise the pin that this one once replaced would be kept for it again.
        pin.options.pin_update = None;
        let operation = Operation::new(OperationKind::Pin(Box::new(pin)));
        let mut operation = Operation { precondition: Precondition::IfAbsent, ..operation };
        if let Some(owner) = &by.tenant {
            operation = self.for_tenant(owner, operation, Making { request, ..Making::default() }).await?;
        }
        Ok(self.submit_for(&by, "restore", operation).await?.0)
    }
}
