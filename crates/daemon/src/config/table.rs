//! The table of all known keys (reference/configuration.md), built from the `keys!` declarations.

use super::{
    sections::Config,
    walk::{FoundKey, Section, Walk},
};
use std::sync::LazyLock;

/// All configuration sections with their default values, in file order. Includes mutually exclusive sections, such as
/// `consensus.crdt` and `consensus.raft`.
pub(crate) static SECTIONS: LazyLock<Vec<Section>> = LazyLock::new(|| Walk::list(&mut Config::default()));

pub(crate) fn section(path: &str) -> Option<&'static Section> {
    SECTIONS.iter().find(|section| section.path == path)
}

pub(crate) fn keys() -> impl Iterator<Item = &'static FoundKey> {
    SECTIONS.iter().flat_map(|section| &section.keys)
}

pub(crate) fn find(path: &str) -> Option<&'static FoundKey> {
    keys().find(|key| key.path == path)
}

/// Returns whether `path` names a table that contains known keys, directly or in nested tables.
pub(crate) fn is_table(path: &str) -> bool {
    keys().any(|key| key.path.strip_prefix(path).is_some_and(|rest| rest.starts_with('.')))
}

/// Returns whether the value of a key is its default.
pub(crate) fn has_default(key: &FoundKey) -> bool {
    find(&key.path).is_some_and(|default| default.value == key.value)
}
