//! Runs the simulation of the planner with one or many random seeds.

use std::process::ExitCode;

fn main() -> anyhow::Result<ExitCode> {
    cluster_testkit::planner_simulator::SIMULATION.main()
}
