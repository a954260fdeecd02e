//! Runs the CRDT cluster simulation with one or many random seeds.

use std::process::ExitCode;

fn main() -> anyhow::Result<ExitCode> {
    cluster_testkit::simulator::SIMULATION.main()
}
