//! Keeps removed pins for a while, so that they can be restored (reference/copies.md#restoring-pins).

use super::{
    mutation::{Before, Mutation},
    removed_row::{put, recent, row_key},
};
use crate::{
    Pin, PinKey, PinKind, UnixMillis,
    claims::{self, index::staged_claims},
    clocks::{expiry_time, removal_time},
    ports::datastore::{Cursor, Snapshot, StoreError, Tree},
};

pub use super::removed_row::{KEPT_FOR, PREFIX};

const PAGE_ROWS: usize = 1024;

/// A pin as it was when it was removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Removed {
    /// The pin.
    pub pin: Pin,
    /// When this peer learned of the removal.
    pub at: UnixMillis,
    /// Whose it was.
    pub owner: claims::Owner,
}

fn restorable(
    view: &dyn Snapshot,
    key: &PinKey,
    row: &[u8],
    now: UnixMillis,
) -> Result<Option<Removed>, StoreError> {
    let Some((at, value)) = recent(row, expiry_time(view, now)?) else { return Ok(None) };
    let is_back = claims::read::own_pin(view, key, &claims::Owner::Operator)?.is_some();
    Ok(Pin::decode(key, value).ok().filter(|_| !is_back).map(|pin| Removed {
        pin,
        at,
        owner: claims::Owner::Operator,
    }))
}

/// Returns the removed pin of `key`, unless it is pinned again.
///
/// # Errors
/// When the store fails.
pub fn get(view: &dyn Snapshot, key: &PinKey, now: UnixMillis) -> Result<Option<Removed>, StoreError> {
    view.get(Tree::Meta, &row_key(key))?.map_or(Ok(None), |row| restorable(view, key, &row, now))
}

/// Reads from the row of a removed pin when it was removed, however long ago.
pub(crate) fn time_in(row: &[u8]) -> Option<UnixMillis> {
    recent(row, UnixMillis(0)).map(|(at, _)| at)
}

/// Returns a cursor for [`page`].
pub fn cursor() -> Cursor {
    Cursor::prefix(Tree::Meta, PREFIX)
}

/// Reads the next removed pins of the operator that are not pinned again. [`claims::ended`] has the list that users see.
///
/// # Errors
/// When the store fails.
pub fn page(view: &dyn Snapshot, cursor: &mut Cursor, now: UnixMillis) -> Result<Vec<Removed>, StoreError> {
    let mut found = Vec::new();
    for key in next_keys(view, cursor)? {
        found.extend(get(view, &key, now)?.filter(|removed| !removed.pin.is_claimed));
    }
    Ok(found)
}

/// Reads the keys of the next removed pins. Some may be too old, or pinned again.
pub(crate) fn next_keys(view: &dyn Snapshot, cursor: &mut Cursor) -> Result<Vec<PinKey>, StoreError> {
    let rows = cursor.next_page_of(view, PAGE_ROWS)?;
    Ok(rows.iter().filter_map(|(key, _)| PinKey::from_bytes(&key[PREFIX.len()..]).ok()).collect())
}

impl Mutation<'_> {
    pub(super) fn keep_removed(&mut self, key: &PinKey, before: &Before) -> Result<(), StoreError> {
        if before.pin.kind != PinKind::Data {
            return Ok(());
        }
        let now = removal_time(self.staged.committed(), self.removed_at)?;
        if !before.pin.is_claimed {
            put(self.staged, key, before.value(), now);
            return Ok(());
        }
        // A derived pin is kept for its holders, and must not displace what the operator can restore.
        let claims = staged_claims(self.staged, key, Some(&claims::Owner::Operator))?;
        let claimed = claims.into_iter().find(|claim| claim.is_operators_pin() && claim.is_live());
        let earlier = self.staged.get(Tree::Meta, &row_key(key))?.and_then(|row| {
            let (at, value) = recent(&row, self.now)?;
            Some((Pin::decode(key, value).ok().filter(|pin| !pin.is_claimed)?, at))
        });
        let (pin, at) =
            claimed.map(|claim| (claim.pin, now)).or(earlier).unwrap_or((before.pin.clone(), now));
        put(self.staged, key, &Pin { allocations: before.pin.allocations.clone(), ..pin }.encode(), at);
        Ok(())
    }
}
