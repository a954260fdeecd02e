//! The command-line client of the REST API. Each run executes one command.

mod activity;
mod batch;
mod commands;
mod contexts;
mod descriptors;
mod domains;
mod exit;
mod failure;
mod global_flags;
mod hidden_text;
mod hosts;
#[cfg(feature = "libp2p")]
mod libp2p;
mod link;
mod output;
mod parse;
mod peer_names;
mod pin_options;
mod platform;
mod program;
mod progress;
mod relative_time;
mod remedy;
mod search;
mod session;
mod settle;
mod shards;
mod size;
mod table;
mod text;
mod waiting;

#[cfg(feature = "libp2p")]
use cluster_same_features as _;
use failure::Failure;
use std::process::ExitCode;

/// `get` frees buffers of some MiB all the time. The C library gives them back to the system, and faults them in again.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let mut words = std::env::args_os();
    let program = program::program(&words.next().unwrap_or_default().to_string_lossy());
    let cli = match program::parse(&program, words) {
        Ok(cli) => cli,
        Err(stop) => return stop.report(),
    };
    let Some(output) = output::Output::new(cli.global.encoding()) else {
        return Failure::client("", "unsupported encoding").report_as_text();
    };
    // Use a single-threaded runtime: spawning worker threads would take longer than most commands do.
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return Failure::client("starting", error).report_as_text(),
    };
    runtime.block_on(commands::run(&program, cli, output))
}
