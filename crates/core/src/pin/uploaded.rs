//! What an upload does to a pin that exists already (reference/behaviour.md#if-pinned-content-is-added-again).
//!
//! Whoever uploads does not name a CID, and may not know that it is pinned. So an upload can only strengthen the pin.
//! In each function, `asked` is the pin that the upload would make of new content, with both factors filled in.

use super::{Pin, PinDepth, ReplicationFactors, dropped::quoted};
use crate::{
    PeerId,
    access::weakening,
    policy::{NO_POLICY, POLICY_KEY},
};

impl Pin {
    /// Returns whether `asked` keeps the content less safely than this pin in any respect.
    pub fn is_weakened_by(&self, asked: &Self) -> bool {
        weakening(self, asked, ReplicationFactors::default()).is_some()
    }

    /// Returns this pin with the higher factors, the later expiry, the greater depth and the origins of both.
    #[must_use]
    pub fn strengthened_by(&self, asked: &Self) -> Self {
        let mut pin = self.clone();
        // Most uploads ask for every peer merely by default.
        if self.options.policy().is_empty() || !asked.is_everywhere() {
            pin.options.replication = self.options.replication.at_least(asked.options.replication);
        }
        pin.options.expire_at =
            self.options.expire_at.zip(asked.options.expire_at).map(|(own, other)| own.max(other));
        if asked.depth != PinDepth::DIRECT {
            pin.depth = asked.depth;
        }
        let new_origins =
            asked.options.origins.iter().filter(|origin| !self.options.origins.contains(origin));
        pin.options.origins.extend(new_origins.cloned());
        pin
    }

    /// Takes the name and the metadata that `asked` gives, and erases nothing that it leaves out. A policy is never replaced.
    pub fn take_labels(&mut self, asked: &Self) {
        if !asked.options.name.is_empty() {
            self.options.name.clone_from(&asked.options.name);
        }
        let keeps_policy = !self.options.policy().is_empty() || self.is_everywhere();
        let taken = asked.options.metadata.iter().filter(|(key, _)| !keeps_policy || *key != POLICY_KEY);
        self.options.metadata.extend(taken.map(|(key, value)| (key.clone(), value.clone())));
    }

    /// Adds holders from `peers`, in that order, until there are as many as the factors allow.
    pub fn fill_allocations(&mut self, peers: impl IntoIterator<Item = PeerId>) {
        let max = usize::try_from(self.options.replication.max).unwrap_or(0);
        if self.is_everywhere() {
            self.allocations.clear();
        }
        for peer in peers {
            if self.allocations.len() < max && !self.allocations.contains(&peer) {
                self.allocations.push(peer);
            }
        }
    }

    /// Describes the options that this pin has in place of those `asked` for.
    pub fn kept_despite(&self, asked: &Self) -> Vec<String> {
        let own = &self.options;
        let mut kept = Vec::new();
        if own.replication != asked.options.replication {
            kept.push(format!("its replication factor ({})", own.replication));
        }
        if own.expire_at != asked.options.expire_at {
            kept.push(
                if own.expire_at.is_some() { "its later expiry" } else { "its unlimited lifetime" }
                    .to_owned(),
            );
        }
        if own.name != asked.options.name && !own.name.is_empty() {
            kept.push(format!("its name {}", quoted(&own.name)));
        }
        if own.policy() != asked.options.policy() {
            kept.push(format!("its policy ({})", own.policy_entry().unwrap_or(NO_POLICY)));
        } else if own.metadata != asked.options.metadata {
            kept.push("its metadata".to_owned());
        }
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::UnixSeconds;

    fn pin(name: &str, (min, max): (i32, i32), expiry: Option<u64>) -> Pin {
        let mut pin = Pin::new("bafkqaaa".parse().unwrap());
        pin.options.name = name.to_owned();
        pin.options.replication = ReplicationFactors { min, max };
        pin.options.expire_at = expiry.map(UnixSeconds);
        pin
    }

    #[test]
    fn each_option_is_the_stronger_of_both() {
        let cases = [
            (((3, 3), None), ((1, 1), Some(9)), ((3, 3), None), true),
            (((1, 1), Some(9)), ((3, 3), None), ((3, 3), None), false),
            (((1, 3), Some(9)), ((2, 2), Some(20)), ((2, 3), Some(20)), true),
            (((-1, -1), Some(9)), ((5, 5), Some(9)), ((-1, -1), Some(9)), true),
            (((2, 2), Some(9)), ((-1, -1), Some(5)), ((-1, -1), Some(9)), true),
        ];
        for (own, asked, result, is_weaker) in cases {
            let own = pin("own", own.0, own.1);
            let asked = pin("asked", asked.0, asked.1);
            assert_eq!(own.strengthened_by(&asked), pin("own", result.0, result.1));
            assert_eq!(own.is_weakened_by(&asked), is_weaker);
        }
    }
}
