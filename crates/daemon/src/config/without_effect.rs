//! Settings that are accepted for compatibility with Go IPFS Cluster but have no effect.

use super::{sections::Config, table};

impl Config {
    /// Returns a message for each setting that was changed from its default but has no effect.
    pub(super) fn settings_without_effect(&self) -> Vec<String> {
        let sections = self.sections();
        let set = sections.iter().flat_map(|section| &section.keys).filter(|key| !table::has_default(key));
        set.filter_map(|key| Some(format!("{} has no effect here: {}", key.path, key.marks.without_effect?)))
            .collect()
    }
}
