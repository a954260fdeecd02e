//! Keeps derived pins from becoming the operator's on their way through an export (reference/tenants.md#exports).

use super::{Claim, Owner, deriving::derive, read};
use crate::{
    Pin, PinDepth, UnixMillis, UnixSeconds,
    pinset::{self, removed},
    ports::datastore::{Cursor, Snapshot, StoreError},
    tables::{Claims, Tenants, stored},
};

/// The key in the metadata that marks a derived pin. Go's format has no other place for it. The value is the
/// [number](Owner::number) of an owner, a dash, and the time of that owner's claim.
pub const DERIVED: &str = "cluster-derived";

/// The same mark for a pin of the operator that keeps less of the content, or for less time, than other claims ask.
const SHARED: &str = "cluster-shared";

/// Reads the next lines of an export, for up to `limit` pins at `cursor`. The last page also has the roots without a pin.
///
/// # Errors
/// When the store fails.
pub fn next_page(view: &dyn Snapshot, cursor: &mut Cursor, limit: usize) -> Result<Vec<Pin>, StoreError> {
    let pins = pinset::read::decode_pins(cursor.next_page_of(view, limit)?);
    let mut lines = pins.into_iter().map(|pin| exported(view, pin)).collect::<Result<Vec<_>, _>>()?;
    crate::shards::exports::add_unsplit(view, &mut lines, cursor.is_done())?;
    Ok(lines)
}

/// Returns the line of an export for `pin`: the operator's own pin, or else the derived one with its mark.
///
/// # Errors
/// When the store fails.
pub fn exported(view: &dyn Snapshot, mut pin: Pin) -> Result<Pin, StoreError> {
    if !pin.is_claimed {
        return Ok(pin);
    }
    let (own, others): (Vec<_>, Vec<_>) =
        read::on(view, &pin.key(), None)?.into_iter().partition(Claim::is_operators_pin);
    let mut key = Some(DERIVED);
    if let Some(Claim { pin: own, .. }) = own.into_iter().find(Claim::is_live) {
        key = ((own.depth, own.options.expire_at) != (pin.depth, pin.options.expire_at)).then_some(SHARED);
        pin = Pin { allocations: pin.allocations, ..own };
    }
    if let Some((key, claim)) = key.zip(others.iter().max_by_key(|it| (it.is_live(), it.pin.timestamp))) {
        let mark = format!("{:x}-{}", claim.owner.number(), claim.pin.timestamp.unwrap_or_default().0);
        pin.options.metadata.insert(key.to_owned(), mark);
    }
    crate::shards::exports::attach(view, &mut pin, &others)?;
    Ok(pin)
}

/// Returns whether the operator has `pin` only because it was imported without its claims.
pub fn is_imported(pin: &Pin) -> bool {
    pin.options.metadata.contains_key(DERIVED)
}

/// Returns the pin that a line stands for if its claims are lost. It keeps whatever they may have wanted.
pub fn without_claims(mut pin: Pin) -> Pin {
    if pin.options.metadata.contains_key(SHARED) {
        pin.depth = PinDepth::RECURSIVE;
        pin.options.expire_at = None;
    }
    pin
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
    let mark = pin.options.metadata.get(SHARED).or(pin.options.metadata.get(DERIVED)).and_then(|mark| {
        let (owner, time) = mark.split_once('-')?;
        Some((u64::from_str_radix(owner, 16).ok()?, UnixSeconds(time.parse().ok()?)))
    });
    if let Some((owner, time)) = mark {
        // A claim that had ended before is from tables that are older than the export.
        let was_live = |claim: &Claim| claim.end.as_ref().is_none_or(|end| end.at.seconds() >= time);
        let is_known = claims.iter().any(|claim| claim.owner.number() == owner && was_live(claim));

        let is_forgotten = !is_known
            && stored::floor_time::<Claims>(view)? >= time.millis()
            && stored::table::<Tenants>(view)?.keys::<Tenants>().any(|known| known.number() == owner);
        if !is_known && !is_forgotten {
            return Ok(Some(without_claims(pin)));
        } else if pin.options.metadata.remove(SHARED).is_some() {
            return Ok(Some(pin));
        }
        // The operator may have pinned it since. The ended claims would then unpin that too.
        let own = read::own_pin(view, &key, &Owner::Operator)?.map(|(own, _)| own);
        pin.options.metadata.remove(DERIVED);
        return Ok(own.or(is_known.then_some(Pin { is_claimed: true, ..pin })));
    }
    // Exports of 0.4.0 and saved listings have no marks, so the line is compared with what the claims would give.
    let is_labelled_like = |other: &Pin| {
        // The line of a manifest has lost its record by now.
        let metadata =
            other.options.metadata.iter().filter(|(key, _)| *key != crate::shards::exports::RECORD);
        other.options.name == pin.options.name && metadata.eq(&pin.options.metadata)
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
