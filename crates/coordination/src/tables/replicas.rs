//! Finds out which peers have the guarded tables, for the verdicts that depend on that.

use super::{Tables, exchanging::Exchanged};
use cluster_core::{PeerId, tables::comparing::Scope};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::timeout;

/// A peer that needs longer is no replica yet. The regular comparisons go on.
const SYNC_LIMIT: Duration = Duration::from_secs(8);

impl Tables {
    /// Syncs the guarded tables with `peers` in both directions, and returns how many of them have them now. Followers and
    /// Go peers never do.
    pub(crate) async fn count_replicas(&self, mut peers: Vec<PeerId>) -> usize {
        peers.retain(|peer| self.roster.is_writer(peer) && !self.roster.is_foreign(peer));
        let sync = |peer| async move {
            peer == self.roster.local
                || (self.exchange(peer, Scope::Small).await == Some(Exchanged::All)
                    && self.exchange(peer, Scope::WithPins).await == Some(Exchanged::All))
        };
        let synced = join_all(peers.into_iter().map(|peer| timeout(SYNC_LIMIT, sync(peer)))).await;
        synced.into_iter().filter(|is_synced| *is_synced == Ok(true)).count()
    }
}
