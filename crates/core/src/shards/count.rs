//! Counts pins as people do: a root is one pin, and its shards are none (reference/shards.md#counts).
//! All functions fail when the store does.

use super::{read, tally::Tally};
use crate::{
    Cid, PinKey, pinset,
    ports::datastore::{Snapshot, StoreError},
};
use std::collections::BTreeSet;

/// How some stored pins differ from the pins that listings have for them. Without sharded roots, it is all zeros.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RootCount {
    /// The roots, which are not in the pinset.
    pub roots: u64,
    /// The stored pins that are shards or manifests, and no pins of anybody besides.
    pub shards: u64,
    /// The stored pins with the CID of a root, as during a conversion.
    pub whole_forms: u64,
}

impl RootCount {
    /// Counts in the whole pinset. It reads no record that is at rest.
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let Tally { roots, split_roots, derived_pins, shards, hidden_shards, whole_roots } =
            Tally::read(view)?;
        // A follower has the records without their claims. It lists the shards, and no root.
        if split_roots > 0 && shards == 0 {
            return Ok(Self::default());
        }
        Ok(Self {
            roots: roots.saturating_sub(whole_roots),
            shards: hidden_shards,
            whole_forms: derived_pins.saturating_sub(whole_roots) + plain_whole_forms(view)?,
        })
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
        let mut hidden = read::HiddenPins::new(view);
        for cid in cids {
            let key = PinKey::from_cid(cid);
            if shown.contains(&key) {
                found.whole_forms += 1;
                found.roots.insert(*cid);
            } else if hidden.contains(cid)? {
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

/// Counts the plain pins that the job is about to take over.
fn plain_whole_forms(view: &dyn Snapshot) -> Result<u64, StoreError> {
    let roots = BTreeSet::from_iter(read::backlog(view)?.into_iter().filter_map(|(record, _)| record.root));
    let mut count = 0;
    for root in roots.iter().map(PinKey::from_cid) {
        let is_plain = pinset::read::untagged_pin(view, &root)?.is_some_and(|pin| !pin.is_claimed);
        count += u64::from(is_plain && read::shown(view, &root)?.is_some());
    }
    Ok(count)
}
