//! The queries about incremental uploads (reference/wire-protocol.md#uploads).

use super::{Roster, peer_query::PeerQuery};
use cluster_core::{PeerId, ports::rpc::CallError};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::time::Duration;
use tokio::time::sleep;

/// How often a caller checks whether the peer that it waits for is unresponsive.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// A query about an upload.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UploadQuery {
    /// Answered with whether each of these blocks is stored.
    Stored(Vec<String>),
    /// Has the peer complete and protect its copy. Answered with how far it is. The caller repeats it until that has ended.
    Assemble {
        /// A random number, the same in each repetition.
        job: u64,
        /// The root of the upload.
        root: String,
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

impl UploadQuery {
    /// Does not wait for a peer that has become unresponsive.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        roster: &Roster,
        peer: PeerId,
    ) -> Result<T, CallError> {
        let (query, calls) = (PeerQuery::Upload(self.clone()), roster.calls(peer));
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
