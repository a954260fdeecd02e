//! Each module is a benchmark, which the first argument names. `cargo xtask bench` lists their first lines.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod add;
mod crdt_ceiling;
mod data_path;
mod disks;
mod filters;
mod mirror;
mod names;
mod node;
mod placement;
mod public;
mod reachability;
mod repair;
mod report;
mod rotation;
mod rpc;
mod shards;
mod store_ingest;
mod suite;

use anyhow::{Result, bail};
use cluster_bench::launch::{benchmark, enter_repository, options, run_selected};
use std::process::ExitCode;

fn main() -> Result<ExitCode> {
    enter_repository()?;
    match benchmark().as_str() {
        "add" => run_selected(add::MEASUREMENTS)?,
        "crdt-ceiling" => crdt_ceiling::run(options())?,
        "data-path" => data_path::run(options()),
        "disks" => disks::run(options())?,
        "filters" => filters::run(),
        "mirror" => println!("{}", mirror::run(&options())),
        "names" => run_selected(names::MEASUREMENTS)?,
        "node" => run_selected(node::MEASUREMENTS)?,
        "placement" => run_selected(placement::MEASUREMENTS)?,
        "public" => run_selected(public::MEASUREMENTS)?,
        "reachability" => run_selected(reachability::MEASUREMENTS)?,
        "repair" => run_selected(repair::MEASUREMENTS)?,
        "report" => report::run(&options())?,
        "rotation" => rotation::run(),
        "rpc" => run_selected(rpc::MEASUREMENTS)?,
        "shards" => shards::run(options()),
        "store-ingest" => store_ingest::run(options())?,
        "suite" => return Ok(suite::run()),
        other => bail!("there is no benchmark {other:?}"),
    }
    Ok(ExitCode::SUCCESS)
}
