//! Crashes, power cuts, bad disks and backups.

mod backup;
mod bad_disk;
mod clocks;
mod disk_recovery;
mod kill9;
mod node_disk_full;
mod powercut;
mod recovery;
pub(crate) mod restored_content;
mod several_disks;
mod store_disk_full;
mod store_failed_sync;
