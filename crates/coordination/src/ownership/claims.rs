//! The one service that changes claims (ADR 0030).
//!
//! A client's pin or unpin (`requests`) passes `admission`. Names and MFS call [`ClaimService::put`], and end the claim before
//! once the new one has its `copies`. The jobs are in `reconciler`.

mod admission;
mod copies;
mod go_shards;
mod policies;
mod reconciler;
mod replacement;
mod requests;
mod restore;
mod uploads;

pub(crate) use admission::Details;
pub(crate) use copies::Copies;
pub use reconciler::ClaimReconciler;
pub(crate) use requests::RECHECKS;
pub(crate) use uploads::{Kept, UploadedRoot};

use crate::{PinService, Tables, pinset_reader::PinsetReader, roster::Roster, status::ClusterStatus};
use cluster_core::{
    Pin, PinKey,
    claims::{Action, Admission, Claim, ClaimChange, ClaimId, Owner, Rules},
    ports::{
        IpfsConnector,
        cluster_api::ApiError,
        consensus::{Etag, Operation, OperationKind, Precondition, SubmitError},
    },
};
use std::sync::Arc;

pub(crate) struct ClaimService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) status: Arc<ClusterStatus>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
}

fn operation(key: PinKey, action: Action, precondition: Precondition) -> Operation {
    let change = ClaimChange { key, action, rules: Rules::V3 };
    Operation { precondition, ..Operation::new(OperationKind::Claim(change.into())) }
}

impl ClaimService {
    /// Reads a live or failed claim.
    pub(crate) async fn get(
        &self,
        owner: &Owner,
        (cid, request): ClaimId,
    ) -> Result<Option<Claim>, ApiError> {
        let own = self.pinset.claims_on(PinKey::from_cid(&cid), Some(owner.clone())).await?;
        Ok(own.into_iter().find(|claim| claim.request == request && claim.is_listed()))
    }

    /// Makes or overwrites the claim with the number of `claim`.
    pub(crate) async fn put(
        &self,
        mut claim: Claim,
        admission: Admission,
        precondition: Precondition,
    ) -> Result<Pin, ApiError> {
        claim.pin.created = claim.pin.created.or_else(|| self.pin_service.arrivals.next());
        let key = claim.pin.key();
        let request = Some(claim.request);
        self.apply(key, Action::Put { claim: claim.into(), request, admission }, precondition).await
    }

    /// Ends a claim, if it is still there.
    pub(crate) async fn end(&self, owner: &Owner, id: ClaimId) -> Result<(), ApiError> {
        unless_outdated(self.submit_end(owner, id).await)
    }

    async fn submit_end(&self, owner: &Owner, (cid, request): ClaimId) -> Result<Pin, ApiError> {
        let end = Action::End { owner: owner.clone(), request: Some(request) };
        self.apply(PinKey::from_cid(&cid), end, Precondition::None).await
    }

    pub(crate) async fn apply(
        &self,
        key: PinKey,
        action: Action,
        precondition: Precondition,
    ) -> Result<Pin, ApiError> {
        Ok(Box::pin(self.submit(operation(key, action, precondition))).await?.0)
    }

    /// Which peers the derived pin needs is known only where the change is applied, so the candidates always go with it.
    async fn submit(&self, mut operation: Operation) -> Result<(Pin, Etag), ApiError> {
        self.tables.prepare_for_claims().await?;
        if let Some(ClaimChange { action: Action::Put { claim, .. }, .. }) = operation.kind.claim() {
            self.check_beside_other_claims(claim).await?;
        }
        if operation.kind.pin().is_none_or(|pin| !pin.is_everywhere()) {
            self.add_candidates(&mut operation).await?;
        }
        let mut is_fetched = false;
        if let OperationKind::Claim(change) = &mut operation.kind {
            change.rules = self.rules();
            if let Action::Put { claim, .. } = &mut change.action {
                claim.pin.is_named_complete = change.rules >= Rules::V3 && !claim.pin.is_everywhere();
            }
            if self.roster.is_raft && matches!(change.action, Action::Put { .. }) {
                Box::pin(self.record_creation(change.key.clone())).await?;
            }
            is_fetched = matches!(&change.action, Action::Put { claim, .. } if claim.charged() == 0);
        }
        let applied = self.pin_service.submit(operation).await?;
        if is_fetched {
            self.pin_service.metrics.allocate(&applied.0.allocations, self.pin_service.typical_size());
        }
        Ok(applied)
    }

    /// A pin from Go or from an import has only its timestamp, which a claim replaces. With Raft, the writer cannot keep that
    /// time by itself, because the members must derive the same bytes from entries that are in the log already. So a repair records it first.
    async fn record_creation(&self, key: PinKey) -> Result<(), ApiError> {
        let Some((pin, etag)) = self.pinset.pin_of(key).await? else { return Ok(()) };
        let created = pin.inherited_creation();
        if created == pin.created {
            return Ok(());
        }
        // If the repair is refused, the pin has changed or expired meanwhile, and the claim decides by itself.
        match self.pin_service.repair(Pin { created, ..pin }, etag).await {
            Err(ApiError::Submit(SubmitError::Rejected(_))) => Ok(()),
            outcome => outcome,
        }
    }

    /// Returns the newest rules that all members of Raft know.
    fn rules(&self) -> Rules {
        if self.roster.may_log_current_entries() { Rules::V3 } else { Rules::V2 }
    }
}

/// Takes it for a success if somebody else has changed or ended the claim first.
pub(crate) fn unless_outdated<T>(outcome: Result<T, ApiError>) -> Result<(), ApiError> {
    use cluster_core::ports::consensus::Rejection::{NotPinned, PreconditionFailed};
    match outcome {
        Err(ApiError::Submit(SubmitError::Rejected(NotPinned | PreconditionFailed))) => Ok(()),
        other => other.map(drop),
    }
}
