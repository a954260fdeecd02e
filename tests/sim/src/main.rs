//! `cargo xtask simulate`.

use clap::Parser;
use cluster_sim::{crdt, defects, operator, planner, raft, simulation::Seeds};
use std::process::ExitCode;

/// Simulate clusters with random faults, in virtual time. For long runs, use `cargo xtask simulate --release …`
#[derive(Parser)]
#[command(bin_name = "cargo xtask simulate")]
enum Simulator {
    #[command(about = crdt::SIMULATION.about)]
    Crdt(Seeds),
    #[command(about = raft::SIMULATION.about)]
    Raft(Seeds),
    #[command(about = planner::SIMULATION.about)]
    Planner(Seeds),
    #[command(about = operator::SIMULATION.about)]
    Operator(Seeds),
    #[command(about = operator::RECOVERY.about)]
    Recovery(Seeds),
    #[command(about = operator::TRUST.about)]
    Trust(Seeds),
    #[command(about = operator::DELETION.about)]
    Deletion(Seeds),
    #[command(about = operator::PLACEMENT.about)]
    Placement(Seeds),
    Defects(defects::command::Arguments),
}

fn main() -> anyhow::Result<ExitCode> {
    match Simulator::parse() {
        Simulator::Crdt(seeds) => crdt::SIMULATION.main(&seeds),
        Simulator::Raft(seeds) => raft::SIMULATION.main(&seeds),
        Simulator::Planner(seeds) => planner::SIMULATION.main(&seeds),
        Simulator::Operator(seeds) => operator::SIMULATION.main(&seeds),
        Simulator::Recovery(seeds) => operator::RECOVERY.main(&seeds),
        Simulator::Trust(seeds) => operator::TRUST.main(&seeds),
        Simulator::Deletion(seeds) => operator::DELETION.main(&seeds),
        Simulator::Placement(seeds) => operator::PLACEMENT.main(&seeds),
        Simulator::Defects(arguments) => defects::command::run(&arguments).map(|()| ExitCode::SUCCESS),
    }
}
