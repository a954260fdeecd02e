//! The file systems that the cluster keeps (reference/files.md#taking-over).

use crate::{CidText, PeerText, Timestamp};
use cluster_core::ports::files_api::ClaimedRoot;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A root of a file system that the cluster keeps.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct FilesRoot {
    /// The peer on which the file system is.
    pub peer: PeerText,
    /// The tenant whose it is; empty for the operator.
    pub tenant: String,
    /// Its top folder.
    pub cid: CidText,
    /// The cumulative size of that folder, in bytes.
    pub size: u64,
    /// The time of the change that led to this root.
    pub changed: Timestamp,
}

impl From<ClaimedRoot> for FilesRoot {
    fn from(ClaimedRoot { peer, owner, cid, size, changed }: ClaimedRoot) -> Self {
        Self {
            peer: peer.to_string().into(),
            tenant: owner.to_string(),
            cid: cid.to_string().into(),
            size,
            changed: changed.into(),
        }
    }
}
