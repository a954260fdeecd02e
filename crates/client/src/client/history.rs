//! The history of the pinset, and its pruning. A Go peer answers both with code 404.

use super::{Call, Client};
use crate::ClientError;
use cluster_api_types::History;
use http::Method;

/// How to prune the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct PruneOptions {
    /// Only find out whether it would be refused.
    pub dry_run: bool,
    /// Do not wait for trusted peers that are away or behind.
    pub force: bool,
}

impl Client {
    /// Returns what the history costs, and what holds up its pruning (`GET /history`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 with Raft.
    pub async fn history(&self) -> Result<History, ClientError> {
        self.object(Call::new(Method::GET, "/history")).await
    }

    /// Begins to prune the history on all peers (`POST /history/prune`), and returns it as it was before.
    /// [`Client::history`] says when the peers are done.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if a peer holds it up, which the message names.
    pub async fn prune_history(&self, options: PruneOptions) -> Result<History, ClientError> {
        let switches = [("dry-run", options.dry_run), ("force", options.force)];
        let query = switches.into_iter().filter(|(_, is_on)| *is_on).map(|(name, _)| (name, "true"));
        self.object(Call::new(Method::POST, "/history/prune").query(query)).await
    }
}
