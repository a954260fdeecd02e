//! `cluster-follow`: runs follower peers. This crate reads the arguments and prints the results. The work is done in
//! the daemon crate.

mod arguments;
mod program;
mod running;
mod tasks;

use cluster_config::Environment;
use cluster_daemon::{follow::FollowError, logging, memory, say};
use cluster_same_features as _;
use std::process::ExitCode;
use tasks::TaskError;

/// mimalloc beats the system allocator on this workload: many small allocations (store rows, requests) from several
/// threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The default log levels, which the environment can override. The access log (`restapilog`) is limited to errors so
/// that it does not drown out other messages.
const LEVELS: &str = "info,restapilog:error";

fn main() -> ExitCode {
    memory::keep_pages_small();
    let environment = Environment::process();
    let parsed = match program::parse(std::env::args_os(), &environment) {
        Ok(parsed) => parsed,
        Err(code) => return code,
    };
    let own = environment.text("IPFS_CLUSTER_LOG_LEVEL").or_else(|| environment.text("GOLOG_LOG_LEVEL"));
    let levels = if own.is_some() { None } else { Some(LEVELS) };
    if let Err(error) = logging::start(levels, false, &environment) {
        eprintln!("error setting log levels: {error}");
        return ExitCode::FAILURE;
    }
    let outcome = tasks::perform(parsed, &environment);
    logging::flush();
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        // Print this error to standard output, where scripts for Go IPFS Cluster expect it.
        Err(error @ TaskError::Follow(FollowError::NotInitialized { .. })) => {
            say!("\n{error}");
            ExitCode::FAILURE
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
