//! The arguments and flags of `add` that say what is uploaded.

use crate::{descriptors::is_descriptor, failure::Failure, platform};
use clap::Args;
use cluster_transfer::{Hidden, Selection, Source, Url};
use std::{
    ffi::{OsStr, OsString},
    path::PathBuf,
};

/// Which entries of folders are added.
#[derive(Debug, Args)]
pub(super) struct SelectionArgs {
    /// Add folders with everything in them
    #[arg(short = 'r', long)]
    recursive: bool,
    /// Also add hidden entries of folders, whose names begin with a dot
    #[arg(short = 'H', long)]
    hidden: bool,
    /// Leave out entries that match this rule, written as in .gitignore; may be repeated
    #[arg(long, value_name = "rule")]
    ignore: Vec<String>,
    /// Leave out entries that match the rules in this file; may be repeated
    #[arg(long, value_name = "path")]
    ignore_rules_path: Vec<PathBuf>,
    /// File name for the content of standard input or a pipe
    #[arg(long, value_name = "name", default_value = "", hide_default_value = true)]
    pub(super) stdin_name: OsString,
}

impl SelectionArgs {
    /// Reads the files with ignore rules.
    pub(super) fn selection(&self) -> Result<Selection, Failure> {
        let mut selection = Selection::ignoring(&self.ignore_rules_path, &self.ignore)
            .map_err(|error| Failure::client("reading ignore rules", error))?;
        selection.is_recursive = self.recursive;
        selection.hidden = if self.hidden { Hidden::All } else { Hidden::None };
        Ok(selection)
    }
}

/// Parses an argument: `-` is standard input, anything starting with `http://` or `https://` is a URL, and anything else is
/// a local path.
pub(super) fn parse_source(argument: &OsStr, stdin_name: &OsStr) -> Result<Source, Failure> {
    let stdin_name = stdin_name.as_encoded_bytes().to_vec();
    if argument == "-" {
        return Ok(Source::Stdin { name: stdin_name });
    }
    if let Some(text) = argument.to_str()
        && (text.starts_with("http://") || text.starts_with("https://"))
    {
        let url =
            Url::parse(text).map_err(|error| Failure::client("parsing path", format!("{text}: {error}")))?;
        return Ok(Source::url(url));
    }
    let source = Source::path(argument)
        .map_err(|error| Failure::client("", format!("{}: {error}", argument.display())))?;
    Ok(match source {
        Source::Disk { path, name }
            if is_descriptor(&path)
                || path.metadata().is_ok_and(|found| platform::is_pipe(found.file_type())) =>
        {
            Source::Stream { path, name: if stdin_name.is_empty() { name } else { stdin_name } }
        }
        source => source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_is_the_last_segment() {
        let name = |argument: &str| match parse_source(argument.as_ref(), "s".as_ref()).unwrap() {
            Source::Stdin { name }
            | Source::Stream { name, .. }
            | Source::Disk { name, .. }
            | Source::Web { name, .. } => String::from_utf8(name).unwrap(),
            other => panic!("{other:?}"),
        };
        let here = std::env::current_dir().unwrap().file_name().unwrap().to_str().unwrap().to_owned();
        for (argument, expected) in [
            ("-", "s"),
            ("a/b.txt", "b.txt"),
            ("a/b/", "b"),
            (".", &here),
            ("https://example.com/a/b%20c.txt?x=/y", "b c.txt"),
            ("http://example.com/", "example.com"),
            ("http:a", "http:a"),
        ] {
            assert_eq!(name(argument), expected, "{argument}");
        }
        // Windows resolves `..` without looking at the folder.
        assert_eq!(parse_source("no-such-folder/..".as_ref(), "".as_ref()).is_err(), cfg!(unix));
        assert!(parse_source("http://".as_ref(), "".as_ref()).is_err());
    }
}
