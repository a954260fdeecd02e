//! Works out what an operation does to the claims on its CID, and to the pin that is derived from them. The pinset's writer runs
//! this, so that with Raft all members decide alike, and no two requests to one peer can pass a quota together.
//!
//! With Raft, stored entries are applied again after an upgrade. So each change is decided by the [`Rules`] that it names.

mod derived_pin;
mod draft;
mod ending;
mod operators_row;
mod putting;
mod rows;

use super::{Action, Claim, Rules, index::staged_claims, plain_pin::PlainPin};
use crate::{
    PeerId, Pin, PinKey, ReplicationFactors, UnixMillis,
    pinset::{
        Staged, holders,
        mutation::Before,
        plan::{Planned, check_precondition, plan},
        stored_pin,
    },
    ports::{
        consensus::{Operation, OperationKind, Rejection},
        datastore::StoreError,
    },
    tables::{Claims, Rows, stored},
};
use draft::Draft;

/// What the writer knows besides the operation.
pub(crate) struct WriterState<'a> {
    pub(crate) staged: &'a Staged,
    pub(crate) key: &'a PinKey,
    /// The pin as it is stored now.
    pub(crate) before: Option<&'a Before>,
    /// The encoded versions of the pin that a concurrent change has hidden, but that nobody has unpinned. If the pin was
    /// removed, these are the versions whose removal this peer has not sent yet.
    pub(crate) hidden_versions: Vec<Vec<u8>>,
    pub(crate) defaults: ReplicationFactors,
    /// This peer. It is `None` with Raft, where all members must write the same rows.
    pub(crate) author: Option<PeerId>,
    pub(crate) now: UnixMillis,
    /// The time by which claims expire. It lags while the other writers do not confirm `now`.
    pub(crate) expiry_time: UnixMillis,
    /// The earliest time that a new row may have.
    pub(crate) not_before: u64,
}

impl WriterState<'_> {
    fn is_raft(&self) -> bool {
        self.author.is_none()
    }

    fn current_pin(&self) -> Option<&Pin> {
        self.before.map(|before| &before.pin)
    }

    fn current_row(&self) -> Option<&[u8]> {
        self.before.map(|before| &before.row[..])
    }
}

/// What an accepted operation changes.
pub(crate) struct Decided {
    /// The change of the pin. It is `None` if there is no pin, before or after.
    pub(crate) planned: Option<Planned>,
    pub(crate) rows: Rows,
    /// The pin as the owner who has asked sees it.
    pub(crate) owners_view: Option<Pin>,
}

/// Why an operation changes nothing.
enum Refusal {
    Rejected(Rejection),
    StoreFailed(StoreError),
}

impl From<Rejection> for Refusal {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl From<StoreError> for Refusal {
    fn from(error: StoreError) -> Self {
        Self::StoreFailed(error)
    }
}

/// Returns whether an operation meets claims. For a new pin, this reads nothing.
pub(crate) fn meets_claims(
    staged: &Staged,
    operation: &Operation,
    before: Option<&Before>,
) -> Result<bool, StoreError> {
    Ok(match (before, &operation.kind) {
        (_, OperationKind::Claim(_)) => true,
        (Some(before), _) if before.pin.is_claimed => !operation.is_repair,
        (Some(_), OperationKind::Unpin(key)) if stored::was_written::<Claims>(staged)? => {
            !staged_claims(staged, key, None)?.is_empty()
        }
        _ => false,
    })
}

/// Decides on `operation`. The outer error is a failure of the store.
pub(crate) fn decide(
    writer: &WriterState<'_>,
    operation: &Operation,
) -> Result<Result<Decided, Rejection>, StoreError> {
    match take_steps(writer, operation) {
        Ok(decided) => Ok(Ok(decided)),
        Err(Refusal::Rejected(rejection)) => Ok(Err(rejection)),
        Err(Refusal::StoreFailed(error)) => Err(error),
    }
}

fn take_steps(writer: &WriterState<'_>, operation: &Operation) -> Result<Decided, Refusal> {
    let stored_claims = staged_claims(writer.staged, writer.key, None)?;
    let rules = operation.kind.claim().map_or(Rules::V1, |change| change.rules);
    let removed_at = writer.now.max(operation.removal_time);
    let mut draft = Draft::new(writer, rules, removed_at, stored_claims.clone());

    // From here on, the operator's pin is one claim among the others.
    draft.join_operators_rows();
    draft.adopt_operators_pin();

    apply_action(&mut draft, operation)?;
    if operation.is_upload {
        draft.note_upload()?;
    }

    // A peer that may lack a later edit of a claim must not let that claim expire.
    let has_all_claims = has_all_claims(writer, operation);
    if has_all_claims {
        draft.end_automatically(|claim| claim.pin.is_expired_at(writer.expiry_time), None);
    }

    let place = |pin| holders::of_derived(pin, writer.current_pin(), draft.requested.as_ref(), operation);
    let pin = draft.derive_pin(has_all_claims).map(place).transpose()?;
    let former_row = draft.delete_operators_row_unless_shared(pin.as_ref());
    let rows = draft.rows(&stored_claims)?;

    // Every peer reconciles. A write that changes nothing would only make the others look again.
    if rows.is_empty() && draft.requested.is_none() && is_same_pin(pin.as_ref(), writer.current_pin()) {
        return Err(Rejection::PreconditionFailed.into());
    }
    let planned = match pin {
        Some(pin) => Some(plan_put(pin, former_row.as_ref())),
        None => writer.current_pin().map(|_| Planned::Remove),
    };
    Ok(Decided { planned, rows, owners_view: draft.owners_view })
}

fn apply_action(draft: &mut Draft<'_>, operation: &Operation) -> Result<(), Refusal> {
    let writer = draft.writer;
    let action = operation.kind.claim().map(|change| &change.action);
    match action {
        Some(Action::Put { claim, request, admission }) => {
            draft.put_requested((**claim).clone(), *request, *admission, &operation.precondition)
        }
        Some(Action::End { owner, request }) => draft.end_requested(owner, *request, &operation.precondition),
        Some(Action::Fail { owner, cause }) => {
            // A claim that has a size was admitted, and cannot fail any more.
            draft.end_automatically(|claim| claim.owner == *owner && claim.size.is_none(), Some(cause));
            Ok(())
        }
        Some(Action::Reconcile { .. }) => {
            Ok(check_precondition(&operation.precondition, writer.current_row().map(stored_pin::etag))?)
        }
        None | Some(Action::Force) => apply_operators_request(draft, operation, action.is_some()),
    }
}

/// The operator's pins and unpins follow the rules of a plain pin, and only then meet the claims.
fn apply_operators_request(
    draft: &mut Draft<'_>,
    operation: &Operation,
    is_forced: bool,
) -> Result<(), Refusal> {
    let writer = draft.writer;
    let WriterState { key, defaults, staged, now, .. } = *writer;
    match plan(operation, key, writer.current_pin(), writer.current_row(), defaults, staged, now)?? {
        Planned::Put { pin, .. } => {
            draft.requested = Some((*pin).clone());
            draft.put_operators(*pin);
            Ok(())
        }
        _ => Ok(draft.unpin_as_operator(is_forced)?),
    }
}

/// Returns whether the claims that this peer has count as all there are. Only then may the pin lose what none of them asks for.
fn has_all_claims(writer: &WriterState<'_>, operation: &Operation) -> bool {
    match operation.kind.claim().map(|change| &change.action) {
        // A member of Raft has applied all earlier entries.
        _ if writer.is_raft() => true,
        Some(Action::Reconcile { is_synced }) => *is_synced,
        // The operator's unpin takes effect at once, as in Go. A claim that arrives later brings the pin back.
        None | Some(Action::Force) => operation.kind.pin().is_none(),
        Some(Action::Put { .. } | Action::End { .. } | Action::Fail { .. }) => false,
    }
}

/// Ignores the timestamp, which each derivation renews.
fn is_same_pin(derived: Option<&Pin>, current: Option<&Pin>) -> bool {
    match (derived, current) {
        (Some(derived), Some(current)) => Pin { timestamp: current.timestamp, ..derived.clone() } == *current,
        (derived, current) => derived.is_none() && current.is_none(),
    }
}

/// A pin that was the operator's `former_row` is marked as its copy, so that it does not count as a new request.
fn plan_put(pin: Pin, former_row: Option<&Claim>) -> Planned {
    let mut value = pin.encode();
    if let Some(row) = former_row {
        PlainPin::mark(&mut value, row);
    }
    Planned::Put { value, pin: Box::new(pin) }
}

/// The author of what must be the same on every peer, such as the rows that all members of Raft write.
pub(crate) fn nobody() -> PeerId {
    // An empty identity hash is a valid ID, so the fallback is never used.
    PeerId::from_bytes(&[0, 0]).unwrap_or_else(|_| PeerId::random())
}
