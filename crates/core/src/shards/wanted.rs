//! Decides what a record must keep, from its intent and the other claims on its root.

use super::Record;
use crate::{PinDepth, ReplicationFactors, claims::Claim};

/// What the claims on a root mean for one of its records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// The factors of the shards: the highest of all who rely on them.
    pub factors: ReplicationFactors,
    /// The versions of names that are whole, and rely on the shards once those have their copies.
    pub versions_to_convert: Vec<Claim>,
    /// Whether the record claims the whole form until then.
    pub has_whole_form: bool,
    /// Whether claims of tenants rely on the shards.
    pub has_tenants: bool,
}

pub(super) fn is_of_operators_name(claim: &Claim) -> bool {
    claim.owner.is_operator() && claim.source.label().is_some()
}

impl Wanted {
    /// A name on every peer raises no factors, because a root may be larger than any peer. If its version is whole, it stays so.
    pub fn of(record: &Record, on_root: &[Claim]) -> Self {
        let live = || on_root.iter().filter(|claim| claim.is_live());
        let versions = || live().filter(|claim| !record.is_for_tenants && is_of_operators_name(claim));
        let of_tenants =
            || live().filter(|claim| claim.is_sharded()).map(|claim| claim.pin.options.replication);
        let of_names =
            versions().map(|version| version.pin.options.replication).filter(|it| !it.is_everywhere());
        let of_operator = (!record.is_for_tenants).then_some(record.options.replication);
        let highest = of_tenants().chain(of_names).chain(of_operator).reduce(ReplicationFactors::at_least);
        let factors = highest.unwrap_or(record.options.replication);
        let can_rely_on_shards = |version: &&Claim| {
            version.pin.depth != PinDepth::DIRECT
                && factors.at_least(version.pin.options.replication) == factors
        };
        Self {
            factors,
            versions_to_convert: versions().filter(can_rely_on_shards).cloned().collect(),
            has_whole_form: live().any(|claim| claim.owner == record.owner()),
            has_tenants: of_tenants().next().is_some(),
        }
    }
}
