//! Component tests of both backends of the `Consensus` port.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod crdt;
mod raft;

use cluster_runtime::simulation::{self, HostClock};

/// Runs a test in virtual time. Paused Tokio time would not do: it jumps ahead while the store's threads work.
fn simulate(test: impl Future<Output = ()> + Send + 'static) {
    const SEED: u64 = 1;
    const DISK_LATENCY_MS: u64 = 2;
    let on_host =
        async { simulation::spawn_on(simulation::host(HostClock::default(), DISK_LATENCY_MS), test).await };
    simulation::run(SEED, on_host).unwrap().unwrap();
}
