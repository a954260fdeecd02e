//! Tests against other implementations: `cargo xtask test interop`.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod aarch64;
mod applications;
mod clients;
mod disagreement;
mod gateway;
mod go_cluster;
mod go_swarm;
mod kubo_connector;
mod live_go;
mod migrating;
mod node_rpc;
mod replayed;
mod rest_over_libp2p;
mod unixfs_pairs;
mod unixfs_vectors;
mod upgrading;
mod websites;
