//! The responses about followers, which Go IPFS Cluster does not have (reference/followers.md#the-api).

use crate::{PeerText, RootCoverage, Timestamp};
use cluster_core::{
    PeerId,
    ports::follower_api::{self as core, CheckResult},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What lets volunteers follow. It has the cluster secret, so `Debug` hides it.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct FollowerInvitation {
    /// The token for `cluster-follow init`.
    pub token: String,
    /// A `service.json` to publish, which Go's follower takes too.
    pub config: String,
    /// What the operator should know.
    pub notes: Vec<String>,
}

impl std::fmt::Debug for FollowerInvitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FollowerInvitation").field("notes", &self.notes).finish_non_exhaustive()
    }
}

/// The followers of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Followers {
    /// Whether their copies are extra, as after `followers open`.
    pub open: bool,
    /// The numbers of pins with 0, 1, 2 and more copies on followers that run and have failed no check.
    pub coverage: [u64; 4],
    /// Whether `coverage` comes from a sample.
    pub estimated: bool,
    /// Each follower that this peer has heard.
    pub followers: Vec<FollowerInfo>,
    /// The sharded roots.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub roots: Vec<RootCoverage>,
}

/// A follower, as a trusted peer knows it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct FollowerInfo {
    /// Its ID.
    pub peer: PeerText,
    /// Its name.
    pub peername: String,
    /// Whether its last ping is still valid.
    pub online: bool,
    /// When that came.
    pub last_contact: Timestamp,
    /// What it says that it holds.
    pub share: Option<FollowerShare>,
    /// The result of its spot checks: `passed`, `failed`, `unanswered` or `unchecked`.
    pub check: String,
    /// The reason for that; may be empty.
    pub detail: String,
    /// When it was last checked; the zero time if never.
    pub checked_at: Timestamp,
}

/// What a follower holds.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct FollowerShare {
    /// The number of its complete copies.
    pub pins: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The most bytes that it keeps.
    pub limit: Option<u64>,
}

/// How a follower itself is doing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct FollowerHealth {
    /// The number of connected peers.
    pub connections: u64,
    /// How many of them may change the pinset.
    pub trusted_connections: u64,
    /// When such a peer was last heard; the zero time if not since the start.
    pub trusted_heard: Timestamp,
    /// What it holds.
    pub share: FollowerShare,
    /// The bytes of content that it has sent to other peers since its start.
    pub served_bytes: u64,
}

impl From<core::Opened> for FollowerInvitation {
    fn from(core::Opened { token, notes, config }: core::Opened) -> Self {
        Self { token: token.to_string(), config: config.to_string(), notes }
    }
}

impl From<core::Share> for FollowerShare {
    fn from(core::Share { pins, bytes, limit }: core::Share) -> Self {
        Self { pins, bytes, limit }
    }
}

impl From<core::FollowersReport> for Followers {
    fn from(report: core::FollowersReport) -> Self {
        Self {
            open: report.is_open,
            coverage: report.coverage,
            estimated: report.is_estimate,
            followers: report.followers.into_iter().map(describe).collect(),
            roots: report.roots.into_iter().map(Into::into).collect(),
        }
    }
}

fn describe((peer, info): (PeerId, core::FollowerInfo)) -> FollowerInfo {
    let (check, detail) = match info.result {
        CheckResult::Unchecked if info.is_go => ("unchecked", "it runs Go IPFS Cluster".to_owned()),
        CheckResult::Unchecked => ("unchecked", String::new()),
        CheckResult::Passed => ("passed", String::new()),
        CheckResult::Unanswered(cause) => ("unanswered", cause),
        CheckResult::Failed(cause) => ("failed", cause),
    };
    FollowerInfo {
        peer: PeerText::from(&peer),
        peername: info.peername,
        online: info.is_online,
        last_contact: info.last_contact.into(),
        share: info.share.map(Into::into),
        check: check.to_owned(),
        detail,
        checked_at: info.checked_at.map(Into::into).unwrap_or_default(),
    }
}

impl From<core::FollowerHealth> for FollowerHealth {
    fn from(health: core::FollowerHealth) -> Self {
        Self {
            connections: health.connections as u64,
            trusted_connections: health.trusted_connections as u64,
            trusted_heard: health.trusted_heard.map(Into::into).unwrap_or_default(),
            share: health.share.into(),
            served_bytes: health.served_bytes,
        }
    }
}
