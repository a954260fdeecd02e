//! Runs the simulation of an operator with one or many random seeds.

use std::process::ExitCode;

fn main() -> anyhow::Result<ExitCode> {
    cluster_testkit::operator_simulator::SIMULATION.main()
}
