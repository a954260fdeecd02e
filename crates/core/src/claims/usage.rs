//! What tenants use, now and by day (reference/tenants.md#usage). All functions fail when the store does.

use super::{Owner, index::Counts, read};
use crate::{
    PinKey,
    ports::datastore::{Row, Snapshot, StoreError, Tree},
    shards::{self, Part, State},
    tables::{Row as _, Table, Tenants, UsageDays, Write, decode_version, stored},
    tenant::{DailyUsage, Day, Quota, Usage},
};
use std::ops::Bound;

/// The error of a pin whose fetch was stopped at the limit that [`room`] gives.
pub const NO_ROOM: &str = "the content is larger than what is left of the quota";

/// Reads what `owner` uses in a cluster of so many `peers`.
pub fn now(view: &dyn Snapshot, owner: &Owner, peers: usize) -> Result<Usage, StoreError> {
    Ok(Counts::decode(view.get(Tree::TableIndex, &Counts::key(owner))?).usage(peers))
}

/// Reads the quota of `owner`. For a replacement, it includes the bytes that replaced pins will free, up to twice the limit.
pub fn quota(view: &dyn Snapshot, owner: &Owner, is_replacement: bool) -> Result<Quota, StoreError> {
    let mut quota = stored::row::<Tenants>(view, owner)?.unwrap_or_default().quota;
    if is_replacement {
        let counts = Counts::decode(view.get(Tree::TableIndex, &Counts::key(owner))?);
        quota.max_bytes = quota.max_bytes.map(|limit| limit.saturating_add(counts.replaced_bytes.min(limit)));
        // Room for the old claim and its stand-in, unless unfinished replacements pile up.
        let has_room = |limit: u64| counts.replaced <= limit.max(100);
        quota.max_pins =
            quota.max_pins.map(|limit| if has_room(limit) { limit.saturating_add(2) } else { 0 });
    }
    Ok(quota)
}

/// A tenant's shards are admitted by the sizes that their links state, which can lie. So each may have little more than that.
fn room_of(shard: Part) -> u64 {
    const LARGEST_BLOCK: u64 = 2 << 20;
    shard.size.saturating_add(shard.size / 8 + LARGEST_BLOCK)
}

/// Returns how many bytes of a pin's content may be fetched before no owner has room for it; `None` if there is no such limit.
pub fn room(view: &dyn Snapshot, key: &PinKey) -> Result<Option<u64>, StoreError> {
    let claims = read::on(view, key, None)?;
    // Without any row, the claims have not arrived yet.
    let mut most = claims.first().map(|_| 0);
    for claim in claims.iter().filter(|claim| claim.is_live()) {
        if let Some(id) = claim.owner.shard_record() {
            let record = shards::read::by_id(view, id)?.filter(|record| record.is_derived);
            match (record, Part::of(claim)) {
                // The whole form of a tenant's root is bounded by the tenant's own claim.
                (Some(_), None) => {}
                (Some(record), Some(part)) if record.state == State::Splitting => {
                    most = most.max(Some(room_of(part)))
                }
                _ => return Ok(None),
            }
            continue;
        }
        let limit = quota(view, &claim.owner, claim.pin.options.pin_update.is_some())?.max_bytes;
        let Some(limit) = limit.filter(|_| claim.size.is_none()) else { return Ok(None) };
        most = most.max(Some(
            limit.saturating_sub(now(view, &claim.owner, 0)?.bytes).saturating_add(claim.uploaded),
        ));
    }
    Ok(most)
}

fn key(owner: &Owner, day: Day) -> String {
    format!("{}/{:06}", owner.as_str(), day.0)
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
            peak = (noted == day).then_some(row.peak);
            carried = row.last;
        }
        (day, peak.unwrap_or(carried))
    };
    Ok((first.0..=last.0).map(Day).map(of_day).collect())
}
