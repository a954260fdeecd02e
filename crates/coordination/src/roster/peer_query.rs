//! The call `Cluster.Ask`, whose query and reply are JSON (internals/wire-protocol.md#questions).

use crate::roster::{Roster, call_failed, inventory_query::InventoryQuery, upload_query::UploadQuery};
use cluster_core::{
    PeerId,
    ports::{PeerCalls, audit_api::AuditQuery, rpc::CallError},
    secret::Fingerprint,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::time::Duration;
use tokio::time::sleep;

/// How often a caller checks whether the peer that it waits for is unresponsive.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// The error for a question that a later release asks.
pub(crate) const UNKNOWN_QUERY: &str = "the question is unknown";

/// A query to a peer.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PeerQuery {
    /// Answered with [`PeerSettings`](crate::PeerSettings).
    Settings,
    /// Has the cluster trust a newcomer. Answered with [`PeerSettings`](crate::PeerSettings), to which a peer adds
    /// its passwords as `users`, or as `console_users` if it has a console under HTTPS.
    Redeem {
        /// The pass of the invitation.
        pass: [u8; 16],
        /// The newcomer's ID.
        peer: String,
    },
    /// Answered with entries of the audit log, and only to trusted peers.
    Audit(AuditQuery),
    /// Answered with when the peer last took each token, by the beginning of its hash, and only to trusted peers.
    TokenUses,
    /// Asks, for a follower, what the token with this hash allows. Answered with its name and its encoded row, or with
    /// `null` if it is unknown or a tenant's.
    Token([u8; 32]),
    /// Asks, for a follower, how many bytes these pins have, for up to 256. Answered with 0 where that is not known.
    Sizes(Vec<String>),
    /// Answered with those of the pins whose removal the peer has recorded.
    Removed {
        /// Earlier removals do not count. In milliseconds since 1970.
        since: u64,
        /// The CIDs of up to 512 pins.
        cids: Vec<String>,
    },
    /// Asks where up to 512 removed pins stand in chains of replacements. Answered for each with a list of the CIDs that begin
    /// its chains, each with its generation.
    Lineages(Vec<String>),
    /// Asks a follower what it holds. Answered with `share`, and in `held` the bytes 4 to 7 of the SHA-256 of each key
    /// that it has pinned, among the 2,048 with the lowest hashes.
    Share,
    /// About what the peer holds. Answered only to trusted peers.
    Inventory(InventoryQuery),
    /// Has the peer turn its unclaimed blocks into garbage. Answered with their bytes, or `null` until that is done.
    DiscardUnclaimed,
    /// About an incremental upload. Answered only to trusted peers.
    Upload(UploadQuery),
    /// Answered with the IDs of the writers that the peer waits for, or with `null` if it is in touch.
    Awaited,
    /// Asks how the peer reaches the others: see [`ask_routes`](crate::ask_routes).
    Routes,
    /// Has the peer call the one with this ID. Answered with whether that has worked, and only to trusted peers.
    Probe(String),
    /// About the tables. It and its answer are in Base64.
    Tables(String),
    /// Like `Tables`, if the query has rows that wait for their pins.
    TablesAfter {
        /// The caller's [settled heads](cluster_core::ports::History::settled_heads), in Base64: its `Status` of
        /// `Crdt.Reconcile` with only the heads and the floor's mark. With `Tables`, the callee has to call back for it.
        heads: String,
        /// The query, in Base64.
        query: String,
    },
    /// Has a key looked up on the IPFS network. Answered with its record in Base64 or `null`, and only to trusted peers.
    FindRecord(String),
    /// Has the stored record of a key announced. Answered with why that has failed or `null`, and only to trusted peers.
    AnnounceRecord(String),
    /// Answered with `null` once the peer has stored the change that it is making to a name with this turn, and only to
    /// trusted peers. The turn is the first byte of the hash of the name's label.
    NameStored(u8),
    /// Has a writer keep and share a record that a follower was sent. Answered with `null`.
    KeepRecord {
        /// Its key.
        key: String,
        /// The record, in Base64.
        record: String,
    },
    /// For another part of the peer: see [`TopicRpc`](crate::Counterparts). The module that declares a topic defines its
    /// query and answer.
    Counterpart {
        /// Says which part.
        topic: String,
        /// What only that part understands.
        question: serde_json::Value,
    },
    /// Answered with the new cluster secret in hexadecimal or `null`, and only to its recipients.
    Secret(Fingerprint),
    /// Answered with the fingerprint of the peer's current secret.
    SecretInUse,
    /// Says that the caller stops. Answered with `null`.
    Farewell {
        /// The `process` of the caller's pings.
        process: u64,
        /// As in [`PeerSettings`](crate::PeerSettings).
        familiar_writers: Vec<String>,
    },
    /// Answered with the IDs that the peer has seen two processes use.
    Hello {
        /// The random number of the caller's process.
        process: u64,
    },
}

impl std::fmt::Debug for PeerQuery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Question")
    }
}

impl PeerQuery {
    /// Returns whether only trusted peers get an answer (`docs/reference/security.md`).
    pub fn needs_trust(&self) -> bool {
        match self {
            Self::AnnounceRecord(_)
            | Self::Audit(_)
            | Self::DiscardUnclaimed
            | Self::FindRecord(_)
            | Self::Inventory(_)
            | Self::NameStored(_)
            | Self::Probe(_)
            | Self::Share
            | Self::TokenUses
            | Self::Upload(_) => true,
            // The answer depends on who asks.
            Self::Counterpart { .. }
            | Self::Redeem { .. }
            | Self::Secret(_)
            | Self::Tables(_)
            | Self::TablesAfter { .. } => false,
            Self::Awaited
            | Self::Farewell { .. }
            | Self::Hello { .. }
            | Self::KeepRecord { .. }
            | Self::Lineages(_)
            | Self::Removed { .. }
            | Self::Routes
            | Self::SecretInUse
            | Self::Settings
            | Self::Sizes(_)
            | Self::Token(_) => false,
        }
    }

    /// Puts the question to a peer. `from` counts only if that is this peer itself.
    ///
    /// # Errors
    /// When the call fails, or the answer is no `T`.
    pub async fn ask<T: DeserializeOwned>(&self, from: PeerId, peer: &dyn PeerCalls) -> Result<T, CallError> {
        let answer = peer.ask(from, serde_json::to_vec(self).map_err(call_failed)?).await?;
        serde_json::from_slice(&answer).map_err(call_failed)
    }
}

impl InventoryQuery {
    /// Returns `None` if `peer` cannot answer: it is a Go peer, runs an earlier release, or does not trust this peer.
    pub(crate) async fn put<T: DeserializeOwned>(
        self,
        roster: &Roster,
        peer: PeerId,
    ) -> Result<Option<T>, CallError> {
        if roster.is_go_peer(&peer) {
            return Ok(None);
        }
        match PeerQuery::Inventory(self).ask(roster.local, &*roster.calls(peer)).await {
            Err(error) if is_unknown(&error) => Ok(None),
            Err(CallError::Refused { .. }) => Ok(None),
            answer => answer.map(Some),
        }
    }
}

impl UploadQuery {
    /// Does not wait for a peer that has become unresponsive.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        roster: &Roster,
        peer: PeerId,
    ) -> Result<T, CallError> {
        let query = PeerQuery::Upload(self.clone());
        let calls = roster.calls(peer);
        let stalled = async {
            sleep(CHECK_EVERY).await;
            while !roster.state(&peer).is_stalled() {
                sleep(CHECK_EVERY).await;
            }
        };
        cluster_runtime::select! {
            answer = query.ask(roster.local, &*calls) => answer,
            () = stalled => Err(CallError::Unreachable { cause: "it does not respond".to_owned() }),
        }
    }
}

/// How an older release answers a method that it lacks.
pub(crate) const NO_SUCH_METHOD: &str = "rpc: can't find method";

/// Returns whether the other peer's release is too old for the call.
pub(crate) fn is_unknown(error: &CallError) -> bool {
    matches!(error, CallError::Failed { message } if message == UNKNOWN_QUERY || message.starts_with(NO_SUCH_METHOD))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_security_page_classifies_every_query() {
        // The error lists all variants.
        let error = serde_json::from_str::<PeerQuery>("\"?\"").unwrap_err().to_string();
        let fields = json!({
            "pass": vec![0; 16], "peer": "", "since": 0, "cids": [], "key": "", "record": "", "topic": "", "question": null,
            "process": 0, "limit": 1, "heads": "", "query": "", "familiar_writers": [],
        });
        let arguments = [
            json!(null),
            json!(""),
            json!([]),
            json!(0),
            json!(vec![0; 32]),
            json!("settle"),
            json!({ "stored": [] }),
            json!(cluster_core::ClusterSecret::from_bytes([1; 32]).fingerprint()),
            fields,
        ];
        let classify = |name: &str| {
            let query =
                arguments.iter().find_map(|it| serde_json::from_value::<PeerQuery>(json!({ name: it })).ok());
            let who = if query.expect(name).needs_trust() { "trusted peers" } else { "any peer" };
            (who.to_owned(), name.to_owned())
        };
        let classified = error.split('`').skip(3).step_by(2).map(classify);
        cluster_testkit::generated_docs::check_classified("Calls between peers", "| who may ask", classified);
    }
}
