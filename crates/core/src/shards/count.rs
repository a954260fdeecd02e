//! Counts pins as people do: a root is one pin, and its shards are none (reference/shards.md#counts).
//! All functions fail when the store does.

use super::{Part, read};
use crate::{
    Cid, PinKey,
    claims::usage,
    pinset::{self, counters::Counters, search::SearchOrder},
    ports::datastore::{MAX_PAGE, Snapshot, StoreError},
    tables::{Audience, UsesShards, stored},
};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashSet};

/// How some stored pins differ from the pins that listings have for them. Without sharded roots, it is all zeros.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RootCount {
    /// The roots, which are not in the pinset.
    pub roots: u64,
    /// The stored pins that are shards or manifests.
    pub shards: u64,
    /// The stored pins with the CID of a root, as during a conversion.
    pub whole_forms: u64,
}

impl RootCount {
    /// Counts in the whole pinset. It reads all records and their claims: to count often, use a [`RootCounter`].
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        RootCounter::default().count(view)
    }

    /// Returns the number of stored pins that listings leave out.
    pub fn hidden(&self) -> u64 {
        self.shards + self.whole_forms
    }

    /// Returns the number of pins for which so many `stored` ones stand.
    pub fn pins(&self, stored: u64) -> u64 {
        stored.saturating_sub(self.hidden()) + self.roots
    }
}

/// Counts like [`RootCount`] among some stored pins, such as those of one peer.
#[derive(Debug, Default)]
pub struct RootsAmong {
    roots: BTreeSet<Cid>,
    shards: u64,
    whole_forms: u64,
}

impl RootsAmong {
    /// Looks up the stored pins with these CIDs.
    pub fn read(view: &dyn Snapshot, cids: &[Cid]) -> Result<Self, StoreError> {
        let mut found = Self::default();
        let shown = read::shown_among(view, cids.iter().map(PinKey::from_cid).collect())?;
        for cid in cids {
            let key = PinKey::from_cid(cid);
            if shown.contains(&key) {
                found.whole_forms += 1;
                found.roots.insert(*cid);
            } else if read::is_hidden(view, cid)? {
                found.shards += 1;
                let records = read::claiming(view, &key)?;
                found.roots.extend(records.iter().filter(|it| it.is_live()).filter_map(|it| it.root));
            }
        }
        Ok(found)
    }

    /// Adds what was found among other pins.
    pub fn include(&mut self, other: &Self) {
        self.roots.extend(other.roots.iter().copied());
        self.shards += other.shards;
        self.whole_forms += other.whole_forms;
    }

    /// Returns the number of shards.
    pub fn shards(&self) -> u64 {
        self.shards
    }

    /// Returns one of the roots.
    pub fn example(&self) -> Option<Cid> {
        self.roots.first().copied()
    }

    /// Returns the number of pins for which the `stored` ones stand. It is 0 only if they are: the shards of an upload have
    /// no root yet, but hold up a drain.
    pub fn pins(&self, stored: u64) -> u64 {
        let count =
            RootCount { roots: self.roots.len() as u64, shards: self.shards, whole_forms: self.whole_forms };
        count.pins(stored).max(stored.min(1))
    }
}

/// Counts again only what may have changed, so that roots at rest are not read.
#[derive(Debug, Default)]
pub struct RootCounter(Mutex<Counted>);

#[derive(Debug, Default)]
struct Counted {
    /// The digest of the records, and the number of claims of each that is not at rest. The others have those of their layouts.
    of_records: Option<(u64, Vec<(u64, u64)>)>,
    roots: Vec<PinKey>,
    shards: u64,
    /// The number of stored pins, and the digest of the claims.
    of_pinset: Option<(u64, u64)>,
    whole_forms: u64,
}

impl RootCounter {
    /// Counts in the whole pinset.
    pub fn count(&self, view: &dyn Snapshot) -> Result<RootCount, StoreError> {
        if stored::row::<UsesShards>(view, &())?.is_none() {
            return Ok(RootCount::default());
        }
        let mut claimed = Vec::new();
        for (record, _) in read::backlog(view)? {
            claimed.push((record.id, usage::now(view, &record.owner(), 0)?.pins));
        }
        let of_records = Some((stored::summary(view, Audience::Public)?, claimed));
        let of_pinset = Some((Counters::load(view)?.pins(), stored::summary(view, Audience::WithPins)?));

        let mut counted = self.0.lock();
        if counted.of_records != of_records {
            let (roots, shards) = roots_and_shards(view)?;
            *counted = Counted { of_records, roots, shards, ..Counted::default() };
        }
        if counted.of_pinset != of_pinset {
            let whole_forms = count_stored(view, &counted.roots)?;
            counted.whole_forms = whole_forms;
            counted.of_pinset = of_pinset;
        }
        Ok(RootCount {
            roots: counted.roots.len() as u64,
            shards: counted.shards,
            whole_forms: counted.whole_forms,
        })
    }
}

/// Lists the roots, and counts the shards of all records. Versions share shards.
fn roots_and_shards(view: &dyn Snapshot) -> Result<(Vec<PinKey>, u64), StoreError> {
    let mut shards = HashSet::new();
    for record in read::all(view)? {
        shards.extend(read::claims_of(view, &record, |claim| Part::of(claim).map(|part| part.cid))?);
    }
    let mut roots = Vec::new();
    let mut cursor = read::roots_after(SearchOrder::Any, None);
    while !cursor.is_done() {
        let page = read::next_shown(view, &mut cursor, MAX_PAGE)?;
        // A follower has the records without their claims. It lists the shards, and no root.
        let listed = page.iter().filter(|record| record.layout.is_none() || !shards.is_empty());
        roots.extend(listed.filter_map(|record| record.root.as_ref().map(PinKey::from_cid)));
    }
    Ok((roots, shards.len() as u64))
}

fn count_stored(view: &dyn Snapshot, keys: &[PinKey]) -> Result<u64, StoreError> {
    let mut count = 0;
    for keys in keys.chunks(MAX_PAGE) {
        count += pinset::read::untagged_pins(view, keys)?.iter().flatten().count() as u64;
    }
    Ok(count)
}
