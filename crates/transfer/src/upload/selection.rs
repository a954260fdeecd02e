//! Decides which files and subfolders of a folder are uploaded.

use cluster_client::api_types::core::text;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
};
use walkdir::{DirEntry, WalkDir};

/// A walk keeps at most so many folders open, or a deep tree would use up the file descriptors.
const OPEN_FOLDERS: usize = 32;

/// Which files and subfolders are uploaded. The default takes all but the hidden ones.
#[derive(Debug, Clone)]
pub struct Selection {
    /// Whether folders are uploaded. Otherwise a folder among the sources is an error.
    pub is_recursive: bool,
    /// Which of the entries are taken whose names begin with a dot.
    pub hidden: Hidden,
    rules: Gitignore,
}

/// Which hidden entries are uploaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Hidden {
    /// None of them.
    None,
    /// Only `.well-known`, which websites need.
    WellKnown,
    /// All of them.
    All,
}

/// Why ignore rules cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RuleError {
    /// A file cannot be read, is no text, or has an invalid rule.
    #[error("{}: {problem}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: Box<dyn Error + Send + Sync>,
    },
    /// A rule is invalid.
    #[error(transparent)]
    Rule(Box<dyn Error + Send + Sync>),
}

impl Default for Selection {
    fn default() -> Self {
        Self { is_recursive: true, hidden: Hidden::None, rules: Gitignore::empty() }
    }
}

impl Selection {
    /// Creates a selection that also leaves out what matches the rules in `files`, and then `rules`. They act like a
    /// `.gitignore` in each folder among the sources.
    ///
    /// # Errors
    /// When a rule would not count.
    pub fn ignoring(files: &[PathBuf], rules: &[String]) -> Result<Self, RuleError> {
        let invalid = |error: ignore::Error| RuleError::Rule(error.into());
        let mut builder = GitignoreBuilder::new("");
        for path in files {
            add_rules(&mut builder, path)
                .map_err(|problem| RuleError::File { path: path.clone(), problem })?;
        }
        for rule in rules {
            builder.add_line(None, rule).map_err(invalid)?;
        }
        Ok(Self { rules: builder.build().map_err(invalid)?, ..Self::default() })
    }

    /// Returns `root` and all selected entries below it, sorted by name. A folder comes before its entries.
    pub(super) fn walk(&self, root: &Path) -> impl Iterator<Item = Result<DirEntry, walkdir::Error>> {
        self.walk_noting(root, |_| ())
    }

    /// Like [`Selection::walk`]. Tells `on_hidden` of each entry that is left out only because it is hidden.
    pub(super) fn walk_noting(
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
                (Hidden::All, _) | (Hidden::WellKnown, b".well-known") => false,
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
fn add_rules(rules: &mut GitignoreBuilder, file: &Path) -> Result<(), Box<dyn Error + Send + Sync>> {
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
