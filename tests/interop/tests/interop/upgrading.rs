//! Rolling upgrades from the programs of earlier releases.

mod history;
mod shards;
mod tables;
mod tenants;
mod volunteers;
