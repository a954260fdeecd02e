//! Normalizes Go-style command lines for clap.
//!
//! Scripts for Go IPFS Cluster use other forms: long flags with one dash, values that begin with a dash, switches as
//! `--flag=false`, flags after arguments, and `help` before or after a command.

use clap::{Arg, ArgAction, Command};
use std::{
    collections::VecDeque,
    ffi::{OsStr, OsString},
};

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Rewritten {
    /// The normalized arguments for clap: global flags, then the subcommand with its flags and arguments.
    pub(super) words: Vec<OsString>,
    /// The subcommand path, such as `["pin", "add"]`.
    pub(super) path: Vec<String>,
    /// The unrecognized subcommand name, if any.
    pub(super) unknown: Option<String>,
    /// The flags that take one value, and were given different ones.
    pub(super) overridden: Vec<Overridden>,
}

/// A flag of which clap would keep only the last value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Overridden {
    /// The path of its command, such as `pin add`; empty for a global flag.
    pub(super) command: String,
    pub(super) long: String,
}

/// Rewrites Go-style command-line arguments into a form that clap accepts. `args` excludes the program name.
pub(super) fn rewrite(root: &Command, args: Vec<OsString>) -> Rewritten {
    let mut rest = VecDeque::from(args);
    let mut done = Rewritten::default();
    let mut globals = Vec::new();
    let mut words = Vec::new();
    let mut level = root;
    let mut help = false;
    while let Some(given) = rest.pop_front() {
        // Anything that is not valid UTF-8 must be a positional argument, such as a path.
        let Some(word) = given.to_str() else {
            words.push(given);
            continue;
        };
        if word == "--" {
            words.push(given);
            words.extend(rest.drain(..));
        } else if let Some((name, value)) = flag(word) {
            if let Some(arg) = find(level, name).filter(|_| !done.path.is_empty()) {
                push_flag(arg, value, &mut rest, &mut words);
                done.overridden.extend(overridden(arg, &done.path, &words));
            } else if let Some(arg) = find(root, name) {
                // This is a global flag. Move it before the subcommand, where clap expects it.
                push_flag(arg, value, &mut rest, &mut globals);
                done.overridden.extend(overridden(arg, &[], &globals));
            } else {
                words.push(given);
            }
        } else if !level.has_subcommands() {
            words.push(given);
        } else if word == "help" || word == "h" {
            help = true;
        } else if let Some(sub) = level.find_subcommand(word) {
            done.path.push(sub.get_name().to_owned());
            words.push(sub.get_name().into());
            level = sub;
        } else if level.get_positionals().next().is_some() {
            // A command such as `backup` takes either an argument or a subcommand.
            words.push(given);
        } else {
            done.unknown = Some(word.to_owned());
            break;
        }
    }
    if help {
        words.push("--help".into());
    }
    done.words = globals;
    done.words.append(&mut words);
    done
}

/// Splits `--name=value` into name and value. Returns `None` for non-flags, including `-` and negative numbers.
fn flag(word: &str) -> Option<(&str, Option<&str>)> {
    let name = word.strip_prefix("--").or_else(|| word.strip_prefix('-'))?;
    if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    Some(name.split_once('=').map_or((name, None), |(name, value)| (name, Some(value))))
}

fn find<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let mut letters = name.chars();
    let letter = letters.next().filter(|_| letters.next().is_none());
    command.get_arguments().filter(|a| !a.is_positional()).find(|arg| {
        arg.get_long() == Some(name)
            || arg.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
            || (letter.is_some() && arg.get_short() == letter)
    })
}

/// Appends a flag to `words` in its long form. Uses `--flag=value`, so that the value may begin with a dash.
fn push_flag(arg: &Arg, value: Option<&str>, rest: &mut VecDeque<OsString>, words: &mut Vec<OsString>) {
    let Some(long) = arg.get_long() else { return };
    let mut flag = OsString::from(format!("--{long}"));
    let takes_value = matches!(arg.get_action(), ArgAction::Set | ArgAction::Append);
    match (takes_value, value) {
        (true, Some(value)) => join(&mut flag, value.as_ref()),
        // A switch that tells false from absent.
        (true, None) if arg.is_require_equals_set() => {}
        (true, None) => {
            if let Some(value) = rest.pop_front() {
                join(&mut flag, &value);
            }
        }
        (false, None | Some("1" | "t" | "T" | "true" | "True" | "TRUE")) => {}
        (false, Some("0" | "f" | "F" | "false" | "False" | "FALSE")) => {
            return words.retain(|earlier| *earlier != flag);
        }
        (false, Some(other)) => join(&mut flag, other.as_ref()),
    }
    words.push(flag);
}

/// Looks whether `arg`, which has just been appended to `words`, has another value there.
fn overridden(arg: &Arg, path: &[String], words: &[OsString]) -> Option<Overridden> {
    let long = arg.get_long().filter(|_| matches!(arg.get_action(), ArgAction::Set))?;
    let flag = format!("--{long}");
    let is_this_flag =
        |word: &OsString| word.as_encoded_bytes().split(|byte| *byte == b'=').next() == Some(flag.as_bytes());
    let (last, earlier) = words.split_last()?;
    let has_other_value = earlier.iter().any(|word| word != last && is_this_flag(word));
    has_other_value.then(|| Overridden { command: path.join(" "), long: long.to_owned() })
}

fn join(flag: &mut OsString, value: &OsStr) {
    flag.push("=");
    flag.push(value);
}
