//! Gives a pin its holders when an operation is applied (reference/behaviour.md#allocation).

use crate::{
    Pin, PinKind, ReplicationPolicy,
    claims::{Action, Admission, Rules},
    placement::allocate,
    ports::consensus::{Operation, Rejection},
};

/// Places a pin of the operator.
pub(super) fn of_requested(
    mut pin: Pin,
    current: Option<&Pin>,
    operation: &Operation,
) -> Result<Pin, Rejection> {
    // The pin of an upload already lists the peers that received the blocks, and no peer holds a meta pin.
    if pin.allocations.is_empty() && pin.kind != PinKind::Meta {
        let held = current.map(|c| c.allocations.as_slice()).unwrap_or_default();
        pin.allocations = allocate(pin.options.replication.policy()?, held, &operation.ranked_candidates)?;
    }
    // Nobody has chosen the holders of a pin that was on every peer.
    let placed = current.filter(|current| !current.allocations.is_empty());
    if let Some(placed) = placed.filter(|_| pin.options.user_allocations.is_empty()) {
        copy_named(placed, &mut pin);
    }
    Ok(with_stored_names(pin))
}

fn copy_named(from: &Pin, to: &mut Pin) {
    to.named.clone_from(&from.named);
    to.is_named_complete = from.is_named_complete;
}

/// A pin whose names are not complete keeps only those of its holders, because its entries in Raft's log must give the bytes that they gave.
fn with_stored_names(mut pin: Pin) -> Pin {
    if !pin.is_named_complete {
        pin.named.retain(|peer| pin.allocations.contains(peer));
    }
    pin
}

/// Places a pin that is derived from claims. Its holders change only with its factors, or if the operator chooses others.
/// `requested` is the pin of the claim that the operation makes.
pub(crate) fn of_derived(
    mut pin: Pin,
    current: Option<&Pin>,
    requested: Option<&Pin>,
    operation: &Operation,
) -> Result<Pin, Rejection> {
    let factors = pin.options.replication;
    let change = operation.kind.claim();
    let placed = requested.filter(|own| change.is_none() && own.options.replication == factors).or(current);
    pin.allocations = placed.map(|pin| pin.allocations.clone()).unwrap_or_default();
    let was_placed = !pin.allocations.is_empty();
    let names_anew = requested.filter(|own| own.is_named_complete && (!was_placed || !own.named.is_empty()));
    copy_named(names_anew.or(placed).unwrap_or(&Pin::new(pin.cid)), &mut pin);
    if placed.is_some_and(|placed| placed.options.replication == factors) {
        return Ok(pin);
    }
    let mut ranked = pin.allocations.clone();
    for peer in requested.iter().flat_map(|own| &own.allocations).chain(&operation.ranked_candidates) {
        if !ranked.contains(peer) {
            ranked.push(*peer);
        }
    }
    let action = change.filter(|change| change.rules >= Rules::V2).map(|change| &change.action);
    let mut policy = factors.policy()?;
    let mut kept = &pin.allocations[..];
    if let ReplicationPolicy::Between { min, .. } = &mut policy {
        // Only a new request is refused for a lack of peers. Otherwise the planner adds the missing copies later.
        let needed = match (action, requested) {
            (_, None) | (Some(Action::Put { admission: Admission::Admitted, .. }), _) => 1,
            (Some(_), Some(own)) => own.options.replication.needed(),
            (None, Some(_)) => *min,
        };
        *min = ranked.len().max(needed).min(*min);
    }
    // Holders that meet the minimum would keep a higher maximum from being reached. They rank first anyway.
    if action.is_some() && current.is_some_and(|current| current.options.replication.max < factors.max) {
        kept = &[];
    }
    pin.allocations = match allocate(policy, kept, &ranked) {
        Ok(allocations) => allocations,
        Err(shortage) => return current.filter(|_| requested.is_none()).cloned().ok_or(shortage),
    };
    Ok(with_stored_names(pin))
}
