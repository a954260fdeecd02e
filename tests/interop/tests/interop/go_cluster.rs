//! Tests clusters that mix Go IPFS Cluster 1.1.6 peers with ours, each in its own network namespace, with real Kubos.
//!
//! `cargo xtask test interop go_cluster` runs these tests. `CLUSTER_GO_BIN` must name the folder of the Go programs.
//! Other variables, with defaults in parentheses:
//!
//! - `CLUSTER_LIVE_SEED`: the first seed of the random tests (1).
//! - `CLUSTER_LIVE_SEEDS`: how many seeds to run (1).
//! - `CLUSTER_LIVE_USUAL_SEEDS`: how many seeds to run with the default intervals from `init` (1).
//! - `CLUSTER_LIVE_MINUTES`: duration of the soak test (2).
#![cfg(target_os = "linux")]

mod agreement;
mod book;
mod chaos;
mod claims;
mod followed;
mod meshes;
mod plan;
mod recorded;
mod relayed;
mod settled;
mod soak;
mod text;
mod usage;
mod without_a_peer;

/// Reads a number from an environment variable, if it is set.
fn number(variable: &str, default: u64) -> u64 {
    let Some(text) = std::env::var_os(variable) else { return default };
    text.to_str().and_then(|text| text.parse().ok()).unwrap_or_else(|| panic!("{variable} is not a number"))
}
