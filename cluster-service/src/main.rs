//! `cluster-service`: runs a cluster peer. This crate only reads the arguments. The work is done in the daemon crate.

mod arguments;
mod program;

use cluster_config::Environment;
use cluster_daemon::{doctor::Report, logging, memory, say};
use cluster_same_features as _;
use program::Parsed;
use std::process::ExitCode;

/// mimalloc beats the system allocator on this workload: many small allocations (store rows, requests) from several
/// threads.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    memory::keep_pages_small();
    let environment = Environment::process();
    let parsed = match program::parse(std::env::args_os(), &environment) {
        Ok(parsed) => parsed,
        Err(code) => return code,
    };
    match parsed {
        Parsed::Version => {
            say!("{}", cluster_cli::GO_CLUSTER_VERSION);
            // Scripts for Go IPFS Cluster read the standard output, so this program's own version stays out of it.
            eprintln!("ipfs-cluster-rs {} ({})", cluster_cli::SUITE_VERSION, env!("BUILT_COMMIT"));
            ExitCode::SUCCESS
        }
        Parsed::Doctor { base, json } => match Report::of(&base, &environment) {
            Ok(report) => {
                say!("{}", if json { report.json() } else { report.to_string() });
                ExitCode::from(if report.is_sound() { 0 } else { 3 })
            }
            Err(error) => {
                eprintln!("error starting: {error}");
                ExitCode::FAILURE
            }
        },
        Parsed::Run { command, levels, debug } => {
            if let Err(error) = logging::start(levels.as_deref(), debug, &environment) {
                eprintln!("error setting log levels: {error}");
                return ExitCode::FAILURE;
            }
            let outcome = cluster_daemon::run(command, &environment);
            logging::flush();
            match outcome {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    eprintln!("error {error}");
                    ExitCode::FAILURE
                }
            }
        }
    }
}
