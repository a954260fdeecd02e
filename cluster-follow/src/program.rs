//! Parses the command line into a `Task`.

use crate::arguments::{Arguments, Verb};
use clap::{CommandFactory, FromArgMatches};
use cluster_cli::{FlagsOfGo, Program};
use cluster_config::{Environment, program_folder};
use std::{ffi::OsString, path::PathBuf, process::ExitCode};

/// The parsed command line.
pub(crate) struct Parsed {
    /// Name of the program, for messages.
    pub(crate) program: &'static str,
    /// The base folder, which has one subfolder per followed cluster.
    pub(crate) folder: PathBuf,
    pub(crate) task: Task,
}

/// The action selected on the command line.
pub(crate) enum Task {
    /// List the followers.
    ListAll,
    /// Print information about one follower, along with the help text.
    Describe {
        /// Name of the follower's cluster.
        name: String,
        help: String,
    },
    /// Run a command for one follower.
    Perform {
        /// Name of the follower's cluster.
        name: String,
        verb: Verb,
    },
}

/// The names this binary can be invoked as: its own, and the name of the Go binary it replaces.
const NAMES: [&str; 2] = ["cluster-follow", GO_NAME];

/// The name of the equivalent executable in Go IPFS Cluster.
pub(crate) const GO_NAME: &str = "ipfs-cluster-follow";

const DESCRIPTION: &str = "Follows clusters that others publish: the IPFS daemon of this machine pins what they pin.\n\
Without arguments it lists the configured clusters. \"<clusterName> init <URL>\" configures one,\n\
\"<clusterName> run\" follows it, and \"<clusterName>\" alone shows its state.";

const FLAGS_OF_GO: FlagsOfGo = &[("", &["config"]), ("init", &["gateway"]), ("run", &["init", "gateway"])];

/// Parses the command line. For help, version or a usage error, prints the message and returns the exit code as `Err`.
pub(crate) fn parse(
    mut words: impl Iterator<Item = OsString>,
    environment: &Environment,
) -> Result<Parsed, ExitCode> {
    let called_as = words.next().unwrap_or_default();
    let called_as = called_as.to_string_lossy();
    let program =
        Program::new(command(&called_as), &called_as, NAMES, DESCRIPTION).with_flags_of_go(FLAGS_OF_GO);
    let (name, words) = take_name(words);
    // Exit with 1 on an invalid flag so that scripts notice, even though the Go binary exits with 0.
    let matches = program.parse(words.into_iter()).map_err(|stop| stop.report())?;
    let Arguments { config, verb, .. } = Arguments::from_arg_matches(&matches).map_err(|error| {
        let _ = error.print();
        ExitCode::FAILURE
    })?;
    let task = match (name, verb) {
        (_, Some(Verb::Manuals(manuals))) => return Err(program.print_manuals(&manuals)),
        (None, None) => Task::ListAll,
        (None, Some(_)) => {
            eprintln!(
                "the name of the cluster must come before the command: {} <clusterName> …",
                program.name()
            );
            return Err(ExitCode::FAILURE);
        }
        (Some(name), None) => Task::Describe { name, help: program.help(&[]) },
        (Some(name), Some(verb)) => Task::Perform { name, verb },
    };
    let folder = program_folder(config, ".ipfs-cluster-follow", environment).map_err(|error| {
        eprintln!("{error}");
        ExitCode::FAILURE
    })?;
    Ok(Parsed { program: program.name(), folder, task })
}

/// Builds the clap command, with usage lines that show the cluster name before the subcommand.
fn command(called_as: &str) -> clap::Command {
    let program = Program::name_of(called_as, NAMES);
    let usages = [
        ("info", ""),
        ("init", " <template_URL>"),
        ("run", " [--init <template_URL>]"),
        ("list", ""),
        ("stop", ""),
        ("remove", " [--force]"),
    ];
    let all = Arguments::command()
        .override_usage(format!("{program} [global options] [<clusterName> [command [command options]]]"));
    usages.into_iter().fold(all, |all, (name, rest)| {
        all.mut_subcommand(name, |one| {
            one.override_usage(format!("{program} [global options] <clusterName> {name}{rest}"))
        })
    })
}

/// Removes the name of the cluster from the arguments: the first word that is not a flag, a flag's value, or a request
/// for help.
fn take_name(words: impl Iterator<Item = OsString>) -> (Option<String>, Vec<OsString>) {
    let mut rest = Vec::new();
    let mut words = words.peekable();
    while let Some(word) = words.next() {
        let text = word.to_string_lossy();
        let is_config = matches!(&*text, "-c" | "--c" | "-config" | "--config");
        if is_about_the_program(&text, words.peek()) {
            rest.push(word);
            rest.extend(words);
            return (None, rest);
        }
        if !text.starts_with('-') && text != "help" && text != "h" {
            let name = text.into_owned();
            rest.extend(words);
            return (Some(name), rest);
        }
        rest.push(word);
        if is_config {
            rest.extend(words.next());
        }
    }
    (None, rest)
}

/// Returns whether `word` is the `completions` or `man` subcommand, which take no cluster name. If `next` is a
/// subcommand such as `run`, `word` is treated as a cluster name instead.
fn is_about_the_program(word: &str, next: Option<&OsString>) -> bool {
    let is_command = |next: &OsString| {
        Arguments::command().get_subcommands().any(|command| next.to_str() == Some(command.get_name()))
    };
    matches!(word, "completions" | "man") && !next.is_some_and(is_command)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_testkit::generated_docs::check_generated;

    fn parsed(line: &str) -> Result<Parsed, ExitCode> {
        let environment = Environment::of([("HOME", "/home/me")]);
        parse(line.split(' ').map(OsString::from), &environment)
    }

    fn verb(line: &str) -> (PathBuf, String, Option<Verb>) {
        let Parsed { folder, task, .. } = parsed(line).ok().unwrap();
        match task {
            Task::Describe { name, .. } => (folder, name, None),
            Task::Perform { name, verb } => (folder, name, Some(verb)),
            Task::ListAll => panic!("no name in {line}"),
        }
    }

    #[test]
    fn the_arguments_are_consistent() {
        command("cluster-follow").debug_assert();
    }

    #[test]
    fn every_help_page_has_examples_that_parse_and_show_its_command() {
        let program = Program::new(command(""), "", NAMES, DESCRIPTION);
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
        let program = Program::new(command(""), "", NAMES, DESCRIPTION);
        check_generated("cluster-follow.md", program.reference());
    }

    #[test]
    fn the_name_comes_before_the_command_and_flags_anywhere() {
        for line in ["f -c /x a run", "f --config=/x a run", "f a run --config /x", "f -config /x a run"] {
            let (folder, name, verb) = verb(line);
            assert_eq!((folder, name.as_str()), (PathBuf::from("/x"), "a"), "{line}");
            assert!(matches!(verb, Some(Verb::Run(_))), "{line}");
        }
        let (folder, name, none) = verb("f run");
        assert_eq!((folder, name.as_str()), (PathBuf::from("/home/me/.ipfs-cluster-follow"), "run"));
        assert!(none.is_none());
        assert!(matches!(parsed("f").ok().unwrap().task, Task::ListAll));
        let Some(Verb::Init(init)) = verb("f a init --gateway g u").2 else { panic!("no init") };
        assert_eq!((init.url.as_deref(), init.choices.gateway.as_deref()), (Some("u"), Some("g")));
    }

    #[test]
    fn the_programs_name_is_the_one_it_was_called_by() {
        for (called, shown) in [("/bin/ipfs-cluster-follow", GO_NAME), ("./cluster-follow", "cluster-follow")]
        {
            assert_eq!(parsed(called).ok().unwrap().program, shown);
            let help = Program::new(command(called), called, NAMES, DESCRIPTION).help(&["init".to_owned()]);
            assert!(help.contains(&format!("{shown} [global options] <clusterName> init")), "{help}");
        }
    }
}
