//! UnixFS: turns files and folders into blocks, with the same CIDs as Kubo, and reads them again.
//!
//! This crate does no I/O, never blocks and spawns no threads. The caller feeds in file data and names, and gets back
//! blocks and root CIDs.
//!
//! * **Blocks** are produced incrementally as file data is written ([`FileImport::next_block`]). If the caller stores
//!   them as it goes, a file of any size needs only a few MiB of memory.
//! * **Roots** come at the end: [`FileImport::finish`] and [`symlink`] return a [`Link`] with the CID and the size that
//!   `ipfs add` prints. A file outside of any folder needs nothing else.
//! * **Entries** of folders go into a [`Tree`], in any order. [`Tree::finish`] returns the blocks of all folders and
//!   then the folders, in the order in which `ipfs add` prints them after the files.
//!
//! ```
//! use cluster_unixfs::{Attributes, FileImport, FolderOutput, Options, Tree};
//! use std::io::Read;
//!
//! let options = Options::default();
//! let mut blocks = Vec::new();
//! let mut tree = Tree::new(&options, Attributes::default());
//! for (path, mut content) in [("notes/a.txt", &b"hello"[..]), ("b.txt", &b"world"[..])] {
//!     let mut file = FileImport::new(&options, Attributes::default());
//!     loop {
//!         let count = content.read(file.space())?;
//!         if count == 0 {
//!             break;
//!         }
//!         file.advance(count)?;
//!         blocks.extend(std::iter::from_fn(|| file.next_block()));
//!     }
//!     let (last_blocks, root) = file.finish()?;
//!     blocks.extend(last_blocks);
//!     println!("added {} {path}", root.cid);
//!     tree.add(path, &root)?;
//! }
//! let mut folders = Vec::new();
//! for output in tree.finish() {
//!     match output? {
//!         FolderOutput::Block(block) => blocks.push(block),
//!         FolderOutput::Folder(folder) => folders.push(folder),
//!     }
//! }
//! assert_eq!(folders[0].path, b"notes");
//! assert_eq!(folders[1].link.cid.to_string(), "QmeoPUAK5J9QNmzyLEKc88YAibQyqZAQXVTYKxnJGv2rja");
//! assert_eq!(blocks.len(), 4);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod attributes;
mod block;
pub mod car;
mod chunk_buffer;
mod chunker;
pub mod cid_format;
mod document;
mod file;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod hamt;
mod hash;
mod import_error;
mod layout;
mod leaf;
pub mod links;
mod long_cid;
pub mod node;
mod options;
pub mod read;
mod symlink;
mod tree;
pub mod value;
mod walk;

pub use attributes::{Attributes, Mtime};
pub use block::{Block, Link};
pub use chunk_buffer::ChunkBuffer;
pub use chunker::{Chunker, ChunkerError, MAX_BLOCK, MAX_CHUNK};
pub use cid_format::{CidFormat, LongCid};
pub use file::FileImport;
pub use hash::HashFunction;
pub use import_error::ImportError;
pub use layout::FileTree;
pub use leaf::{Chunk, Leaf, LeafFormat};
pub use node::Malformed;
pub use options::{
    AddFlags, Fanout, FileLinks, Layout, Options, OptionsError, Profile, Sharding, SizeEstimate,
};
pub use symlink::symlink;
pub use tree::{FinishedFolder, FolderOutput, Folders, Tree, TreeError};
pub use walk::Walk;
