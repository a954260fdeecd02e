//! Runs the Raft cluster simulation with one or many random seeds. Can also inject deliberate defects into the
//! production code, to check that the simulation catches them.

use std::process::ExitCode;

fn main() -> anyhow::Result<ExitCode> {
    cluster_testkit::raft_simulator::SIMULATION.main()
}
