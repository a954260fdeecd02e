//! Validates an operation against the pinset and computes the resulting pin (reference/behaviour.md#taking-in-a-pin).

use super::staged::Staged;
use super::{holders, stored_pin};
use crate::{
    Pin, PinDepth, PinKey, PinKind, PinMode, ReplicationFactors, UnixMillis,
    ports::{
        consensus::{Etag, Operation, OperationKind, Precondition, Rejection},
        datastore::{StoreError, Tree},
    },
};

/// Maximum size of an encoded pin, in bytes. A pin and its key must fit into a single CRDT delta.
pub const MAX_VALUE: usize = 512 * 1024;

/// The change that an accepted operation makes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Planned {
    /// Store this pin.
    Put {
        /// The pin.
        pin: Box<Pin>,
        /// The pin, encoded for storage.
        value: Vec<u8>,
    },
    /// Remove the pin.
    Remove,
}

/// Checks `operation` against the pinset, staged changes included, and works out what it changes.
///
/// `current` is the existing pin under `key`, and `current_row` its raw row. `defaults` fills in any replication
/// factors that the operation leaves unset.
///
/// # Errors
/// The outer error is a store failure. The inner error is the reason the operation was rejected.
pub fn plan(
    operation: &Operation,
    key: &PinKey,
    current: Option<&Pin>,
    current_row: Option<&[u8]>,
    defaults: ReplicationFactors,
    staged: &Staged,
    now: UnixMillis,
) -> Result<Result<Planned, Rejection>, StoreError> {
    if operation.precondition != Precondition::None
        && let Err(rejection) = check_precondition(&operation.precondition, current_row.map(stored_pin::etag))
    {
        return Ok(Err(rejection));
    }
    match &operation.kind {
        OperationKind::Unpin(_) => Ok(plan_unpin(current)),
        // Of the changes of claims, only a forced removal is planned here. It takes a pin of any type.
        OperationKind::Claim(_) => Ok(current.map(|_| Planned::Remove).ok_or(Rejection::NotPinned)),
        OperationKind::Pin(pin) => Ok(plan_pin(pin, operation, current, defaults, now)),
        OperationKind::PinUpdate { pin, from } if *from == pin.cid => {
            Ok(plan_pin(pin, operation, current, defaults, now))
        }
        OperationKind::PinUpdate { pin, from } => {
            let from_key = PinKey::from_cid(from);
            let Some(row) = staged.get(Tree::Pins, from_key.as_bytes())? else {
                return Ok(Err(Rejection::NotPinned));
            };
            let source = stored_pin::pin(&from_key, &row);
            debug_assert_eq!(pin.key(), *key);
            Ok(plan_update(pin, &source, current, now))
        }
    }
}

/// Checks a condition against the tag of what the operation would replace.
///
/// # Errors
/// If it does not hold.
pub fn check_precondition(precondition: &Precondition, current: Option<Etag>) -> Result<(), Rejection> {
    match (precondition, current) {
        (Precondition::None, _) | (Precondition::IfAbsent, None) => Ok(()),
        (Precondition::IfMatch(tag), Some(current)) if *tag == current => Ok(()),
        (Precondition::IfMatch(_) | Precondition::IfAbsent, _) => Err(Rejection::PreconditionFailed),
    }
}

fn plan_unpin(current: Option<&Pin>) -> Result<Planned, Rejection> {
    match current.map(|pin| pin.kind) {
        None => Err(Rejection::NotPinned),
        Some(PinKind::Shard) => Err(Rejection::UnpinShard),
        Some(PinKind::ClusterDag) => Err(Rejection::UnpinClusterDag),
        // Allow unpinning a corrupt (`Bad`) pin, which would otherwise be stuck in the pinset.
        Some(PinKind::Data | PinKind::Meta | PinKind::Bad) => Ok(Planned::Remove),
    }
}

fn plan_pin(
    request: &Pin,
    operation: &Operation,
    current: Option<&Pin>,
    defaults: ReplicationFactors,
    now: UnixMillis,
) -> Result<Planned, Rejection> {
    let mut pin = request.clone();
    pin.options.replication = pin.options.replication.or(defaults);
    pin.options.replication.policy()?;
    if pin.is_everywhere() {
        pin.allocations.clear();
    }
    if pin.is_expired_at(now) {
        return Err(Rejection::AlreadyExpired);
    }
    if let Some(current) = current {
        check_repin(&pin, current)?;
    }
    if !operation.is_repair {
        set_times(&mut pin, current, now);
    }
    pin.keep_lineage_of(current);
    put(holders::of_requested(pin, current, operation)?)
}

/// Checks whether `pin` may replace `current`. Some of these checks involve only `pin`, but to match Go IPFS Cluster
/// they are not run when a CID is first pinned.
fn check_repin(pin: &Pin, current: &Pin) -> Result<(), Rejection> {
    if current.kind != PinKind::Bad && pin.kind != current.kind {
        return Err(Rejection::DifferentKind { new: pin.kind.name(), was: current.kind.name() });
    }
    if current.kind == PinKind::Data
        && current.depth.mode() == PinMode::Recursive
        && pin.depth.mode() != PinMode::Recursive
    {
        return Err(Rejection::AlreadyRecursive { new: pin.depth.mode().name() });
    }
    let fail = |text| Err(Rejection::Inconsistent(text));
    match pin.kind {
        PinKind::Data if pin.reference.is_some() => fail("data pins should not reference other pins"),
        PinKind::Shard if pin.depth.0 < 1 => fail("must pin shards go depth 1"),
        PinKind::ClusterDag if pin.depth != PinDepth::DIRECT => fail("must pin roots directly"),
        PinKind::ClusterDag if pin.reference.is_none() => fail("clusterDAG pins should reference a Meta pin"),
        PinKind::Meta if !pin.allocations.is_empty() => fail("meta pin should not specify allocations"),
        PinKind::Meta if pin.reference.is_none() => fail("metaPins should reference a ClusterDAG"),
        PinKind::Bad => fail("unrecognized pin type"),
        PinKind::Data | PinKind::Shard | PinKind::ClusterDag | PinKind::Meta => Ok(()),
    }
}

fn plan_update(
    request: &Pin,
    source: &Pin,
    current: Option<&Pin>,
    now: UnixMillis,
) -> Result<Planned, Rejection> {
    if source.kind != PinKind::Data {
        return Err(Rejection::NotUpdatable);
    }
    let mut pin = source.clone();
    pin.cid = request.cid;
    pin.options.pin_update = Some(source.cid);
    pin.lineage.clone_from(&request.lineage);
    pin.keep_lineage_of(current);
    if !request.options.name.is_empty() {
        pin.options.name.clone_from(&request.options.name);
    }
    if let Some(at) = request.options.expire_at.filter(|at| at.millis() > now) {
        pin.options.expire_at = Some(at);
    }
    pin.created = request.created;
    set_times(&mut pin, current, now);
    put(pin)
}

/// Dates `pin`, whose `created` is the time at which the request arrived, if the submitting peer gave one.
fn set_times(pin: &mut Pin, current: Option<&Pin>, now: UnixMillis) {
    pin.timestamp = Some(now.seconds());
    // What a client has copied from a derived pin is the operator's own.
    pin.is_claimed = false;
    match current {
        // With both times in the same second, the pin needs only one row in the index by time.
        None => pin.timestamp = pin.timestamp.min(pin.created_second()),
        Some(current) if pin.created.is_some() => pin.created = Some(current.created_at()),
        // Raft's members must all store the same bytes, also those of a release that knows no `created`.
        Some(current) => pin.created = current.created,
    }
}

fn put(pin: Pin) -> Result<Planned, Rejection> {
    let value = pin.encode();
    if value.len() > MAX_VALUE {
        return Err(Rejection::TooLarge { size: value.len(), limit: MAX_VALUE });
    }
    Ok(Planned::Put { pin: Box::new(pin), value })
}
