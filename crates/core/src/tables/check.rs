//! The part of `state check` that compares the index of the tables with their rows.

use super::stored::{DEPTH, DIGEST, Indexed, claim_in, decode_digest, decode_row, digest_key, is_sound};
use crate::{
    claims::{
        self, Claim,
        index::{COUNTS, Counts, PENDING, is_pending, only_key, pending_key},
    },
    naming::due,
    pinset::{Staged, ranges::RangeDigest, read},
    ports::datastore::{Cursor, MAX_PAGE, StoreError, Tree},
    shards::{
        backlog,
        index::{List, record_in},
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// Reports each mismatch with its tree and, for a digest, its key: the names of guarded rows must not reach a log.
pub(crate) fn check(staged: &Staged, mut report: impl FnMut(Tree, &[u8], &str)) -> Result<(), StoreError> {
    // Several rows share an entry that says what is due.
    let view = staged.committed();
    let mut shared = BTreeSet::new();
    let mut digests = BTreeMap::<_, RangeDigest>::new();
    let mut entries = 0_i64;
    let mut cursor = Cursor::all(Tree::Tables);
    let mut recount = Recount::default();
    while !cursor.is_done() {
        for row in cursor.next_page_of(view, MAX_PAGE)? {
            if !is_sound(&row) {
                report(Tree::Tables, &[], "a row cannot be read");
            }
            let Some((name, version)) = decode_row(&row) else { continue };
            let Some(indexed) = Indexed::of(&name, &version) else { continue };
            if let Some(claim) = claim_in(&name, &version) {
                let is_first = recount.own.last().is_none_or(|last| last.pin.cid != claim.pin.cid);
                match view.get(Tree::TableIndex, &only_key(&claim.pin.key()))? {
                    Some(only) if only.is_empty() || only == name.as_bytes() => {
                        entries += i64::from(is_first)
                    }
                    _ => report(Tree::TableIndex, &[], "a claim cannot be found by its CID"),
                }
                let key = claim.pin.key();
                if is_first
                    && view.get(Tree::TableIndex, &pending_key(&key))?.is_none()
                    && is_pending(
                        read::untagged_pin(view, &key)?.as_ref(),
                        &claims::read::on(view, &key, None)?,
                    )
                {
                    report(Tree::TableIndex, &[], "a claim is missing from the work of the upkeep");
                }
                recount.add(claim);
            }
            if let Some(record) = record_in(&name, &version.val)
                && backlog::lacks_entry(staged, &record)?
            {
                report(Tree::TableIndex, &[], "a sharded root is missing from the backlog");
            }
            let due =
                due::entries(staged, &indexed.subjects)?.into_iter().filter(|key| shared.insert(key.clone()));
            for key in indexed.keys.into_iter().chain(due) {
                match view.get(Tree::TableIndex, &key)? {
                    Some(_) => entries += 1,
                    None => report(Tree::TableIndex, &[], "a row is missing"),
                }
            }
            for length in 1..=DEPTH {
                let digest = digests.entry(digest_key(&indexed.bucket[..length])).or_default();
                digest.add(RangeDigest { count: 1, sum: indexed.hash });
            }
        }
    }
    let mut cursor = Cursor::all(Tree::TableIndex);
    while !cursor.is_done() {
        for (key, row) in cursor.next_page_of(view, MAX_PAGE)? {
            if key.first() == Some(&COUNTS) {
                if recount.counts.remove(&key) != Some(Counts::decode(Some(row))) {
                    report(Tree::TableIndex, &[], "the usage of a tenant does not match its claims");
                }
            } else if key.first() == Some(&PENDING) || List::is_of_several_rows(&key) {
                // No content depends on a spare entry.
            } else if key.first() != Some(&DIGEST) {
                entries -= 1;
            } else if digests.remove(&key).is_none_or(|digest| Some(digest) != decode_digest(&row)) {
                report(Tree::TableIndex, &key, "the digest does not match the rows");
            }
        }
    }
    digests.keys().for_each(|key| report(Tree::TableIndex, key, "the digest is missing"));
    if recount.counts.values().any(|counts| *counts != Counts::default()) {
        report(Tree::TableIndex, &[], "the usage of a tenant is missing");
    }
    if entries != 0 {
        report(Tree::TableIndex, &[], &format!("{} rows belong to no row of a table", -entries));
    }
    Ok(())
}

/// Adds up the claims, which come by CID and owner.
#[derive(Default)]
struct Recount {
    counts: BTreeMap<Vec<u8>, Counts>,
    /// Those that have come of the last CID and owner.
    own: Vec<Claim>,
}

impl Recount {
    fn add(&mut self, claim: Claim) {
        self.own.retain(|last| last.owner == claim.owner && last.pin.cid == claim.pin.cid);
        let counts = self.counts.entry(Counts::key(&claim.owner)).or_default();
        let before = Counts::of(&self.own);
        self.own.push(claim);
        *counts = counts.replace(before, Counts::of(&self.own));
    }
}
