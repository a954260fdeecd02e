//! Decides what a record must keep, from its intent and the other claims on its root.

use super::Record;
use crate::{PinOptions, ReplicationFactors, claims::Claim};

/// What the claims on a root mean for one of its records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// The factors of the shards: the highest of all who rely on them.
    pub factors: ReplicationFactors,
    /// Their policies: those of all who keep the root, in either form.
    pub policy: String,
    /// The versions of names that are whole, and rely on the shards once those have their copies.
    pub versions_to_convert: Vec<Claim>,
    /// Whether the record claims the whole form until then.
    pub has_whole_form: bool,
    /// Whether claims of tenants or names depend on the shards.
    pub has_dependents: bool,
}

impl Wanted {
    /// A name on every peer raises no factors, because a root may be larger than any peer. Its version keeps the copies that it
    /// has: a whole one stays whole, and a sharded one has [`Claim::shard_factors`].
    pub fn of(record: &Record, on_root: &[Claim]) -> Self {
        let own_factors = record.options.replication;
        let live = || on_root.iter().filter(|claim| claim.is_live());
        let dependents = || live().filter(|claim| claim.depends_on_shards());
        // Only the operator's own request converts a version.
        let whole_versions = || {
            live().filter(|claim| {
                !record.is_derived && claim.is_operators_version() && !claim.is_sharded_version()
            })
        };
        let asked_by = |claim: &Claim| match claim.pin.options.replication {
            factors if factors.is_everywhere() && claim.is_operators_version() => {
                claim.shard_factors.unwrap_or(own_factors)
            }
            factors => factors,
        };
        let of_operator = (!record.is_derived).then_some(own_factors);
        let asked = dependents().chain(whole_versions()).map(asked_by).chain(of_operator);
        let factors = asked.reduce(ReplicationFactors::at_least).unwrap_or(own_factors);
        let mut placed = PinOptions { replication: factors, ..PinOptions::default() };
        let own = (!record.is_derived || dependents().next().is_none()).then_some(&record.options);
        // The operator's whole pin is only an earlier or later form of its own record.
        let is_other_owner = |claim: &&Claim| {
            claim.owner != record.owner() && (record.is_derived || !claim.is_operators_pin())
        };
        for options in live().filter(is_other_owner).map(|claim| &claim.pin.options).chain(own) {
            placed.add_policies_of(options);
        }
        let has_enough_copies =
            |version: &&Claim| factors.at_least(version.pin.options.replication) == factors;
        Self {
            factors,
            policy: placed.policy().to_owned(),
            versions_to_convert: whole_versions().filter(has_enough_copies).cloned().collect(),
            has_whole_form: live().any(|claim| claim.owner == record.owner()),
            has_dependents: dependents().next().is_some(),
        }
    }

    /// Returns whether the `claim` on a shard asks for what is wanted.
    pub fn is_met_by(&self, claim: &Claim) -> bool {
        claim.pin.options.replication == self.factors && claim.pin.options.policy() == self.policy
    }

    /// Returns `record` with the factors and the policies that its shards are to have. It is not to be stored.
    pub fn placing(&self, record: &Record) -> Record {
        let mut placing = record.with_factors(self.factors);
        placing.options.set_policy(&self.policy);
        placing
    }
}
