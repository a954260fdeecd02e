//! Overwrites a range of rows with a snapshot chunk, and updates the dependent indexes and counters.

use super::chunk::{Chunk, Section};
use cluster_core::{
    PinKey,
    pinset::{
        counters::Counter,
        mutation::{Before, Mutation},
        stored_pin,
    },
    ports::datastore::{Row, StoreError},
    tables::stored,
};
use std::collections::BTreeMap;

/// Number of rows read at a time.
const PAGE: usize = 256;

/// Replaces this peer's rows in `chunk`'s key range with the chunk's rows. Idempotent: rows that already match are left
/// untouched.
pub(in super::super) fn make_equal(mutation: &mut Mutation<'_>, chunk: &Chunk) -> Result<(), StoreError> {
    let mut wanted: BTreeMap<&[u8], &[u8]> =
        chunk.rows.iter().map(|(key, row)| (key.as_slice(), row.as_slice())).collect();
    let mut start = key_after(&chunk.place.after);
    loop {
        let page = mutation.staged.range_from(chunk.place.section.tree(), &[], &start, PAGE)?;
        let is_last = page.len() < PAGE;
        for (key, row) in page {
            if chunk.upto.as_ref().is_some_and(|upto| key > *upto) {
                return add(mutation, chunk.place.section, wanted);
            }
            start = key_after(&key);
            match wanted.remove(key.as_slice()) {
                Some(same) if same == row => {}
                Some(other) => replace(mutation, chunk.place.section, (key, row), Some(other))?,
                None => replace(mutation, chunk.place.section, (key, row), None)?,
            }
        }
        if is_last {
            return add(mutation, chunk.place.section, wanted);
        }
    }
}

/// Returns the smallest key greater than `key`. An empty `key` means "from the start" and is returned unchanged.
fn key_after(key: &[u8]) -> Vec<u8> {
    if key.is_empty() { Vec::new() } else { [key, &[0]].concat() }
}

fn add(
    mutation: &mut Mutation<'_>,
    section: Section,
    missing: BTreeMap<&[u8], &[u8]>,
) -> Result<(), StoreError> {
    for (key, row) in missing {
        match section {
            Section::Pins => {
                // The `else` branch is unreachable: the keys were validated when the chunk was decoded.
                let Ok(key) = PinKey::from_bytes(key) else { continue };
                // This peer may have removed the pin and still be unpinning it from IPFS; `put_pin` handles that case
                // too.
                mutation.put_pin(&key, &stored_pin::pin(&key, row), stored_pin::value(row), None)?;
            }
            Section::Tables => {
                mutation.changes.extend(stored::overwrite(mutation.staged, key.to_vec(), Some(row))?)
            }

            Section::Requests => {
                mutation.counters.add(Counter::Requests, outcomes(key));
                mutation.staged.put(section.tree(), key.to_vec(), row.to_vec());
            }
        }
    }
    Ok(())
}

fn replace(
    mutation: &mut Mutation<'_>,
    section: Section,
    (key, row): Row,
    new: Option<&[u8]>,
) -> Result<(), StoreError> {
    match section {
        Section::Pins => {
            let Ok(key) = PinKey::from_bytes(&key) else { return Ok(()) };
            let pin = stored_pin::pin(&key, &row);
            let before = Before { row, pin };
            match new {
                Some(new) => {
                    let pin = stored_pin::pin(&key, new);
                    mutation.put_pin(&key, &pin, stored_pin::value(new), Some(&before))
                }
                None => mutation.remove_pin(&key, &before),
            }
        }
        Section::Tables => {
            stored::overwrite(mutation.staged, key, new).map(|feed| mutation.changes.extend(feed))
        }
        Section::Requests => {
            match new {
                Some(new) => mutation.staged.put(section.tree(), key, new.to_vec()),
                None => {
                    mutation.counters.sub(Counter::Requests, outcomes(&key));
                    mutation.staged.delete(section.tree(), key);
                }
            }
            Ok(())
        }
    }
}

/// Returns 1 if `key` belongs to a stored request result, and 0 for any other row.
fn outcomes(key: &[u8]) -> u64 {
    u64::from(key.first() == Some(&b'r'))
}
