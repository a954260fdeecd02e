//! The pin that follows from the claims on a CID.

use super::Claim;
use crate::{Pin, PinDepth, UnixMillis};
use std::borrow::Cow;

/// A pin takes no more origins from the claims of tenants.
const MAX_ORIGINS: usize = 32;

/// Returns whether `claim` asks for a pin at `now`.
pub(super) fn holds(claim: &Claim, now: UnixMillis) -> bool {
    claim.is_live() && !claim.pin.is_expired_at(now)
}

/// Raises the factors, the depth and the lifetime of `pin` to those of `other`, and adds its policies.
pub(super) fn raise(pin: &mut Pin, other: &Pin) {
    let options = &mut pin.options;
    options.replication = options.replication.at_least(other.options.replication);
    options.expire_at = options.expire_at.zip(other.options.expire_at).map(|(one, two)| one.max(two));
    options.add_policies_of(&other.options);
    if other.depth != PinDepth::DIRECT {
        pin.depth = PinDepth::RECURSIVE;
    }
}

/// Returns the claims with what each asks of the pin itself. A sharded one asks for the root block, and for no more whole copies.
fn without_shards(claims: &[Claim], now: UnixMillis) -> Cow<'_, [Claim]> {
    if !claims.iter().any(Claim::is_sharded) {
        return Cow::Borrowed(claims);
    }
    let is_whole =
        |claim: &&Claim| holds(claim, now) && !claim.is_sharded() && claim.pin.depth != PinDepth::DIRECT;
    let whole_factors = claims.iter().find(is_whole).map(|claim| claim.pin.options.replication);
    let mut claims = claims.to_vec();
    for claim in claims.iter_mut().filter(|claim| claim.is_sharded()) {
        claim.pin.depth = PinDepth::DIRECT;
        claim.pin.options.replication = whole_factors.unwrap_or(claim.pin.options.replication);
    }
    Cow::Owned(claims)
}

/// The metadata of such a claim is the record of its root, which so gets into the exports of Go peers.
fn is_labelled_manifest(claim: &Claim) -> bool {
    claim.owner.shard_record().is_some() && claim.pin.options.has_own_metadata()
}

/// Derives the pin, without allocations and times; `None` if no claim holds. Only the operator's claims give it a name and
/// metadata, because followers and Go peers get the pin too.
pub(crate) fn derive(claims: &[Claim], now: UnixMillis) -> Option<Pin> {
    let claims = without_shards(claims, now);
    let holding = || claims.iter().filter(|claim| holds(claim, now));
    let mut pin = match holding().find(|claim| claim.is_operators_pin()) {
        Some(own) => own.pin.clone(),
        None => {
            let first = &holding().next()?.pin;
            let mut pin = Pin { depth: first.depth, ..Pin::new(first.cid) };
            pin.options.replication = first.options.replication;
            pin.options.expire_at = first.options.expire_at;
            if let Some(Claim { pin: Pin { options, .. }, .. }) =
                holding().filter(|claim| claim.owner.is_operator()).min_by_key(|claim| claim.request)
            {
                pin.options.name = options.name.clone();
                pin.options.metadata = options.metadata.clone();
            } else if let Some(labelled) = holding().find(|claim| is_labelled_manifest(claim)) {
                pin.options.metadata.clone_from(&labelled.pin.options.metadata);
            }
            pin
        }
    };
    for claim in holding().filter(|claim| !claim.is_operators_pin()) {
        raise(&mut pin, &claim.pin);
        pin.is_claimed = true;
        for origin in &claim.pin.options.origins {
            if pin.options.origins.len() < MAX_ORIGINS && !pin.options.origins.contains(origin) {
                pin.options.origins.push(origin.clone());
            }
        }
    }
    Some(pin)
}

/// How a pin differs from its claims.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mismatch {
    /// It is missing, or keeps the content less safely than a claim asks.
    TooLittle,
    /// It does more than is asked, or a claim has expired.
    TooMuch,
}

/// Compares a pin with all claims on its CID.
pub fn mismatch(pin: Option<&Pin>, claims: &[Claim], now: UnixMillis) -> Option<Mismatch> {
    // The pin follows only one of them until they are joined.
    if claims.iter().filter(|claim| claim.is_operators_pin()).count() > 1
        && claims.iter().any(|claim| holds(claim, now))
    {
        return Some(Mismatch::TooLittle);
    }
    let has_leftover = |claim: &Claim| match claim.is_operators_pin() {
        true if pin.is_none_or(|pin| !pin.is_claimed) => true,
        _ => claim.is_live() && !holds(claim, now),
    };
    let is_too_much = match (pin, derive(claims, now)) {
        (None, Some(_)) => return Some(Mismatch::TooLittle),
        (Some(pin), Some(wanted)) if wanted.is_claimed => {
            let mut raised = pin.clone();
            raise(&mut raised, &wanted);
            if !pin.is_claimed || raised != *pin {
                return Some(Mismatch::TooLittle);
            }
            let kept = |pin: &Pin| {
                (pin.options.replication, pin.options.expire_at, pin.depth, pin.options.name.clone())
            };
            kept(pin) != kept(&wanted) || pin.options.metadata != wanted.options.metadata
        }
        // Without any row, this peer has no evidence that the claims have ended.
        (pin, _) => pin.is_some_and(|pin| pin.is_claimed) && !claims.is_empty(),
    };
    (is_too_much || claims.iter().any(has_leftover)).then_some(Mismatch::TooMuch)
}
