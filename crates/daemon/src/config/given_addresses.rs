//! Tracks which listen addresses came from environment variables. If such an address exposes an API to the network, the
//! exposure is assumed to be intentional.

use super::mistake::Origin;
use std::collections::BTreeMap;

/// Maps each listen address key that was set from the environment to the name of the variable that set it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GivenAddresses(BTreeMap<String, String>);

impl GivenAddresses {
    pub(super) fn among(origins: &BTreeMap<String, Origin>) -> Self {
        let given = origins.iter().filter_map(|(key, origin)| match origin {
            Origin::Variable(name) if key.ends_with("listen_multiaddress") => {
                Some((key.clone(), name.clone()))
            }
            _ => None,
        });
        Self(given.collect())
    }

    /// Returns the name of the environment variable that set `key`, if any.
    pub(super) fn variable(&self, key: &str) -> Option<&String> {
        self.0.get(key)
    }
}
