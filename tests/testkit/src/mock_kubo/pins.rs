//! The pins of the mock.

use std::{collections::BTreeMap, ops::Bound};

/// How a CID is pinned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum PinnedAs {
    /// The whole graph.
    Recursive,
    /// Only the root block.
    Direct,
}

impl PinnedAs {
    /// Returns Kubo's name for this pin type.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Recursive => "recursive",
            Self::Direct => "direct",
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Pins {
    by_cid: BTreeMap<Box<str>, PinnedAs>,
}

impl Pins {
    pub(crate) fn insert(&mut self, cid: &str, kind: PinnedAs) {
        self.by_cid.insert(cid.into(), kind);
    }

    pub(crate) fn remove(&mut self, cid: &str) -> bool {
        self.by_cid.remove(cid).is_some()
    }

    pub(crate) fn get(&self, cid: &str) -> Option<PinnedAs> {
        self.by_cid.get(cid).copied()
    }

    pub(crate) fn count(&self, kind: PinnedAs) -> usize {
        self.by_cid.values().filter(|k| **k == kind).count()
    }

    /// Scans up to `limit` pins, starting past the cursor `after`. Returns the pins of type `kind` (of any type, if
    /// `None`) and the cursor for the next page.
    pub(crate) fn page(&self, kind: Option<PinnedAs>, after: Option<&str>, limit: usize) -> Page {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut page = Page { pins: Vec::new(), next: None };
        for (cid, is) in self.by_cid.range::<str, _>((from, Bound::Unbounded)).take(limit) {
            if kind.is_none_or(|k| k == *is) {
                page.pins.push((cid.clone(), *is));
            }
            page.next = Some(cid.clone());
        }
        page
    }
}

/// One page of a pin listing. `next` is `None` on the last page.
#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) pins: Vec<(Box<str>, PinnedAs)>,
    pub(crate) next: Option<Box<str>>,
}
