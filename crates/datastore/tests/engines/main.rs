//! Tests the engines against killed processes, failing disks and corrupt files. The tests share one binary so that they
//! run in parallel.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod conformance;
mod damaged_tables;
mod disk_full;
#[cfg(target_os = "linux")]
mod failed_sync;
mod generations;
mod killed;
mod left_out;
mod locked;
mod newer_engine;
mod second_journal;
mod stores;
mod torn_journal;
mod unreadable_pin;
