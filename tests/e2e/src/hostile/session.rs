//! Traffic recorded from a real peer, for a [`Player`](super::Player) to replay.

use super::Identity;
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fs, path::Path};

/// A recording of a real peer's libp2p traffic and REST API responses. Binary data is hex-encoded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// A description of the session.
    pub about: String,
    /// The secret of the cluster, which was made for the recording and is used nowhere else.
    pub secret: String,
    /// The peer's private key, in the format of `identity.json`. It is a throwaway key, made for the recording.
    pub key: String,
    /// The payloads of all head announcements in the cluster, in order, whichever peer sent them.
    pub heads: Vec<String>,
    /// The last recorded gossip payload for each kind of metric that the peer broadcast.
    pub metrics: Vec<String>,
    /// Blocks of the Merkle-DAG.
    pub blocks: Vec<String>,
    /// The RPC calls made to the peer, with its replies.
    pub calls: Vec<Call>,
    /// Responses of the peer's REST API, by path.
    #[serde(rename = "told")]
    pub responses: BTreeMap<String, String>,
    /// The lines that `state export` printed for the peer, sorted.
    pub export: Vec<String>,
}

/// A recorded RPC request and its reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// All bytes that the caller sent on the RPC stream.
    pub call: String,
    /// All bytes that the recorded peer sent in reply.
    pub reply: String,
}

impl Session {
    /// Reads a session from a file.
    ///
    /// # Errors
    /// If the file is missing or invalid.
    pub fn read(file: &Path) -> Result<Self> {
        let text = fs::read(file).with_context(|| file.display().to_string())?;
        serde_json::from_slice(&text).with_context(|| file.display().to_string())
    }

    /// Writes the session to a file.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, file: &Path) -> Result<()> {
        let mut text = serde_json::to_vec_pretty(self)?;
        text.push(b'\n');
        fs::write(file, text).with_context(|| file.display().to_string())
    }

    /// Returns the identity of the peer.
    ///
    /// # Errors
    /// If the key is invalid.
    pub fn identity(&self) -> Result<Identity> {
        Identity::of_key(&self.key)
    }
}
