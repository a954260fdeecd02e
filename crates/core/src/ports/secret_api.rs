//! API operations that change the cluster secret (reference/trust.md#rotating-the-secret).

use super::cluster_api::Answer;
use crate::{ClusterSecret, PeerId, secret::Fingerprint};

/// How far a recipient of the new secret is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecipientState {
    /// It has stored the secret.
    Installed,
    /// It runs, and has not fetched it yet.
    Pending,
    /// It does not answer.
    Silent,
    /// It runs Go IPFS Cluster or a release before 0.6.0, and must be configured by hand.
    Manual,
}

/// The secret of a cluster, and how far its rotation is.
#[derive(Debug, Clone)]
pub struct SecretStatus {
    /// The newest secret.
    pub fingerprint: Fingerprint,
    /// How often it has been rotated.
    pub generation: u64,
    /// Whether a replaced secret is still accepted.
    pub accepts_old: bool,
    /// Whether everybody with that one gets the new one.
    pub with_followers: bool,
    /// The recipients that are not removed, with their names.
    pub recipients: Vec<(PeerId, String, RecipientState)>,
    /// What the operator should know.
    pub notes: Vec<String>,
}

/// How to rotate the secret.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RotateOptions {
    /// Gives the new secret to everybody who has the old one.
    pub with_followers: bool,
    /// Rotates although a silent writer may still run, and trust the old secret.
    pub force: bool,
}

/// Rotates the cluster secret.
pub trait SecretApi: Send + Sync + 'static {
    /// Asks the recipients of the last rotation.
    fn status(&self) -> Answer<'_, SecretStatus>;

    /// Makes a new secret, and waits some seconds for the running recipients. The peers finish the rotation by themselves.
    fn rotate(&self, options: RotateOptions) -> Answer<'_, SecretStatus>;

    /// Has all peers stop accepting the replaced secrets. Without `force`, all recipients must have the new one.
    fn retire(&self, force: bool) -> Answer<'_, SecretStatus>;

    /// Returns the newest secret.
    fn export(&self) -> Answer<'_, ClusterSecret>;
}
