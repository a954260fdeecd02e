//! The call `Cluster.Ask`, whose question and answer are JSON (reference/wire-protocol.md#questions).

use super::Operator;
use crate::{inventory::Inquiry, roster::call_failed};
use cluster_core::{
    PeerId,
    ports::{
        PeerCalls,
        cluster_api::ApiError,
        operator_api::{AuditEntry, AuditQuery, AuditTrail},
        rpc::CallError,
    },
    trust::Trust,
};
use cluster_runtime::{blocking, now};
use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::cmp::Reverse;

/// How many peers are asked for their audit logs at once.
const ASKED_AT_ONCE: usize = 32;

/// The error for a question that a later release asks.
pub(crate) const UNKNOWN_QUESTION: &str = "the question is unknown";

/// A question to a peer.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// Answered with [`PeerSettings`].
    Settings,
    /// Has the cluster trust a newcomer. Answered with [`PeerSettings`].
    Redeem {
        /// The pass of the invitation.
        pass: [u8; 16],
        /// The newcomer's ID.
        peer: String,
    },
    /// Answered with entries of the audit log, and only to trusted peers.
    Audit(AuditQuery),
    /// About what the peer holds. Answered only to trusted peers.
    Inventory(Inquiry),
    /// Answered with the IDs that the peer has seen two processes use.
    Hello {
        /// The random number of the caller's process.
        process: u64,
    },
}

impl std::fmt::Debug for Question {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Question")
    }
}

impl Question {
    /// Puts the question to a peer. `from` counts only if that is this peer itself.
    ///
    /// # Errors
    /// When the call fails, or the answer is no `T`.
    pub async fn ask<T: DeserializeOwned>(&self, from: PeerId, peer: &dyn PeerCalls) -> Result<T, CallError> {
        let answer = peer.ask(from, serde_json::to_vec(self).map_err(call_failed)?).await?;
        serde_json::from_slice(&answer).map_err(call_failed)
    }
}

/// The settings that the peers of a cluster should share, and what else a newcomer or `doctor` needs to know of a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PeerSettings {
    /// The peer's display name.
    pub peername: String,
    /// Whether it is a follower.
    pub follower: bool,
    /// The `cluster_name` of its Merkle-CRDT; `None` with Raft.
    pub cluster_name: Option<String>,
    /// Its default replication factors: minimum and maximum.
    pub replication: (i32, i32),
    /// Its `allocate_by`.
    pub allocate_by: Vec<String>,
    /// The IDs of the peers that it trusts, with its own; `None` for all.
    pub trusted: Option<Vec<String>>,
    /// Its clock, in milliseconds since 1970.
    pub time: u64,
    /// The random number of its process.
    pub process: u64,
    /// The IDs that it knows two processes to use.
    pub twins: Vec<String>,
}

impl Operator {
    pub(crate) async fn answer(&self, from: PeerId, question: &[u8]) -> Result<Vec<u8>, CallError> {
        let answer = match serde_json::from_slice(question).map_err(|_| call_failed(UNKNOWN_QUESTION))? {
            Question::Settings => serde_json::to_vec(&self.settings()),
            Question::Redeem { pass, peer } => {
                self.redeem(&pass, peer.parse().map_err(call_failed)?).await.map_err(call_failed)?;
                serde_json::to_vec(&self.settings())
            }
            Question::Hello { process } => serde_json::to_vec(&self.twins.on_hello(from, process)),
            Question::Audit(_) | Question::Inventory(_) if !self.roster.is_trusted(&from) => {
                return Err(CallError::Refused { method: "Cluster.Ask" });
            }
            Question::Inventory(inquiry) => {
                serde_json::to_vec(&Box::pin(self.inventory.answer(inquiry)).await.map_err(call_failed)?)
            }
            Question::Audit(mut query) => {
                query.limit = query.limit.min(AuditQuery::MAX_LIMIT);
                let pinning = self.pinning.clone();
                let read = blocking(move || pinning.audit.read(&query)).await.map_err(call_failed)?;
                serde_json::to_vec(&read.map_err(call_failed)?)
            }
        };
        answer.map_err(call_failed)
    }

    fn settings(&self) -> PeerSettings {
        let trusted = match self.trust.effective() {
            Trust::Everyone => None,
            Trust::Only(peers) => Some(peers.iter().map(ToString::to_string).collect()),
        };
        let twins = self.twins.list().iter().map(ToString::to_string).collect();
        PeerSettings {
            trusted,
            time: now().0,
            process: self.twins.process,
            twins,
            ..self.config.settings.clone()
        }
    }

    pub(super) async fn gather_audit(&self, query: AuditQuery) -> Result<AuditTrail, ApiError> {
        let (limit, question, roster) = (query.limit, &Question::Audit(query), &self.roster);
        // Trusted peers that are silent are asked too, so that the answer names them as missing.
        let mut peers = roster.peers_to_call();
        peers.extend(self.pinset.holders().await?.into_iter().filter(|_| !roster.is_follower));
        peers.retain(|peer| roster.is_trusted(peer));
        peers.sort_unstable();
        peers.dedup();
        let ask =
            async |peer| (peer, question.ask::<Vec<AuditEntry>>(roster.local, &*roster.calls(peer)).await);
        let asked = Vec::from_iter(peers.into_iter().map(ask));
        let (mut answers, mut trail) = (stream::iter(asked).buffered(ASKED_AT_ONCE), AuditTrail::default());
        while let Some((peer, answer)) = answers.next().await {
            let Ok(entries) = answer else {
                trail.missing.push(peer);
                continue;
            };
            let name = roster.last_ping(&peer).peername;
            trail.entries.extend(entries.into_iter().map(|entry| (entry, peer, name.clone())));
            trail.entries.sort_by_key(|(entry, ..)| Reverse(entry.time));
            trail.entries.truncate(limit);
        }
        Ok(trail)
    }
}
