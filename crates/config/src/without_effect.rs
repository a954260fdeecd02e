//! Settings that are accepted for compatibility with Go IPFS Cluster but have no effect.

use crate::{sections::Config, table::Key};

impl Config {
    /// Returns a message for each setting that was changed from its default but has no effect, as its doc comment says.
    pub(crate) fn settings_without_effect(&self) -> Vec<String> {
        let message = |key: Key| {
            let why = key.about.strip_prefix("Without effect: ")?.trim_end_matches('.').replace('\n', " ");
            (!key.has_default()).then(|| format!("{} has no effect here: {why}", key.path))
        };
        self.sections().into_iter().flat_map(|section| section.keys).filter_map(message).collect()
    }
}
