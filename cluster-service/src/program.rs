//! Parses the command line into the command to run.

use crate::arguments::{Arguments, Verb};
use clap::{CommandFactory, FromArgMatches};
use cluster_cli::{FlagsOfGo, Program, Stop};
use cluster_config::{Environment, program_folder};
use cluster_daemon::Command;
use std::{ffi::OsString, path::PathBuf, process::ExitCode};

/// The parsed command line.
pub(crate) enum Parsed {
    /// Print the version and nothing else.
    Version,
    /// Examine the peer in this folder.
    Doctor { base: PathBuf, json: bool },
    /// Run `command`, with logging configured by `levels` and `debug`.
    Run {
        command: Command,
        /// What to log: the value of `--loglevel`.
        levels: Option<String>,
        /// Whether to log everything: the flag `--debug`.
        debug: bool,
    },
}

/// The names this binary can be invoked as: its own, and the name of the Go binary it replaces.
const NAMES: [&str; 2] = ["cluster-service", GO_NAME];

/// The name of the equivalent executable in Go IPFS Cluster.
const GO_NAME: &str = "ipfs-cluster-service";

const DESCRIPTION: &str = "\
Runs a peer of a cluster. The peers share a pinset, and make their IPFS daemons hold what is in it.\n\
\"init\" creates configuration and identity, \"config\" checks or changes it, \"daemon\" runs the peer, and\n\
\"state\" exports, imports or repairs the pinset of a stopped one.";

const FLAGS_OF_GO: FlagsOfGo = &[
    ("", &["config", "loglevel"]),
    ("init", &["consensus", "datastore", "peers"]),
    ("daemon", &["bootstrap"]),
    ("state crdt dot", &["file"]),
    ("state export", &["file"]),
    ("state import", &["replication-min", "replication-max", "allocations"]),
];

/// Parses the command line. For help, version or a usage error, prints the message and returns the exit code as `Err`.
pub(crate) fn parse(
    mut words: impl Iterator<Item = OsString>,
    environment: &Environment,
) -> Result<Parsed, ExitCode> {
    let called_as = words.next().unwrap_or_default();
    let program = Program::new(Arguments::command(), &called_as.to_string_lossy(), NAMES, DESCRIPTION)
        .with_flags_of_go(FLAGS_OF_GO);
    let matches = program.parse(words).map_err(|stop| answer(stop, &program))?;
    let parsed = Arguments::from_arg_matches(&matches).map_err(|error| {
        let _ = error.print();
        ExitCode::FAILURE
    })?;
    let Arguments { config, debug, loglevel: levels, verb, .. } = parsed;
    let base = || {
        program_folder(config, ".ipfs-cluster", environment).map_err(|error| {
            eprintln!("error finding the base folder: {error}");
            ExitCode::FAILURE
        })
    };
    let command = match verb {
        Verb::Version => return Ok(Parsed::Version),
        Verb::Doctor { json } => return Ok(Parsed::Doctor { base: base()?, json }),
        Verb::Manuals(manuals) => return Err(program.print_manuals(&manuals)),
        Verb::Init(init) => {
            // Scripts that invoke this binary as `ipfs-cluster-service` expect a `service.json`.
            let format = if program.name() == GO_NAME { "json" } else { "toml" };
            init.command(base()?, format)
        }
        Verb::Daemon(daemon) => daemon.command(base()?),
        Verb::Config(config) => config.command(base()?),
        Verb::State(state) => state.command(base()?),
        Verb::Ipfs(ipfs) => ipfs.command(base()?),
    };
    Ok(Parsed::Run { command, levels, debug })
}

/// Prints help, the version or a usage error, and returns the exit code. A missing or unknown subcommand prints the
/// help and exits with 1, as in Go IPFS Cluster. An invalid flag also exits with 1 (Go exits with 0), so that scripts
/// notice.
fn answer(stop: Stop, program: &Program) -> ExitCode {
    let stop = match stop {
        Stop::NoCommand(help) => Stop::Usage(help),
        Stop::UnknownCommand { group, name, .. } if group.is_empty() => {
            let code = Stop::Usage(program.help(&[])).report();
            eprint!("{}", program.suggestion(&[], &name).unwrap_or_default());
            return code;
        }
        other => other,
    };
    stop.report()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_testkit::generated_docs::check_generated;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn every_help_page_has_examples_that_parse_and_show_its_command() {
        let program = Program::new(Arguments::command(), "", NAMES, DESCRIPTION);
        let parses = |words: Vec<OsString>| match words[1].to_str() {
            // `parse` would carry these out.
            Some("man" | "completions") => program.parse(words.into_iter().skip(1)).is_ok(),
            _ => parse(words.into_iter(), &Environment::of([("HOME", "/home/me")])).is_ok(),
        };
        cluster_testkit::help_examples::check(
            program.name(),
            &program.commands(),
            |path| program.help(path),
            parses,
        );
    }

    #[test]
    fn the_reference_is_up_to_date() {
        let program = Program::new(Arguments::command(), "", NAMES, DESCRIPTION);
        check_generated("cluster-service.md", program.reference());
    }
}
