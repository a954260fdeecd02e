//! What hosts and volunteers learn about followers (reference/followers.md).

use super::{cluster_api::Answer, secret_api::SecretStatus};
use crate::{PeerId, time::UnixMillis};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// What lets volunteers follow. It has the cluster secret.
pub struct Opened {
    /// The token.
    pub token: Zeroizing<String>,
    /// What the operator should know.
    pub notes: Vec<String>,
    /// A `service.json` to publish.
    pub config: Zeroizing<String>,
}

/// What a follower says that it holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Share {
    /// The number of its complete copies.
    pub pins: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The most bytes that it keeps.
    pub limit: Option<u64>,
}

/// What the spot checks of a follower have found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum CheckResult {
    /// It claims nothing, has not had its turn, or runs Go IPFS Cluster.
    #[default]
    Unchecked,
    /// It has sent all blocks.
    Passed,
    /// The last check has come to no result, for this reason.
    Unanswered(String),
    /// A recent check has found this.
    Failed(String),
}

/// A follower, as a trusted peer knows it.
#[derive(Debug, Clone, Default)]
pub struct FollowerInfo {
    /// Its name.
    pub peername: String,
    /// Whether its last ping is still valid.
    pub is_online: bool,
    /// Whether it runs Go IPFS Cluster.
    pub is_go: bool,
    /// When that ping came.
    pub last_contact: UnixMillis,
    /// `None` if it has not said.
    pub share: Option<Share>,
    /// What the checks have found.
    pub result: CheckResult,
    /// When it was last checked.
    pub checked_at: Option<UnixMillis>,
}

/// The followers of a cluster.
#[derive(Debug, Clone, Default)]
pub struct FollowersReport {
    /// Whether their copies are extra.
    pub is_open: bool,
    /// The pins that have 0, 1, 2 and more copies on followers.
    pub coverage: [u64; 4],
    /// Whether those figures come from a sample.
    pub is_estimate: bool,
    /// Sorted by ID.
    pub followers: Vec<(PeerId, FollowerInfo)>,
    /// The sharded roots.
    pub roots: Vec<RootCoverage>,
}

/// How much of a sharded root the followers hold together.
#[derive(Debug, Clone)]
pub struct RootCoverage {
    /// The root.
    pub pin: crate::Pin,
    /// The number of its shards, and one for the manifest.
    pub shards: u64,
    /// How many of them are on a follower.
    pub held: u64,
    /// Whether that comes from a sample.
    pub is_estimate: bool,
}

/// How a follower itself is doing.
#[derive(Debug, Clone, Default)]
pub struct FollowerHealth {
    /// The number of connected peers.
    pub connections: usize,
    /// How many of them may change the pinset.
    pub trusted_connections: usize,
    /// When the last ping of such a peer came.
    pub trusted_heard: Option<UnixMillis>,
    /// What it holds.
    pub share: Share,
    /// The bytes of content that it has sent to other peers since its start.
    pub served_bytes: u64,
}

/// Opens the cluster to followers, and reports on them.
pub trait FollowerApi: Send + Sync + 'static {
    /// Restricts trust, and makes the copies of followers extra. Without `force`, all writers must store the restriction.
    fn open(&self, force: bool) -> Answer<'_, Opened>;

    /// Rotates the secret without the volunteers. Trust stays restricted.
    fn close(&self) -> Answer<'_, SecretStatus>;

    /// Lists the followers, and what they cover.
    fn report(&self) -> Answer<'_, FollowersReport>;

    /// Says how this peer is doing as a follower.
    fn health(&self) -> Answer<'_, FollowerHealth>;
}
