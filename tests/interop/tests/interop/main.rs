//! Tests against other implementations: `cargo xtask test interop`.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod go_cluster;
mod go_swarm;
mod kubo_connector;
mod unixfs_pairs;
mod unixfs_vectors;
