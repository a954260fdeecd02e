//! Rolling upgrades from the programs of earlier releases.

mod history;
mod tables;
mod tenants;
