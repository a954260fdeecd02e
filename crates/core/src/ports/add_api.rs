//! The port through which content is added to the cluster (reference/rest-api.md#adding-content).

pub use super::add_input_error::AddInputError;

use super::{BoxFuture, BoxStream, api_error::ApiError, content::LongCid};
use crate::{PinOptions, access::Caller};
use bytes::Bytes;
use libp2p_identity::PeerId;
use std::time::Duration;

/// The most CIDs in one [offer](AddApi::offer).
pub const MAX_OFFERED: usize = 1024;

/// The peers that an offer is put to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asked {
    /// Those that are likely to receive the upload.
    Receivers,
    /// This peer, if asking others would delay the first block.
    ThisPeer,
    /// All that hold content, because the blocks of a sharded root may be anywhere.
    AllHolders,
}

/// The name of the last part of an [incremental upload](AddRequest::incremental), if the client has sent all blocks. Its
/// content is the CID of the root.
pub const ROOT_PART: &str = "root";

/// The same, if the client has left out blocks.
pub const SPARSE_ROOT_PART: &str = "sparse-root";

/// What the error says if the blocks that a client has left out are not stored after all.
pub const CANNOT_ASSEMBLE: &str = "assemble the upload";

/// Options for adding content to the cluster.
#[derive(Debug, Clone, Default)]
pub struct AddRequest {
    /// Options for chunking files and building the DAG.
    pub import: ImportChoices,
    /// When folders are sharded, where that differs from the profile of `import`.
    pub folder_sharding: ShardingChoices,
    /// The format of the upload.
    pub format: AddFormat,
    /// Options for pinning the root CID.
    pub pin: PinOptions,
    /// The pin's lifetime, if the user gave a relative expiry. `pin.expire_at` was computed from it.
    pub expires_in: Option<Duration>,
    /// Whether to send the blocks only to this peer's IPFS daemon.
    pub is_local: bool,
    /// Whether to skip pinning the added content.
    pub no_pin: bool,
    /// Whether to only compute the CIDs, and neither store nor pin anything.
    pub only_hash: bool,
    /// Whether to wrap the upload in an unnamed directory.
    pub wrap: bool,
    /// The permissions and modification time of that directory.
    pub wrapper: EntryAttributes,
    /// Whether to report how much of each file was read.
    pub progress: bool,
    /// Whether a root that is pinned already keeps even the options that the upload would strengthen.
    pub keeps_pin: bool,
    /// The name for a root that is not pinned yet, if `pin` has none.
    pub default_name: String,
    /// About how many bytes the upload has, if the client has said so.
    pub size: Option<u64>,
    /// A pin with mostly the same content. Its holders get the blocks.
    pub beside: Option<crate::Cid>,
    /// Whether the content is cut into shards of `pin.shard_size` bytes, each with holders of its own.
    pub is_sharded: bool,
    /// Whether it is a version of a name. That has one root. A CAR file may end with it instead of naming it, so that its
    /// sender can begin before it knows the root.
    pub is_version: bool,
    /// The ID under which the client has [offered](AddApi::offer) the blocks. The upload is then a CAR file of those that
    /// were missing, followed by [`ROOT_PART`] or [`SPARSE_ROOT_PART`].
    pub incremental: Option<u64>,
    /// Who adds.
    pub by: Caller,
}

/// The format of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AddFormat {
    /// Files and folders.
    #[default]
    Files,
    /// One CAR file, whose blocks are added as they are.
    Car,
}

/// Chunking and DAG layout options, named after the flags of `ipfs add`. `None` means the option was not given.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct ImportChoices {
    /// The `cid-version` option: the CID version to use.
    pub cid_version: Option<i64>,
    /// The `hash` option: the name of the hash function.
    pub hash: Option<String>,
    /// The `raw-leaves` option: whether to store file data in raw blocks.
    pub raw_leaves: Option<bool>,
    /// The `chunker` option: how to split files into blocks.
    pub chunker: Option<String>,
    /// The `trickle` option: whether to use the trickle DAG layout instead of the balanced layout.
    pub trickle: bool,
    /// The `max-file-links` option: the maximum number of links per file node.
    pub max_file_links: Option<usize>,
    /// The `max-directory-links` option: the number of entries above which a directory is sharded.
    pub max_directory_links: Option<usize>,
    /// The `max-hamt-fanout` option: the maximum number of children per node of a sharded directory.
    pub max_hamt_fanout: Option<usize>,
    /// The `inline-limit` option: the largest block to inline into its CID, in bytes. `None` unless `inline` is set.
    pub inline: Option<usize>,
    /// The `profile` option: a named set of defaults for the other options. Explicit options take precedence.
    pub profile: Option<String>,
}

/// Settings of Kubo that change the CIDs of large folders, and that `ipfs add` has no flags for.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShardingChoices {
    /// `Import.UnixFSHAMTDirectorySizeThreshold`, in bytes.
    pub threshold: Option<usize>,
    /// `Import.UnixFSHAMTDirectorySizeEstimation`.
    pub estimation: Option<String>,
}

/// Optional mode and modification time to store with a file, folder or symlink.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct EntryAttributes {
    /// Unix permissions.
    pub mode: Option<u32>,
    /// Modification time, as seconds since the Unix epoch and subsecond nanoseconds.
    pub mtime: Option<(i64, u32)>,
}

/// One item in an upload stream. Each `File` is followed by its contents as `Bytes` items. A `Folder` may come after
/// its children, or be omitted. Paths are slash-separated byte strings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddPiece {
    /// A folder.
    Folder {
        /// Path in the upload.
        path: Vec<u8>,
        /// Permissions and modification time.
        attributes: EntryAttributes,
    },
    /// A symbolic link.
    Symlink {
        /// Path in the upload.
        path: Vec<u8>,
        /// Path that the link leads to.
        target: Vec<u8>,
        /// Permissions and modification time.
        attributes: EntryAttributes,
    },
    /// The beginning of a file.
    File {
        /// Path in the upload.
        path: Vec<u8>,
        /// Permissions and modification time.
        attributes: EntryAttributes,
    },
    /// The next chunk of the most recent `File`.
    Bytes(Bytes),
}

/// A progress event emitted while content is being added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddReport {
    /// A part of a file was read.
    Read {
        /// The file's path within the upload.
        path: Vec<u8>,
        /// Bytes of the file that were read so far.
        bytes: u64,
    },
    /// A file, symlink, folder or CAR file has been fully added. The final `Added` event describes the upload's root.
    Added(AddedEntry),
}

/// A file, symlink, folder or CAR file that was added to IPFS.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AddedEntry {
    /// Path in the upload; empty for the wrapping directory ([`AddRequest::wrap`]).
    pub path: Vec<u8>,
    /// The entry's CID. Kept as a string because an identity CID inlines the file, and may be too long for `Cid`.
    pub cid: String,
    /// Cumulative size of the entry's DAG, in bytes. For a CAR file, the size of its content.
    pub size: u64,
    /// Number of bytes read from the upload. Set only for CAR files.
    pub bytes: u64,
    /// Peers that get the blocks.
    pub allocations: Vec<PeerId>,
    /// How many peers in `allocations` received every block. Only set for the root.
    pub copies: Option<usize>,
    /// Whether the root was pinned already, and has kept options of its own.
    pub is_kept: bool,
    /// Describes those that differ from the request's.
    pub kept_options: Vec<String>,
}

/// Adds content to the cluster.
pub trait AddApi: Send + Sync + 'static {
    /// Streams an upload's blocks to the peers allocated to it, then pins the root. If the returned stream ends without
    /// an error, the root is pinned and at least the minimum number of peers have every block. Otherwise nothing is
    /// pinned.
    ///
    /// # Errors
    /// Fails immediately with [`ApiError::BadImport`] if the options are invalid.
    ///
    /// # Cancel safety
    /// Dropping the stream of reports ends the add and pins nothing.
    fn add(
        &self,
        request: AddRequest,
        pieces: BoxStream<'static, Result<AddPiece, AddInputError>>,
    ) -> Result<BoxStream<'static, Result<AddReport, ApiError>>, ApiError>;

    /// Returns for each block whether the upload with the ID `upload` can leave it out. The answer is no promise:
    /// [`AddApi::add`] checks that the copies are complete.
    ///
    /// # Errors
    /// [`ApiError::Unsupported`] if the cluster cannot take incremental uploads.
    fn offer(
        &self,
        _upload: u64,
        _cids: Vec<LongCid>,
        _asked: Asked,
    ) -> BoxFuture<'_, Result<Vec<bool>, ApiError>> {
        Box::pin(std::future::ready(Err(ApiError::Unsupported { what: "an incremental upload" })))
    }

    /// Checks that blocks for a pin with these options may be stored on this very peer, as `block/put` does.
    ///
    /// # Errors
    /// If the pin's policy rules this peer out.
    fn check_may_store_here(&self, _options: &PinOptions) -> Result<(), ApiError> {
        Ok(())
    }

    /// Like [`AddApi::check_may_store_here`], with the options of the pin that `root` has already, if any.
    fn check_may_store_root_here(&self, _root: crate::Cid) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns for how long the upload with this ID has been waiting for its client's next bytes.
    fn starved_for(&self, _upload: u64) -> Duration {
        Duration::ZERO
    }
}
