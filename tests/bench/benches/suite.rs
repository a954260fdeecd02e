//! Whole peers under load through their REST API, beside Go IPFS Cluster.

use std::process::ExitCode;

fn main() -> ExitCode {
    cluster_bench::main()
}
