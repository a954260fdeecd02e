//! Edits files and folders, with the CIDs that `ipfs files` gives them (reference/files.md, ADR 0027).
//!
//! A [`Tree`] carries out the commands on paths. It uses `folder` and `shard` for entries, and a [`FileEdit`] for bytes. All of
//! them read and write [`Node`]s through a [`Dag`]. Nothing here keeps state from one command to the next.

mod dag;
mod error;
mod file_edit;
mod folder;
mod format;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod memory;
mod merge;
mod node;
mod path;
mod shard;
#[cfg(test)]
mod tests;
mod tree;
mod trickle;

pub use dag::{Dag, Source};
pub use error::FilesError;
pub use file_edit::FileEdit;
pub use format::Format;
pub use memory::Memory;
pub use node::Node;
pub use path::FilePath;
pub use tree::{Tree, is_empty_root};

type Result<T> = std::result::Result<T, FilesError>;
