//! The responses about trust and the cluster secret, which Go IPFS Cluster does not have (reference/trust.md).

use crate::PeerText;
use cluster_core::ports::{
    membership_api,
    secret_api::{self, RecipientState},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whom a peer trusts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct TrustReport {
    /// Whether the secret no longer makes a peer trusted.
    pub restricted: bool,
    /// The members, and all peers that it has a record of.
    pub peers: Vec<PeerTrust>,
}

/// Whether a peer is trusted, and why.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PeerTrust {
    /// Its ID.
    pub peer: PeerText,
    /// Its name, if it has been heard.
    pub peername: String,
    /// Whether it may change the pinset.
    pub trusted: bool,
    /// `itself`, `configured`, `invited`, `known-at-opening`, `has-secret`, `stranger`, `shut-out`, `removed` or `unlisted`.
    pub reason: String,
    /// The same as a sentence.
    pub detail: String,
}

impl From<membership_api::TrustReport> for TrustReport {
    fn from(report: membership_api::TrustReport) -> Self {
        let peers = report.peers.into_iter().map(|(peer, peername, standing)| PeerTrust {
            peer: (&peer).into(),
            peername,
            trusted: standing.is_trusted(),
            reason: standing.name().to_owned(),
            detail: standing.to_string(),
        });
        Self { restricted: report.is_restricted, peers: peers.collect() }
    }
}

/// How far the last rotation of the cluster secret is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct SecretStatus {
    /// A hash of the newest secret.
    pub fingerprint: String,
    /// How often the secret has been rotated.
    pub generation: u64,
    /// Whether a replaced secret is still accepted.
    pub accepts_old: bool,
    /// Whether everybody with that one gets the new one.
    pub with_followers: bool,
    /// The peers that get it.
    pub recipients: Vec<SecretRecipient>,
    /// What the operator should know.
    pub notes: Vec<String>,
}

/// A peer that is to get the new secret.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct SecretRecipient {
    /// Its ID.
    pub peer: PeerText,
    /// Its name, if it has been heard.
    pub peername: String,
    /// `installed`, `pending`, `silent`, or `manual` for a peer that must be configured by hand.
    pub state: String,
}

impl From<secret_api::SecretStatus> for SecretStatus {
    fn from(status: secret_api::SecretStatus) -> Self {
        let secret_api::SecretStatus {
            fingerprint,
            generation,
            accepts_old,
            with_followers,
            recipients,
            notes,
        } = status;
        let recipients = recipients.into_iter().map(|(peer, peername, state)| {
            let state = match state {
                RecipientState::Installed => "installed",
                RecipientState::Pending => "pending",
                RecipientState::Silent => "silent",
                RecipientState::Manual => "manual",
            };
            SecretRecipient { peer: (&peer).into(), peername, state: state.to_owned() }
        });
        Self {
            fingerprint: fingerprint.to_string(),
            generation,
            accepts_old,
            with_followers,
            recipients: recipients.collect(),
            notes,
        }
    }
}

/// The cluster secret. `Debug` hides it.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ExportedSecret {
    /// 64 hexadecimal digits.
    pub secret: String,
}

impl From<cluster_core::ClusterSecret> for ExportedSecret {
    fn from(secret: cluster_core::ClusterSecret) -> Self {
        Self { secret: secret.expose_hex().to_string() }
    }
}

impl std::fmt::Debug for ExportedSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ExportedSecret").finish_non_exhaustive()
    }
}
