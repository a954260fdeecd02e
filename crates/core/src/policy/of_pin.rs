//! How a pin names its policy. That is in its metadata, so that it survives Go peers and exports, and works through every API.

use crate::PinOptions;
use std::collections::BTreeSet;

/// The key in the metadata. A pin that is derived from claims has the policies of all, with commas between them.
pub const POLICY_KEY: &str = "cluster-policy";

/// The name that asks for no policy, not even the default one.
pub const NO_POLICY: &str = "none";

impl PinOptions {
    /// Returns the names of the pin's policies; empty if it has none.
    pub fn policy(&self) -> &str {
        self.policy_entry().filter(|names| *names != NO_POLICY).unwrap_or_default()
    }

    /// Returns what the metadata says about the policy, even if that is [`NO_POLICY`].
    pub fn policy_entry(&self) -> Option<&str> {
        self.metadata.get(POLICY_KEY).map(String::as_str).filter(|names| !names.is_empty())
    }

    /// Sets the policies; none if `names` is empty.
    pub fn set_policy(&mut self, names: &str) {
        match names {
            "" => self.metadata.remove(POLICY_KEY),
            _ => self.metadata.insert(POLICY_KEY.to_owned(), names.to_owned()),
        };
    }

    /// Adds the policies of `other`, which the same copies must serve. A pin on every peer can follow none.
    pub fn add_policies_of(&mut self, other: &Self) {
        let names = BTreeSet::from_iter(
            [self.policy(), other.policy()].into_iter().flat_map(|names| names.split_terminator(',')),
        );
        if !names.is_empty() {
            let names = if self.replication.is_everywhere() {
                String::new()
            } else {
                Vec::from_iter(names).join(",")
            };
            self.set_policy(&names);
        }
    }

    /// Returns whether there is metadata besides the policy.
    pub fn has_own_metadata(&self) -> bool {
        self.metadata.keys().any(|key| key != POLICY_KEY)
    }

    /// Takes the metadata of `old` unless these options have some, and likewise its policy.
    pub fn inherit_metadata(&mut self, old: &Self) {
        let policy = self.policy_entry().or(old.policy_entry()).unwrap_or_default().to_owned();
        if !self.has_own_metadata() {
            self.metadata.clone_from(&old.metadata);
        }
        self.set_policy(&policy);
    }
}
