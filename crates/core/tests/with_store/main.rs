//! Tests of the parts that work on a store.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod change_feed;
mod pinset;
mod queued_pins;
mod search;
mod staging;
mod tracker;
