//! Rolling upgrades from the programs of the previous release.

mod shards;
mod tenants;
mod volunteers;
