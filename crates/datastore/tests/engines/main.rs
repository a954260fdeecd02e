//! Tests the engines against killed processes and corrupt files. Full and failing disks are in `tests/e2e`.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod conformance;
mod damaged_tables;
mod files;
mod generations;
mod killed;
mod left_out;
mod locked;
mod newer_engine;
mod second_journal;
mod torn_journal;
mod unreadable_pin;
