//! Decides which files and subfolders `add` uploads from a folder.

use crate::failure::Failure;
use clap::Args;
use cluster_client::api_types::core::text;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use std::{
    error::Error,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
};
use walkdir::{DirEntry, WalkDir};

/// A walk keeps at most so many folders open, or a deep tree would use up the file descriptors.
const OPEN_FOLDERS: usize = 32;

/// Which entries of folders are added.
#[derive(Debug, Args)]
pub(crate) struct SelectionArgs {
    /// Add folders with everything in them
    #[arg(short = 'r', long)]
    pub(super) recursive: bool,
    /// Also add hidden entries of folders, whose names begin with a dot
    #[arg(short = 'H', long)]
    pub(super) hidden: bool,
    /// Leave out entries that match this rule, written as in .gitignore; may be repeated
    #[arg(long, value_name = "rule")]
    pub(super) ignore: Vec<String>,
    /// Leave out entries that match the rules in this file; may be repeated
    #[arg(long, value_name = "path")]
    pub(super) ignore_rules_path: Vec<PathBuf>,
    /// File name for the content of standard input or a pipe
    #[arg(long, value_name = "name", default_value = "", hide_default_value = true)]
    pub(crate) stdin_name: OsString,
}

/// A filter that decides which files and subfolders are uploaded.
#[derive(Debug, Clone)]
pub(crate) struct Selection {
    rules: Gitignore,
    is_recursive: bool,
    hidden: TakenHidden,
}

/// Which hidden entries are uploaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TakenHidden {
    None,
    WellKnown,
    All,
}

impl Selection {
    /// Creates a selection from the flags, and reads the files with ignore rules.
    pub(crate) fn new(args: &SelectionArgs) -> Result<Self, Failure> {
        let failed = |error: ignore::Error| Failure::client("reading ignore rules", error);
        // No base folder: paths are matched relative to each folder given on the command line, so the rules act like a
        // `.gitignore` in that folder.
        let mut rules = GitignoreBuilder::new("");
        for path in &args.ignore_rules_path {
            add_rules(&mut rules, path).map_err(|error| {
                Failure::client("reading ignore rules", format!("{}: {error}", path.display()))
            })?;
        }
        for rule in &args.ignore {
            rules.add_line(None, rule).map_err(failed)?;
        }
        let rules = rules.build().map_err(failed)?;
        let hidden = if args.hidden { TakenHidden::All } else { TakenHidden::None };
        Ok(Self { rules, is_recursive: args.recursive, hidden })
    }

    /// Creates the selection of `publish`.
    pub(crate) fn of_site() -> Self {
        Self { rules: Gitignore::empty(), is_recursive: true, hidden: TakenHidden::WellKnown }
    }

    /// Says how to get the hidden entries that were left out.
    pub(super) fn advice_on_hidden(&self) -> &'static str {
        match self.hidden {
            TakenHidden::WellKnown => "To include them, publish the CID from `add -r --hidden`",
            TakenHidden::None | TakenHidden::All => "--hidden adds them, except those of --ignore",
        }
    }

    pub(crate) fn is_recursive(&self) -> bool {
        self.is_recursive
    }

    /// Returns `root` and all selected entries below it, sorted by name. A folder comes before its entries.
    pub(crate) fn walk(&self, root: &Path) -> impl Iterator<Item = Result<DirEntry, walkdir::Error>> {
        self.walk_noting(root, |_| ())
    }

    /// Like [`Selection::walk`]. Tells `on_hidden` of each entry that is left out only because it is hidden.
    pub(crate) fn walk_noting(
        &self,
        root: &Path,
        mut on_hidden: impl FnMut(&Path),
    ) -> impl Iterator<Item = Result<DirEntry, walkdir::Error>> {
        let depth = if self.is_recursive { usize::MAX } else { 0 };
        let walk = WalkDir::new(root).follow_links(false).follow_root_links(false).max_depth(depth);
        walk.max_open(OPEN_FOLDERS).sort_by_file_name().into_iter().filter_entry(move |entry| {
            let below = entry.path().strip_prefix(root).unwrap_or_else(|_| entry.path());
            let is_wanted = || !self.rules.matched(below, entry.file_type().is_dir()).is_ignore();
            let is_hidden = match (self.hidden, entry.file_name().as_encoded_bytes()) {
                (TakenHidden::All, _) | (TakenHidden::WellKnown, b".well-known") => false,
                (_, name) => name.starts_with(b"."),
            };
            if entry.depth() > 0 && is_hidden && is_wanted() {
                on_hidden(entry.path());
            }
            entry.depth() == 0 || (!is_hidden && is_wanted())
        })
    }
}

/// Returns whether UTF-16 reads two bytes of ASCII, or a last single byte, as `letter`.
fn may_be_appended_ascii(letter: char) -> bool {
    let is_text = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    letter == char::REPLACEMENT_CHARACTER
        || u16::try_from(letter).is_ok_and(|unit| unit.to_le_bytes().iter().all(is_text))
}

/// Each rule of the file counts, or the file is refused: one that is skipped could publish a secret.
fn add_rules(rules: &mut GitignoreBuilder, file: &Path) -> Result<(), Box<dyn Error>> {
    let bytes = fs::read(file)?;
    let decoded = text::decode(&bytes)?;
    let is_utf16 = str::from_utf8(&bytes).is_err();
    if is_utf16 && decoded.contains(may_be_appended_ascii) {
        return Err("it is in UTF-16, and a part of it may be in UTF-8: save the whole file as UTF-8".into());
    }
    for line in decoded.split(['\n', '\r']) {
        // Files that were joined keep their byte-order marks.
        rules.add_line(None, line.trim_start_matches('\u{feff}'))?;
    }
    Ok(())
}
