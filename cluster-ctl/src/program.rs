//! Parses the command line (reference/cluster-ctl.md#command-lines).

use crate::commands::Cli;
use clap::{CommandFactory, FromArgMatches};
use cluster_cli::{FlagsOfGo, Program, Sections, Stop};
use std::ffi::OsString;

const NAMES: [&str; 2] = ["cluster-ctl", "ipfs-cluster-ctl"];

const DESCRIPTION: &str = "Talks to the REST API of a cluster peer, and shows the cluster as that peer sees it.\n\
\"pin ls\" lists what is to be pinned, \"status\" shows what the IPFS daemons have pinned.";

const SECTIONS: Sections = &[
    ("CONTENT", &["add", "get", "publish", "name", "files"]),
    ("PIN", &["pin", "status", "recover", "watch", "totals"]),
    ("CLUSTER", &["id", "peers", "policy", "config", "followers", "health", "version"]),
    ("MAINTENANCE", &["backup", "rebalance", "repair", "disks", "ipfs", "history"]),
    ("ACCESS", &["token", "tenant", "secret", "deny", "audit"]),
    ("SETUP", &["context", "completions", "man"]),
];

const FLAGS_OF_GO: FlagsOfGo = &[
    ("", &["host", "secret", "encoding", "timeout", "basic-auth"]),
    ("add", &["name", "replication-min", "replication-max", "expire-in", "allocations", "wait-timeout"]),
    ("add", &["format", "layout", "chunker", "cid-version", "hash"]),
    (
        "pin add",
        &["name", "replication", "replication-min", "replication-max", "expire-in", "allocations", "mode"],
    ),
    ("pin add", &["wait-limit", "wait-timeout"]),
    ("pin rm", &["wait-limit", "wait-timeout"]),
    ("pin update", &["name", "expire-in", "wait-limit", "wait-timeout"]),
    ("pin ls", &["filter"]),
    ("status", &["filter"]),
    ("health graph", &["file"]),
];

/// Builds the command-line parser. `called_as` is `argv[0]`.
pub(crate) fn program(called_as: &str) -> Program {
    Program::new(Cli::command().version(cluster_cli::GO_CLUSTER_VERSION), called_as, NAMES, DESCRIPTION)
        .with_sections(SECTIONS)
        .with_flags_of_go(FLAGS_OF_GO)
}

/// Parses the arguments after the program's name.
pub(crate) fn parse(program: &Program, words: impl Iterator<Item = OsString>) -> Result<Cli, Stop> {
    let matches = program.parse(words)?;
    // This cannot fail, because `matches` comes from the commands that `Cli` itself declares.
    Cli::from_arg_matches(&matches).map_err(|error| Stop::Usage(format!("Incorrect Usage: {error}\n")))
}

#[cfg(test)]
mod tests;
