//! An expiry in a backup or an export may have been extended or removed since. So whatever brings state back postpones those
//! that have passed
//! (`docs/guides/backup.md`).

use crate::{
    PeerId, Pin, PinKey, UnixMillis, UnixSeconds, claims,
    pinset::{read, removed},
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Snapshot, StoreError, Tree},
    shards::{self, Record},
    tables::{Change, Claims, Table, stored},
};
use std::time::Duration;

/// The time that owners get to extend an expiry again.
pub const POSTPONED_BY: Duration = Duration::from_hours(7 * 24);

/// Corrects the expiry of a restored pin by what the `replaced` store knows. Returns whether it was postponed.
pub fn restore_pin(pin: &mut Pin, replaced: Option<&dyn Snapshot>, now: UnixMillis) -> bool {
    if pin.options.expire_at.is_none() {
        return false;
    }
    // The replaced store may be damaged, so a failed read tells nothing.
    let current = replaced.and_then(|view| read::untagged_pin(view, &pin.key()).ok()?);
    let removed = replaced.and_then(|view| removed::get(view, &pin.key(), now).ok()?);
    let has_expired = removed.as_ref().is_some_and(|removed| removed.pin.is_expired_at(removed.at));
    if let Some(later) = current.or(removed.map(|removed| removed.pin)) {
        keep_later_expiry(pin, &later);
    }
    !has_expired && postpone(pin, now)
}

/// Gives a pin from a file the expiry of the version that is `known` besides, if that is later or there is none.
pub fn keep_later_expiry(pin: &mut Pin, known: &Pin) {
    pin.options.expire_at = pin.options.expire_at.zip(known.options.expire_at).map(|(one, two)| one.max(two));
}

/// Postpones the live claims and the sharded roots that have expired, and counts them. Any later change by their owners wins over that.
/// Unfinished uploads in shards no longer end by themselves.
///
/// # Errors
/// When the store fails.
pub fn restore_claims(store: &dyn Datastore, local: PeerId, now: UnixMillis) -> Result<u64, StoreError> {
    let mut cursor = Cursor::prefix(Tree::Tables, Claims::SPEC.prefix.as_bytes());
    let mut count = 0;
    while !cursor.is_done() {
        let page = cursor.next_page(store, MAX_PAGE)?;
        let mut due = Vec::from_iter(page.iter().filter_map(stored::typed::<Claims>).map(|(_, claim)| claim));
        due.retain_mut(|claim| claim.is_live() && postpone(&mut claim.pin, now));
        if !due.is_empty() {
            let rows = claims::read::amendments(&*store.snapshot()?, &due, &[])?;
            Change::from(rows).store(store)?;
            count += due.len() as u64;
        }
    }
    let view = store.snapshot()?;
    let mut writes = Vec::new();
    for record in shards::read::all(&*view)?.into_iter().filter(|record| !record.state.has_ended()) {
        let Some(mut pin) = record.to_pin() else {
            writes.push(Record { is_restored_upload: true, ..record }.to_write());
            continue;
        };
        if postpone(&mut pin, now) {
            writes.push(record.postponed(pin.options.expire_at).to_write());
            count += 1;
        }
    }
    let rows = stored::stamp(&*view, writes, local, now)?;
    drop(view);
    Change::from(rows).store(store).map(|()| count)
}

/// Visits the expiries that no pin shows: those of sharded roots, and of claims whose pin has a later one of another owner.
///
/// # Errors
/// When the store fails.
pub fn visit_hidden(
    store: &dyn Datastore,
    mut visit: impl FnMut(UnixSeconds, PinKey),
) -> Result<(), StoreError> {
    let mut cursor = Cursor::prefix(Tree::Tables, Claims::SPEC.prefix.as_bytes());
    while !cursor.is_done() {
        let view = store.snapshot()?;
        for (_, claim) in cursor.next_page_of(&*view, MAX_PAGE)?.iter().filter_map(stored::typed::<Claims>) {
            let Some(at) = claim.pin.options.expire_at.filter(|_| claim.is_live()) else { continue };
            if read::untagged_pin(&*view, &claim.pin.key())?
                .is_none_or(|pin| pin.options.expire_at != Some(at))
            {
                visit(at, claim.pin.key());
            }
        }
    }
    for record in shards::read::all(&*store.snapshot()?)?.into_iter().filter(Record::is_live) {
        if let Some((at, root)) = record.options.expire_at.zip(record.root) {
            visit(at, PinKey::from_cid(&root));
        }
    }
    Ok(())
}

/// Postpones an expiry from a file if it has passed, and returns whether it had.
pub fn postpone(pin: &mut Pin, now: UnixMillis) -> bool {
    let is_due = pin.is_expired_at(now);
    if is_due {
        pin.options.expire_at = Some(now.plus(POSTPONED_BY).seconds());
    }
    is_due
}
