//! The conditions and the order of a search for pins.

use crate::{Pin, PinKindFilter, UnixMillis, claims::Owner};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// A query. A pin matches when it meets every condition that is given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PinSearch {
    /// The pin types to include in the results.
    pub kinds: PinKindFilter,
    /// The name must be exactly this.
    pub name: Option<String>,
    /// The name must begin with this.
    pub name_prefix: Option<String>,
    /// The name must have this in it, whatever the case of its letters. No index helps with that.
    pub name_part: Option<String>,
    /// The same, in the name, in that of a tenant who has the pin, or in that tenant's name for it.
    pub text: Option<String>,
    /// Only this tenant's pins. The other conditions are then about its claims.
    pub tenant: Option<Owner>,
    /// Entries that the metadata must have.
    pub metadata: Vec<(String, String)>,
    /// Matches pins created at or after this time.
    pub created_from: Option<UnixMillis>,
    /// Matches pins created before this time.
    pub created_before: Option<UnixMillis>,
    /// The order in which the pins are returned.
    pub order: SearchOrder,
}

/// The sort order of search results.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SearchOrder {
    /// The cheapest order: index order if the search uses an index, otherwise binary CID order.
    #[default]
    Any,
    /// Latest first; pins without a time of creation are left out.
    Newest,
    /// Earliest first; pins without a time of creation are left out.
    Oldest,
    /// By name. Only the claims of a tenant can be sorted so.
    Name,
    /// By size. Only the claims of a tenant can be sorted so.
    Largest,
}

impl Default for PinSearch {
    fn default() -> Self {
        Self {
            kinds: PinKindFilter::ALL,
            name: None,
            name_prefix: None,
            name_part: None,
            text: None,
            tenant: None,
            metadata: Vec::new(),
            created_from: None,
            created_before: None,
            order: SearchOrder::Any,
        }
    }
}

pub(super) fn contains(name: &str, part: &str) -> bool {
    name.to_lowercase().contains(&part.to_lowercase())
}

impl PinSearch {
    /// Returns whether the query filters by nothing but pin type, and requests no particular order.
    pub fn is_all(&self) -> bool {
        *self == Self { kinds: self.kinds, ..Self::default() }
    }

    /// Returns whether a pin matches.
    pub fn matches(&self, pin: &Pin) -> bool {
        self.kinds.matches(pin.kind)
            && self.matches_labels(&pin.options.name, &pin.options.metadata)
            && self.text.as_ref().is_none_or(|text| contains(&pin.options.name, text))
            && self.matches_time(pin.created_millis())
    }

    /// Returns whether a time of creation is within the bounds.
    pub fn matches_time(&self, created: Option<UnixMillis>) -> bool {
        self.created_from.is_none_or(|from| created.is_some_and(|at| at >= from))
            && self.created_before.is_none_or(|before| created.is_some_and(|at| at < before))
    }

    /// Returns whether the name and the metadata meet the conditions that no claim could meet in their place.
    pub fn matches_labels(&self, name: &str, metadata: &BTreeMap<String, String>) -> bool {
        self.name.as_ref().is_none_or(|wanted| wanted == name)
            && self.name_prefix.as_ref().is_none_or(|prefix| name.starts_with(prefix.as_str()))
            && self.name_part.as_ref().is_none_or(|part| contains(name, part))
            && self.metadata.iter().all(|(key, value)| metadata.get(key) == Some(value))
    }

    /// Hashes the query, together with any other parameters that affect the results (`also`). Pagination cursors embed
    /// this hash so that they cannot be reused with a different query.
    pub fn digest(&self, also: &str) -> [u8; 8] {
        let digest = Sha256::digest(format!("{self:?} {also}"));
        std::array::from_fn(|at| digest[at])
    }
}
