//! Tests of whole peers, most with real IPFS daemons. They share one test binary so that their waits overlap.
//! `cargo xtask test e2e raft::` runs the tests of one file.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod apis;
mod commands;
mod consensus;
mod content;
mod durability;
mod manual;
mod membership;
mod operator;
mod public_network;
mod release;
mod replication;
mod swarm;
