//! Changes the pinset: pins, unpins, and chooses the peers that hold a pin.

mod arrival_clock;
mod complete_copies;
mod deallocation;
mod handoff;
mod placement;
mod reservations;

pub(crate) use complete_copies::{CompleteCopies, SoleCopy};
pub(crate) use reservations::Reservations;

use crate::{MetricsBoard, pins::audit_log::AuditLog, pinset_reader::PinsetReader, roster::Roster};
use arrival_clock::Arrivals;
use cluster_core::{
    Cid, Pin, PinKey, PinOptions, ReplicationFactors, ReplicationPolicy,
    claims::Action,
    pin::Lineage,
    ports::{
        Consensus,
        cluster_api::ApiError,
        consensus::{Etag, Operation, OperationKind, Precondition, SubmitError},
    },
};
use handoff::HandOvers;
use std::sync::{Arc, atomic::AtomicU64};

/// Number of pins whose allocations are changed at the same time, so that they share a write to the disk.
pub(crate) const CHANGED_AT_ONCE: usize = 64;

/// Submits changes of the pinset to the consensus.
pub struct PinService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) consensus: Arc<dyn Consensus>,
    pub(crate) metrics: MetricsBoard,
    pub(crate) copies: Arc<CompleteCopies>,
    pub(crate) hand_overs: HandOvers,
    /// Whether `batching` holds changes back.
    pub(crate) batches: bool,
    /// The mean size of the pins that this peer holds. It stands in for sizes that are not known.
    pub(crate) typical_size: AtomicU64,
    pub(crate) arrivals: Arrivals,
    pub(crate) audit: AuditLog,

    pub(crate) reservations: Arc<Reservations>,
}

impl PinService {
    /// Stores the allocations that this peer has chosen for `pin`, unless the pin has changed since it was read with `etag`.
    pub(crate) async fn repair(&self, pin: Pin, etag: Etag) -> Result<(), ApiError> {
        let operation = Operation::new(OperationKind::Pin(Box::new(pin)));
        let precondition = Precondition::IfMatch(etag);
        self.submit(Operation { precondition, is_repair: true, ..operation }).await.map(drop)
    }

    /// Submits `operation` to the consensus, along with the candidate peers for allocating the pin.
    pub(crate) async fn submit(&self, mut operation: Operation) -> Result<(Pin, Etag), ApiError> {
        self.roster.may_write().await?;
        let is_repair = operation.is_repair;
        operation.writers_time = self.roster.writers_time().await;
        if operation.kind.pin().is_none() && self.roster.may_log_current_entries() {
            operation.removal_time = self.roster.removal_time();
        }
        self.set_lineage(&mut operation).await?;
        if let OperationKind::Pin(pin) | OperationKind::PinUpdate { pin, .. } = &mut operation.kind
            && !operation.is_repair
        {
            // A pin that is restored, or changes its form, brings its time of creation along.
            pin.created = pin.created.or_else(|| self.arrivals.next());
            // The writer of the pinset knows only the defaults of this peer's configuration.
            if let Some(defaults) = self.roster.settings.borrow().replication {
                pin.options.replication = pin.options.replication.or(defaults);
            }
            if !pin.options.user_allocations.is_empty() {
                pin.named.clone_from(&pin.options.user_allocations);
            }
            // Other holders that come with the pin are those of a restored pin, or a Go peer's choice.
            let is_placed_here =
                pin.allocations.is_empty() || operation.is_upload || !pin.options.user_allocations.is_empty();
            pin.is_named_complete |=
                is_placed_here && !self.is_everywhere(pin) && self.roster.may_log_current_entries();
        }
        let applied = match &operation.kind {
            OperationKind::Pin(pin) if !self.is_everywhere(pin) && pin.allocations.is_empty() => {
                Box::pin(self.submit_placed(&pin.clone(), operation)).await?
            }
            // These operations need no candidate peers: the pin is on every peer or names its allocations, an update copies
            // the existing allocations, an unpin drops them, and a change of claims brings its own.
            OperationKind::Pin(_)
            | OperationKind::PinUpdate { .. }
            | OperationKind::Unpin(_)
            | OperationKind::Claim(_) => self.consensus.submit(operation).await?,
        };
        // Asked only now: a peer that begins to depart later is asked for this change.
        if !is_repair && self.roster.is_departing() && !Box::pin(self.hand_over()).await {
            let cause =
                "this peer is leaving the cluster, and no peer that stays has stored the change".to_owned();
            return Err(SubmitError::Unknown { cause }.into());
        }
        if self.batches && self.hand_overs.take_upload(&applied.pin.cid) {
            self.send_batch().await;
        }
        Ok((applied.pin, applied.etag))
    }

    /// Makes a pin that replaces another continue its lineage. Whatever else the request has copied is dropped.
    async fn set_lineage(&self, operation: &mut Operation) -> Result<(), ApiError> {
        let (replaced, pin) = match &mut operation.kind {
            OperationKind::Pin(pin) if !operation.is_repair => (pin.options.pin_update, &mut **pin),
            OperationKind::PinUpdate { pin, from } => (Some(*from), &mut **pin),
            OperationKind::Claim(change) => match &mut change.action {
                // A version of a name has no `pin_update`, and brings its lineage.
                Action::Put { claim, .. } if claim.pin.lineage.is_empty() => {
                    (claim.pin.options.pin_update, &mut claim.pin)
                }
                _ => return Ok(()),
            },
            OperationKind::Pin(_) | OperationKind::Unpin(_) => return Ok(()),
        };
        pin.lineage = match replaced.filter(|from| *from != pin.cid) {
            Some(from) => Box::pin(self.lineage_after(&from)).await?,
            None => Lineage::default(),
        };
        Ok(())
    }

    /// Returns the lineage of a pin that replaces `from` (reference/copies.md#replaced-pins).
    pub(crate) async fn lineage_after(&self, from: &Cid) -> Result<Lineage, ApiError> {
        if !self.roster.were_members_current.load(std::sync::atomic::Ordering::Relaxed) {
            return Ok(Lineage::default());
        }
        let replaced = self.pinset.pin_of(PinKey::from_cid(from)).await?;
        Ok(replaced.map(|(pin, _)| pin.lineage_of_successor()).unwrap_or_default())
    }

    /// Returns the replication factors of a pin with these options: its own, or else the defaults.
    pub(crate) fn factors(&self, options: &PinOptions) -> ReplicationFactors {
        options.replication.or(self.roster.default_replication())
    }

    fn is_everywhere(&self, pin: &Pin) -> bool {
        matches!(self.factors(&pin.options).policy(), Ok(ReplicationPolicy::Everywhere))
    }
}
