//! The entries of the index that say what is due. Each follows from several rows, which arrive in any order. So a change
//! computes them before and after it writes a row, and stores the difference.

use std::collections::BTreeSet;

use super::{
    KeptRecord, Name,
    index::{List, Subject, by_key, is_of_name, row_of, split_record_key},
};
use crate::{
    PeerId,
    pinset::Staged,
    ports::datastore::{MAX_PAGE, StoreError, Tree},
    tables::{Claims, Names, Records, Row, Table, staged_row, staged_version},
};

/// Computes the entries of `subjects`.
pub(crate) fn entries<'a>(
    view: &Staged,
    subjects: impl IntoIterator<Item = &'a Subject>,
) -> Result<BTreeSet<Vec<u8>>, StoreError> {
    let mut entries = BTreeSet::new();
    for subject in BTreeSet::from_iter(subjects) {
        entries.extend(match subject {
            Subject::Key(key) => of_key(view, key)?,
            Subject::Claim(name) => of_claim(view, name)?,
        });
    }
    Ok(entries)
}

fn listed(view: &Staged, list: List, by: &[u8], limit: usize) -> Result<Vec<String>, StoreError> {
    Ok(view
        .range(Tree::TableIndex, &list.prefix(by), limit)?
        .iter()
        .map(|(entry, _)| row_of(entry))
        .collect())
}

fn of_claim(view: &Staged, name: &str) -> Result<Vec<Vec<u8>>, StoreError> {
    let row = name[Claims::SPEC.prefix.len()..].to_owned();
    let claim = staged_row::<Claims>(view, &row)?.filter(|claim| is_of_name(claim) && claim.is_listed());
    let needing = |then: &[u8]| listed(view, List::Needing, &[name.as_bytes(), then].concat(), MAX_PAGE);
    Ok(match claim {
        Some(claim) if needing(&[0])?.is_empty() => {
            vec![
                List::Strays
                    .entry(&claim.pin.timestamp.map_or(0, |made| made.millis().0).to_be_bytes(), &row),
            ]
        }
        Some(claim) if claim.is_live() => Vec::new(),
        _ => needing(&[0, 1])?.iter().map(|row| List::Unclaimed.entry(name.as_bytes(), row)).collect(),
    })
}

fn of_key(view: &Staged, key: &PeerId) -> Result<Vec<Vec<u8>>, StoreError> {
    let listed = |list, then: &[u8], limit| listed(view, list, &by_key(key, then), limit);
    let names = listed(List::Publishing, &[], usize::MAX)?;
    let records = listed(List::Sequences, &[], MAX_PAGE)?;
    // A merge can leave older records beside the newest.
    let mut entries = Vec::from_iter(records.iter().skip(1).map(|row| List::Expiries.entry(&[0; 8], row)));
    let mut newest = None;
    if let Some(row) = records.first()
        && let Some(version) = staged_version(view, &[Records::SPEC.prefix, row].concat())?
        && let Some(record) = KeptRecord::decode(&version.val)
    {
        // The row of a followed key outlasts its record, because the next one inherits `served`.
        if record.served.is_empty() {
            entries.push(List::Expiries.entry(&record.until.0.to_be_bytes(), row));
        } else if record.served != record.bytes || listed(List::Following, &[1], 1)?.is_empty() {
            entries.push(List::Expiries.entry(&[0; 8], row));
        }
        if names.is_empty() && listed(List::Following, &[], 1)?.is_empty() {
            entries.push(List::Unowned.entry(&version.marker.1.to_bytes(), row));
        }
        newest = split_record_key(row).map(|(_, sequence)| (sequence, record));
    }
    for row in &names {
        let Some(name) = staged_row::<Names>(view, row)? else { continue };
        let due = renewal(&name, newest.as_ref()).into_iter().chain(name.repeats_a_number().then_some(0));
        entries.extend(due.map(|time| List::Renewals.entry(&time.to_be_bytes(), row)));
    }
    Ok(entries)
}

/// Returns from when a published name needs attention. Too early does no harm: the job parses the record, and decides.
fn renewal(name: &Name, newest: Option<&(u64, KeptRecord)>) -> Option<u64> {
    match (name.current(), newest) {
        _ if name.fetching().is_some() || name.is_overtaken() || name.is_tied() => Some(0),
        (None, _) => newest.filter(|(sequence, _)| *sequence > name.sequence()).map(|_| 0),
        (Some(current), Some((sequence, record)))
            if *sequence == current.sequence
                && String::from_utf8_lossy(&record.bytes).contains(&current.cid.to_string()) =>
        {
            Some(record.until.0.saturating_sub((name.settings.lifetime / 4 * 3).as_millis() as u64))
        }
        _ => Some(0),
    }
}
