//! The options that determine the CIDs of added content.

mod error;
mod flags;
mod profile;

pub use error::OptionsError;
pub use flags::AddFlags;
pub use profile::Profile;

use crate::{Chunker, CidFormat};

/// Options for importing content. The defaults match `ipfs add`.
///
/// The same content gets the same CID only with the same options. Use [`AddFlags`] to derive them from `ipfs add`
/// flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Options {
    /// How files are split into chunks.
    pub chunker: Chunker,
    /// The shape of the DAG built over a file's chunks.
    pub layout: Layout,
    /// Maximum number of links per node in a file's DAG.
    pub file_links: FileLinks,
    /// Whether chunks are stored as `raw` blocks instead of being wrapped in dag-pb nodes.
    pub raw_leaves: bool,
    /// The CID version, hash function and inline limit.
    pub cids: CidFormat,
    /// When and how large folders are split into HAMT shards.
    pub sharding: Sharding,
    /// Whether empty folders are left out. The topmost folder is always kept.
    pub skip_empty_folders: bool,
}

/// The shape of the tree that links a file's chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Layout {
    /// All chunks have the same distance from the root.
    #[default]
    Balanced,
    /// The first chunks are closest to the root, which is good for reading from the start.
    Trickle,
}

/// Maximum number of links per node in a file's DAG.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileLinks(usize);

impl Default for FileLinks {
    fn default() -> Self {
        Self(174)
    }
}

impl FileLinks {
    /// Validates and wraps `limit`.
    ///
    /// # Errors
    /// If `limit` is less than 2.
    pub fn new(limit: usize) -> Result<Self, OptionsError> {
        if limit < 2 { Err(OptionsError::FileLinks(limit)) } else { Ok(Self(limit)) }
    }

    /// Returns the maximum number of links per node.
    pub fn get(self) -> usize {
        self.0
    }
}

/// Controls when a folder is sharded into a HAMT, and the HAMT's fanout.
///
/// This crate shards every folder above the threshold. Kubo 0.43 leaves some unsharded if they are only slightly above
/// it, depending on the order of updates, because its size estimate omits the names of updated entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sharding {
    /// Folders whose estimated size exceeds this many bytes are sharded. 0 disables sharding, regardless of the other
    /// fields.
    pub threshold: usize,
    /// How a folder's size is estimated for comparison with `threshold`.
    pub estimate: SizeEstimate,
    /// Folders with more entries than this are sharded, regardless of their size in bytes.
    pub max_links: Option<usize>,
    /// Maximum number of links per shard.
    pub fanout: Fanout,
}

impl Default for Sharding {
    fn default() -> Self {
        Self {
            threshold: 256 << 10,
            estimate: SizeEstimate::default(),
            max_links: None,
            fanout: Fanout::default(),
        }
    }
}

/// How a folder's size is estimated when deciding whether to shard it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SizeEstimate {
    /// The total length of the entries' names and CIDs.
    #[default]
    Links,
    /// The exact size of the folder as a single block.
    Block,
    /// Ignore the size, and shard based only on the number of entries.
    Disabled,
}

/// Maximum number of links per HAMT shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fanout(usize);

impl Default for Fanout {
    fn default() -> Self {
        Self(256)
    }
}

impl Fanout {
    /// Validates and wraps `limit`.
    ///
    /// # Errors
    /// If the limit is not a power of two between 8 and 1024.
    pub fn new(limit: usize) -> Result<Self, OptionsError> {
        if !limit.is_power_of_two() || limit < 8 {
            return Err(OptionsError::Fanout(limit));
        }
        if limit > 1024 { Err(OptionsError::WideFanout(limit)) } else { Ok(Self(limit)) }
    }

    /// Returns the maximum number of links per shard.
    pub fn get(self) -> usize {
        self.0
    }

    /// Returns the number of hash bits consumed at each level of the HAMT.
    pub(crate) fn bits(self) -> u32 {
        self.0.ilog2()
    }

    /// Returns the length of the hexadecimal slot prefix of link names in a shard.
    pub(crate) fn digits(self) -> usize {
        (self.bits() as usize).div_ceil(4)
    }
}
