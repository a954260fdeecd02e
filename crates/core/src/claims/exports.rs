//! Keeps derived pins from becoming the operator's on their way through an export (reference/tenants.md#exports).

use super::{Claim, Owner, deriving::derive, read};
use crate::{
    Pin, UnixMillis, UnixSeconds,
    pinset::removed,
    ports::datastore::{Snapshot, StoreError},
    tables::{Claims, Tenants, stored},
};

/// The key in the metadata that marks a derived pin. Go's format has no other place for it. The value is the
/// [number](Owner::number) of an owner, a dash, and the time of that owner's claim.
pub const DERIVED: &str = "cluster-derived";

/// Returns the line of an export for `pin`: the operator's own pin, or else the derived one with its mark.
///
/// # Errors
/// When the store fails.
pub fn exported(view: &dyn Snapshot, mut pin: Pin) -> Result<Pin, StoreError> {
    if !pin.is_claimed {
        return Ok(pin);
    }
    let claims = read::on(view, &pin.key(), None)?;
    match claims
        .into_iter()
        .max_by_key(|it| (it.is_live(), it.is_live() == it.is_operators_pin(), it.pin.timestamp))
    {
        Some(own) if own.is_live() && own.is_operators_pin() => {
            return Ok(Pin { allocations: pin.allocations, ..own.pin });
        }
        Some(claim) => {
            let mark = format!("{:x}-{}", claim.owner.number(), claim.pin.timestamp.unwrap_or_default().0);
            pin.options.metadata.insert(DERIVED.to_owned(), mark);
        }
        None => {}
    }
    Ok(pin)
}

/// Returns the pin that a line of an export stands for, with [`Pin::is_claimed`] if it was derived; `None` if its claims
/// have ended long ago. In doubt it is the operator's, which keeps the content. `claims` are those that `view` may lack.
///
/// # Errors
/// When the store fails.
pub fn imported(
    view: &dyn Snapshot,
    mut pin: Pin,
    mut claims: Vec<Claim>,
    now: UnixMillis,
) -> Result<Option<Pin>, StoreError> {
    let key = pin.key();
    claims.extend(read::on(view, &key, None)?);
    let mark = pin.options.metadata.get(DERIVED).and_then(|mark| {
        let (owner, time) = mark.split_once('-')?;
        Some((u64::from_str_radix(owner, 16).ok()?, UnixSeconds(time.parse().ok()?)))
    });
    if let Some((owner, time)) = mark {
        // A claim that had ended before is from tables that are older than the export.
        let was_live = |claim: &Claim| claim.end.as_ref().is_none_or(|end| end.at.seconds() >= time);
        pin.is_claimed = claims.iter().any(|claim| claim.owner.number() == owner && was_live(claim));
        pin.options.metadata.retain(|name, _| !pin.is_claimed || name != DERIVED);
        let is_forgotten = !pin.is_claimed
            && stored::floor_time::<Claims>(view)? >= time.millis()
            && stored::table::<Tenants>(view)?.keys::<Tenants>().any(|known| known.number() == owner);
        return Ok((!is_forgotten).then_some(pin));
    }
    // Exports of 0.4.0 and saved listings have no marks, so the line is compared with what the claims would give.
    let is_labelled_like = |other: &Pin| {
        (&other.options.name, &other.options.metadata) == (&pin.options.name, &pin.options.metadata)
    };
    let explains = |claim: &Claim| {
        pin.timestamp.is_none_or(|at| claim.pin.created_at().millis().seconds() <= at)
            && (claim.is_live() || claim.pin.options.replication.max == pin.options.replication.max)
            && derive(&[Claim { end: None, ..claim.clone() }], UnixMillis(0))
                .is_some_and(|it| is_labelled_like(&it))
    };
    if let Some(own) = claims.iter().find(|claim| claim.is_operators_pin()) {
        let is_raised = derive(&claims, now).is_some_and(|derived| derived.options == pin.options);
        return Ok(Some(if is_raised && own.is_live() {
            Pin { allocations: pin.allocations, ..own.pin.clone() }
        } else {
            pin
        }));
    }
    pin.is_claimed = claims.iter().any(explains)
        && read::own_pin(view, &key, &Owner::Operator)?.is_none()
        && removed::get(view, &key, now)?.is_none_or(|removed| removed.pin.is_claimed);
    Ok(Some(pin))
}
