//! Reads files, folders and symlinks from their blocks.
//!
//! Readers do no I/O. They return the CID of the next block they need, and the caller fetches and supplies it:
//!
//! ```
//! use cluster_unixfs::{Attributes, FileImport, Options, read::{FileReader, Step}};
//! # use std::collections::HashMap;
//! # let mut file = FileImport::new(&Options::default(), Attributes::default());
//! # file.write(b"hello world")?;
//! # let (blocks, root) = file.finish()?;
//! # let store: HashMap<_, _> = blocks.into_iter().map(|block| (block.cid, block.data)).collect();
//! let (mut reader, mut content) = (FileReader::new(&root.cid, 6..), Vec::new());
//! loop {
//!     match reader.step()? {
//!         Step::Need(cid) => reader.supply(store[&cid].clone())?,
//!         Step::Ready(bytes) => content.extend(bytes),
//!         Step::End => break,
//!     }
//! }
//! assert_eq!(content, b"world");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Readers do not check that a block matches its CID. Verify untrusted blocks with [`crate::cid_format::matches`].

mod content;
mod file;
mod folder;
mod path;
mod resolver;
mod shard;

pub use content::{Content, Inspected, inspect};
pub use file::FileReader;
pub use folder::{FolderEntry, FolderReader};
pub use path::PathReader;
pub use resolver::Resolver;

use crate::{
    LongCid, Malformed,
    cid_format::{self, DAG_PB, RAW},
};
use bytes::Bytes;

/// The result of a reader's `step` method.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step<T> {
    /// The reader needs this block, and keeps asking for it until it is passed to `supply`.
    Need(LongCid),
    /// The reader produced an item.
    Ready(T),
    /// The reader has finished.
    End,
}

/// Why content cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// A block is invalid.
    #[error("{cid}: {cause}")]
    Malformed {
        /// CID of the invalid block.
        cid: Box<LongCid>,
        /// Why the block is invalid.
        cause: Malformed,
    },
    /// The CID has a codec that UnixFS does not use, or its hash is too long.
    #[error("{0} is neither a file nor a folder")]
    Format(Box<LongCid>),
    /// A folder or symlink was opened as a file.
    #[error("{0} is not a file")]
    NotAFile(Box<LongCid>),
    /// A file or symlink was opened as a folder.
    #[error("{0} is not a folder")]
    NotAFolder(Box<LongCid>),
    /// The DAG is deeper than any legitimate file or folder would be.
    #[error("cannot read the content: its DAG is nested too deeply at block {0}")]
    TooDeep(Box<LongCid>),
    /// A folder has no entry of this name.
    #[error("no link named {name:?} under {folder}")]
    NoEntry {
        /// CID of the folder.
        folder: Box<LongCid>,
        /// The name that was not found, lossily converted to UTF-8.
        name: String,
    },
    /// The caller supplied a block although the reader had not asked for one.
    #[error("internal error: received an unrequested block while reading a file or folder")]
    NotNeeded,
}

impl ReadError {
    fn malformed(cid: &LongCid, cause: &'static str) -> Self {
        Self::Malformed { cid: Box::new(*cid), cause: Malformed(cause) }
    }
}

/// Where to get a block's data from.
enum Place {
    /// The data is inlined in an identity CID.
    InCid(Bytes),
    /// The block must be fetched by this CID.
    Stored(LongCid),
}

fn locate(cid: &LongCid) -> Result<Place, ReadError> {
    if !matches!(cid.codec(), DAG_PB | RAW) {
        return Err(ReadError::Format(Box::new(*cid)));
    }
    match cid_format::inlined(cid) {
        Some(content) => Ok(Place::InCid(Bytes::copy_from_slice(content))),
        None => Ok(Place::Stored(*cid)),
    }
}

#[cfg(test)]
mod tests;
