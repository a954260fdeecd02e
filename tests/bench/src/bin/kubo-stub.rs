//! `kubo-stub`: answers the RPC calls that a cluster peer makes to its IPFS daemon, after a fixed delay, and counts
//! them.

use std::process::ExitCode;

fn main() -> ExitCode {
    cluster_bench::stub_main()
}
