//! Builds folders from entries.

mod contents;
mod entries;
mod finish;
mod sharded;

pub use finish::{FinishedFolder, FolderOutput, Folders};

use crate::{Attributes, Link, Options};
use entries::{Entries, Target};

/// Maximum nesting depth of folders; more than any file system allows.
const MAX_DEPTH: usize = 4096;

/// Collects entries by path, in any order, and builds the folder DAG in `finish`.
///
/// Uses about 80 bytes of memory per entry, plus the entry's name.
#[derive(Debug)]
pub struct Tree {
    options: Options,
    /// All folders, starting with the root. A folder always comes after its parent.
    folders: Vec<Folder>,
}

#[derive(Debug)]
struct Folder {
    name: Box<[u8]>,
    attributes: Attributes,
    entries: Entries,
}

/// Why an entry cannot be added to the tree.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TreeError {
    /// Another entry has the same path.
    #[error("{0:?}: directory already has entry by that name")]
    Taken(String),
    /// A path component that must be a folder is a file.
    #[error("{0:?} was not a directory")]
    NotAFolder(String),
    /// The path is empty, or has a component that is empty, `.` or `..`.
    #[error("{0:?} is not a valid path")]
    BadPath(String),
    /// The path is nested too deeply.
    #[error("folders are nested deeper than {MAX_DEPTH}")]
    TooDeep,
}

impl Tree {
    /// Creates a tree with an empty, unnamed root folder, to which all paths are relative.
    pub fn new(options: &Options, attributes: Attributes) -> Self {
        let top = Folder { name: Box::default(), attributes, entries: Entries::default() };
        Self { options: *options, folders: vec![top] }
    }

    /// Adds a file or symlink at a path such as `folder/name`, creating any missing parent folders.
    ///
    /// Names need not be valid UTF-8, as in file systems.
    ///
    /// # Errors
    /// If the path is invalid or already exists. The tree is then unchanged, except that parent folders may have been
    /// created.
    pub fn add(&mut self, path: impl AsRef<[u8]>, link: &Link) -> Result<(), TreeError> {
        let path = path.as_ref();
        let (above, name) = match path.iter().rposition(|byte| *byte == b'/') {
            Some(slash) => (self.open(&path[..slash])?, &path[slash + 1..]),
            None => (0, path),
        };
        check_name(name, path)?;
        let target = Target::Content { cid: &link.cid.to_bytes(), cumulative_size: link.cumulative_size };
        let added = self.folders[above].entries.add(name, target);
        if added { Ok(()) } else { Err(TreeError::Taken(text(path))) }
    }

    /// Adds a folder, or sets its attributes if it already exists.
    ///
    /// # Errors
    /// As [`Tree::add`].
    pub fn add_folder(&mut self, path: impl AsRef<[u8]>, attributes: Attributes) -> Result<(), TreeError> {
        let folder = self.open(path.as_ref())?;
        if !attributes.is_empty() {
            self.folders[folder].attributes = attributes;
        }
        Ok(())
    }

    /// Returns the index of the folder at `path`, creating it and its parents if necessary.
    fn open(&mut self, path: &[u8]) -> Result<usize, TreeError> {
        let mut folder = 0;
        for (depth, name) in path.split(|byte| *byte == b'/').enumerate() {
            check_name(name, path)?;
            if depth == MAX_DEPTH {
                return Err(TreeError::TooDeep);
            }
            folder = match self.folders[folder].entries.find(name) {
                Some(Target::Folder(found)) => found,
                Some(Target::Content { .. }) => return Err(TreeError::NotAFolder(text(path))),
                None => {
                    let new = self.folders.len();
                    self.folders[folder].entries.add(name, Target::Folder(new));
                    let name = name.into();
                    let attributes = Attributes::default();
                    self.folders.push(Folder { name, attributes, entries: Entries::default() });
                    new
                }
            };
        }
        Ok(folder)
    }

    /// Returns an iterator that builds the folders. It yields all their blocks, and then the folders in the order that
    /// `ipfs add` prints them, ending with the root.
    pub fn finish(self) -> Folders {
        Folders::new(self.options, self.folders)
    }
}

fn check_name(name: &[u8], path: &[u8]) -> Result<(), TreeError> {
    if matches!(name, b"" | b"." | b"..") { Err(TreeError::BadPath(text(path))) } else { Ok(()) }
}

fn text(path: &[u8]) -> String {
    String::from_utf8_lossy(path).into_owned()
}

#[cfg(test)]
mod tests;
