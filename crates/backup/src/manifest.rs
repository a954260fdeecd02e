//! The first line of a backup.

use cluster_core::{
    PeerId, UnixMillis,
    backup::{Ancestry, BackupId, Contents},
    pinset::format,
};
use serde::{Deserialize, Serialize};

/// The version of the file's layout.
const FORMAT: u64 = 1;

/// Describes a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub(crate) format: u64,
    pub(crate) store_format: u32,
    /// When the snapshot was taken, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// The peer that took it.
    pub peer: String,
    /// The other writers that it knew.
    pub other_peers: Vec<String>,
    /// What the backup has.
    #[serde(flatten)]
    pub contents: Contents,
    /// What it lacks besides content. It is complete if this is empty.
    pub lacks: Vec<String>,
    /// How many of `lacks` are a Kubo's own MFS and keys, which are not the cluster's.
    #[serde(default)]
    pub lacks_of_kubo: usize,
    /// The earlier backups of which it lacks nothing.
    #[serde(default, skip_serializing_if = "Ancestry::is_empty")]
    pub ancestry: Ancestry,
    /// The ID of the file that the peer sent, if that was encrypted again under a passphrase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<BackupId>,
    /// The cluster's own keys that decrypt it. Release 0.5.0 does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_keys: Option<ClusterKeys>,
}

/// The keys of a cluster to which a backup is encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterKeys {
    /// The fingerprint of the cluster secret, if that is one of them.
    pub secret: Option<String>,
    /// Whether that secret comes from a rotation, and so may be in no configuration.
    pub is_rotated: bool,
    /// The peers whose `identity.json` is one.
    pub identities: Vec<String>,
}

impl Manifest {
    /// Describes a backup by this release.
    pub fn new(
        peer: PeerId,
        others: &[PeerId],
        now: UnixMillis,
        contents: Contents,
        lacks: Vec<String>,
    ) -> Self {
        Self {
            format: FORMAT,
            store_format: format::FORMAT,
            created_unix_ms: now.0,
            peer: peer.to_string(),
            other_peers: others.iter().map(PeerId::to_string).collect(),
            contents,
            lacks,
            lacks_of_kubo: 0,
            ancestry: Ancestry::default(),
            original: None,
            cluster_keys: None,
        }
    }

    /// Returns whether it may lack some of the cluster's own state, which a later backup can have.
    pub fn lacks_cluster_state(&self) -> bool {
        self.lacks.len() > self.lacks_of_kubo
    }

    /// Returns whether this release can read the rows. Those of a later one can still be checked for damage.
    pub fn is_supported(&self) -> bool {
        self.format <= FORMAT && self.store_format <= format::FORMAT
    }
}
