//! Tests of the parts that work on a store.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod change_feed;
mod claims;
mod naming;
mod newly_queued;
mod pinset;
mod retention;
mod search;
mod shards;
mod staging;
mod tables;
mod tracker;
mod usage;
