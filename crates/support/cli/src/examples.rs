//! The examples in help and manual pages. A command declares them as its `after_help`: one command line on each line,
//! without the program's name, which depends on how the program was called.

use clap::Command;

/// Returns the examples of `command`. A group without any of its own shows the first of each of its commands.
pub(crate) fn of(command: &Command, program: &str) -> Vec<String> {
    match command.get_after_help() {
        Some(lines) => lines.to_string().lines().map(|line| format!("{program} {line}")).collect(),
        None if command.get_name() == program => Vec::new(),
        None => command.get_subcommands().filter_map(|sub| of(sub, program).into_iter().next()).collect(),
    }
}
