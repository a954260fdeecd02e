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
    if let Some(current) = current.filter(|_| pin.options.user_allocations.is_empty()) {
        pin.named.clone_from(&current.named);
    }
    pin.named.retain(|peer| pin.allocations.contains(peer));
    Ok(pin)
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
    (pin.allocations, pin.named) =
        placed.map(|pin| (pin.allocations.clone(), pin.named.clone())).unwrap_or_default();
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
    pin.named.retain(|peer| pin.allocations.contains(peer));
    Ok(pin)
}
