//! Tests of what an operator does on an ordinary day: invite, get, restore, hand out tokens, audit, and ask the doctor.

mod adopting;
mod adopting_setup;
mod backups;
mod denylists;
mod doctor;
mod editing;
mod file_systems;
mod following;
mod getting;
mod hosting;
mod inventory;
mod inviting;
mod kubo_versions;
mod name_keys;
mod node_calls;
mod node_names;
mod ownership;
mod passwords;
mod publishing;
mod quotas;
mod restoring;
mod tenant_routes;
mod tenants;
mod tokens;
mod typing;
mod upgrading;
