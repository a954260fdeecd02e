//! Tests a peer and its workers against fakes of their ports.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod adding;
mod block_release;
mod informers;
mod releases;
mod tracker_worker;
