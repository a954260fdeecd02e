//! The queries about incremental uploads (internals/wire-protocol.md#uploads).

use serde::{Deserialize, Serialize};

/// A query about an upload.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UploadQuery {
    /// Answered with whether each of up to 1,024 blocks is stored. Kubo's answer may miss some.
    Stored(Vec<String>),
    /// Like [`UploadQuery::Stored`], but the peer reads the blocks, and a damaged one does not count.
    Intact(Vec<String>),
    /// Has the peer complete and protect its copy. Answered within 5 s with an `Assembled`. The caller repeats it at
    /// least every 20 s until the assembly has ended.
    Assemble {
        /// A random number, the same in each repetition.
        job: u64,
        /// The root of the upload.
        root: String,
    },
    /// Answered with whether the peer confirms its copy of this root. It waits a moment for the pin, which is on its way.
    Confirm(String),
    /// Answered at once with whether the peer has this version of a pin, and confirms its copy.
    Holds {
        /// The CID of the pin.
        root: String,
        /// The ETag of the version, in hex.
        etag: String,
    },
}

/// How far an assembly is.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Assembled {
    Running,
    /// The bytes of all blocks.
    Complete(u64),
    /// The CID of a block that is taken down.
    Denied(String),
    Failed(String),
}
