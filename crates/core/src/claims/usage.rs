//! What tenants use, now and by day (reference/tenants.md#usage).

use super::{Owner, index::Counts, read};
use crate::{
    PinKey,
    ports::datastore::{Row, Snapshot, StoreError, Tree},
    tables::{Row as _, Table, Tenants, UsageDays, Write, decode_version, stored},
    tenant::{DailyUsage, Day, Usage},
};
use std::ops::Bound;

/// The error of a pin whose fetch was stopped at the limit that [`room`] gives.
pub const NO_ROOM: &str = "the content is larger than what is left of the quota";

/// Reads what `owner` uses in a cluster of so many `peers`.
///
/// # Errors
/// When the store fails.
pub fn now(view: &dyn Snapshot, owner: &Owner, peers: usize) -> Result<Usage, StoreError> {
    Ok(Counts::decode(view.get(Tree::TableIndex, &Counts::key(owner))?).usage(peers))
}

/// Returns how many bytes of a pin's content may be fetched before no owner has room for it; `None` if there is no such limit.
///
/// # Errors
/// When the store fails.
pub fn room(view: &dyn Snapshot, key: &PinKey) -> Result<Option<u64>, StoreError> {
    let claims = read::on(view, key, None)?;
    // Without any row, the claims have not arrived yet.
    let mut most = claims.first().map(|_| 0);
    for claim in claims.iter().filter(|claim| claim.is_live()) {
        let limit = stored::row::<Tenants>(view, &claim.owner)?.and_then(|tenant| tenant.quota.max_bytes);
        let Some(limit) = limit.filter(|_| claim.size.is_none()) else { return Ok(None) };
        most = most.max(Some(limit.saturating_sub(now(view, &claim.owner, 0)?.bytes)));
    }
    Ok(most)
}

fn key(owner: &Owner, day: Day) -> String {
    format!("{owner}/{:06}", day.0)
}

/// Reads the rows of `owner` from `day` back, newest first.
fn back_from(
    view: &dyn Snapshot,
    owner: &Owner,
    day: Day,
    limit: usize,
) -> Result<Vec<(Day, DailyUsage)>, StoreError> {
    let [first, last] =
        [Day(0), day].map(|day| [UsageDays::SPEC.prefix, &key(owner, day)].concat().into_bytes());
    let decode = |(name, row): &Row| {
        let day = std::str::from_utf8(name).ok()?.rsplit('/').next()?.parse().ok()?;
        Some((Day(day), DailyUsage::decode(&decode_version(row)?.val)?))
    };
    Ok(view
        .page_back(Tree::Tables, Bound::Included(&first), Bound::Included(&last), limit)?
        .iter()
        .filter_map(decode)
        .collect())
}

/// Returns the row that notes `usage` for `today`; `None` if the rows say that already.
///
/// # Errors
/// When the store fails.
pub fn note(
    view: &dyn Snapshot,
    owner: &Owner,
    today: Day,
    usage: Usage,
) -> Result<Option<Write>, StoreError> {
    let (day, known) = back_from(view, owner, today, 1)?.pop().unwrap_or((today, DailyUsage::default()));
    let row =
        DailyUsage { peak: usage.at_least(if day == today { known.peak } else { known.last }), last: usage };
    Ok((usage != known.last).then(|| Write::put::<UsageDays>(&key(owner, today), &row)))
}

/// Reads the highest usage of `owner` on each day from `first` to `last`, which may be at most 4,000 days apart.
///
/// # Errors
/// When the store fails.
pub fn by_day(
    view: &dyn Snapshot,
    owner: &Owner,
    first: Day,
    last: Day,
) -> Result<Vec<(Day, Usage)>, StoreError> {
    let mut rows = back_from(view, owner, last, last.0.saturating_sub(first.0) as usize + 2)?;
    let mut carried = Usage::default();
    let of_day = |day| {
        let mut peak = None;
        while let Some((noted, row)) = rows.pop_if(|(noted, _)| *noted <= day) {
            (peak, carried) = ((noted == day).then_some(row.peak), row.last);
        }
        (day, peak.unwrap_or(carried))
    };
    Ok((first.0..=last.0).map(Day).map(of_day).collect())
}
