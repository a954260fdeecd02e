//! Tests of the peer's workers.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod informers;
mod tracker_worker;
