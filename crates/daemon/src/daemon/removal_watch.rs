//! Finds out whether this peer was removed while it was off. The others then refuse its identity, so it asks as a visitor.

use crate::visiting::{VisitError, visit};
use cluster_coordination::{Peer, PeerQuery, PeerSettings};
use cluster_core::{Backoff, PeerId, keyring::Keyring, ports::Network};
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const ASKING: Backoff = Backoff { first: Duration::from_secs(3), max: Duration::from_mins(1) };
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// So many writers are asked in a round.
const ASKED: usize = 3;

pub(super) struct RemovalWatch {
    pub(super) local: PeerId,
    pub(super) is_follower: bool,
    pub(super) peer: Arc<Peer>,
    pub(super) network: Arc<dyn Network>,
    pub(super) keyring: Option<Arc<Keyring>>,
}

impl RemovalWatch {
    /// Runs the job.
    pub(super) async fn run(self) {
        let mut lonely_rounds = 0;
        loop {
            sleep(ASKING.after(lonely_rounds.max(1))).await;
            let mut writers = self.peer.sync_status.writers_if_none_is_present().await;
            if writers.is_empty() {
                lonely_rounds = 0;
                self.peer.sync_status.note_removal(false);
                continue;
            }
            lonely_rounds += 1;
            writers.sort_by_cached_key(|_| cluster_runtime::random());
            for writer in writers.into_iter().take(ASKED) {
                if let Ok(Some(is_removed)) =
                    timeout(ANSWER_LIMIT, self.is_removed_by(writer, lonely_rounds > 1)).await
                {
                    self.peer.sync_status.note_removal(is_removed);
                    break;
                }
            }
        }
    }

    /// Returns `None` if `writer` does not answer. This peer `has_waited` if it has had time to connect under its own identity.
    async fn is_removed_by(&self, writer: PeerId, has_waited: bool) -> Option<bool> {
        let secret = self.keyring.as_ref().map(|keyring| keyring.current());
        let calls = match visit(secret.as_ref(), writer, &self.network.addresses_of(&writer)).await {
            // After a rotation, the old secret admits no visitor, but every writer that was not removed.
            Err(VisitError::NotAdmitted(_)) if has_waited && !self.is_follower => return Some(true),
            visited => visited.ok()?.0,
        };
        let settings: PeerSettings = PeerQuery::Settings.ask(self.local, &*calls).await.ok()?;
        Some(settings.removed.contains(&self.local.to_string()))
    }
}
