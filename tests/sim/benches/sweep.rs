//! Renews ten million provider records on a simulated DHT.
//!
//! `cargo xtask bench sweep [KEYS] [SERVERS]` fails if a key is renewed late, or if memory reaches 256 MiB.
#![allow(clippy::unwrap_used)]

use cluster_datastore::FjallStore;
use cluster_public_net::simulation::renew_across_a_restart;
use std::sync::Arc;

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() {
    let mut arguments = std::env::args().skip(1);
    let keys = arguments.next().map_or(10_000_000, |text| text.parse().unwrap());
    let servers = arguments.next().map_or(10_000, |text| text.parse().unwrap());
    let folder = tempfile::tempdir().unwrap();
    let open = || Arc::new(FjallStore::open_with_whole_keys(folder.path(), 16 << 20).unwrap()) as _;
    renew_across_a_restart(servers, keys, open).await;
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let peak = peak.trim().trim_end_matches(" kB").parse::<u64>().unwrap() >> 10;
    println!("peak memory, of which the simulation has 4 bytes for each key: {peak} MiB");
    assert!(peak < 256);
}
