//! Finds out whether this peer was removed while it was off. The others then refuse its identity, so it asks as a visitor.

use crate::visiting::{VisitError, visit};
use cluster_coordination::{Exclusion, Peer, PeerQuery, PeerSettings};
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

/// What a visit to a writer shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reception {
    Member,
    Removed,
    /// After a rotation, the old secret admits no visitor, but every writer that was not removed. This peer was not admitted.
    TurnedAway,
}

impl RemovalWatch {
    /// Runs the job.
    pub(super) async fn run(self) {
        let mut lonely_rounds = 0;
        let mut last_reception = None;
        loop {
            sleep(ASKING.after(lonely_rounds.max(1))).await;
            let writers = self.peer.sync_status.writers_if_none_is_present().await;
            let reception = if writers.is_empty() {
                lonely_rounds = 0;
                Some(Reception::Member)
            } else {
                lonely_rounds += 1;
                self.visit_some(writers).await
            };
            match reception {
                Some(Reception::Member) => self.peer.sync_status.note_exclusion(None),
                Some(Reception::Removed) => self.peer.sync_status.note_exclusion(Some(Exclusion::Removed)),
                // A link that has just come back may not carry this peer's own connection yet, so once is no proof.
                Some(Reception::TurnedAway) if last_reception == reception => {
                    self.peer.sync_status.note_exclusion(Some(Exclusion::TurnedAway))
                }
                Some(Reception::TurnedAway) | None => {}
            }
            last_reception = reception;
        }
    }

    /// Returns `None` if none of the writers that it has picked answers.
    async fn visit_some(&self, mut writers: Vec<PeerId>) -> Option<Reception> {
        writers.sort_by_cached_key(|_| cluster_runtime::random());
        for writer in writers.into_iter().take(ASKED) {
            if let Ok(Some(reception)) = timeout(ANSWER_LIMIT, self.visit_writer(writer)).await {
                return Some(reception);
            }
        }
        None
    }

    async fn visit_writer(&self, writer: PeerId) -> Option<Reception> {
        let secret = self.keyring.as_ref().map(|keyring| keyring.current());
        let calls = match visit(secret.as_ref(), writer, &self.network.addresses_of(&writer)).await {
            Err(VisitError::NotAdmitted(_)) if !self.is_follower => {
                let is_admitted = self.peer.sync_status.is_answered_by(writer).await;
                return Some(if is_admitted { Reception::Member } else { Reception::TurnedAway });
            }
            visited => visited.ok()?.0,
        };
        let settings: PeerSettings = PeerQuery::Settings.ask(self.local, &*calls).await.ok()?;
        Some(if settings.removed.contains(&self.local.to_string()) {
            Reception::Removed
        } else {
            Reception::Member
        })
    }
}
