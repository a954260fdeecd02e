//! Finds out which holders of a pin have a complete copy, so that an edit can drop the others first. Edits that run at the
//! same time share their calls.

use crate::{CopyConfirmer, pinset_reader::pages::PINS_PER_CALL, roster::Roster};
use cluster_core::{PeerId, PinKey};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};
use tokio::sync::oneshot;

/// How long a question waits for others to the same peer.
const GATHER: Duration = Duration::from_millis(5);

/// How long an edit waits for an answer. A wrong guess costs a transfer, but no content.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

type PeerQuery = (PinKey, oneshot::Sender<bool>);

/// Asks peers whether their copies are complete.
pub(crate) struct CompleteCopies {
    roster: Arc<Roster>,
    confirmer: CopyConfirmer,
    /// For each peer, the questions of the next call. Each belongs to a running request, which bounds their number.
    open: Mutex<HashMap<PeerId, Vec<PeerQuery>>>,
}

impl CompleteCopies {
    pub(crate) fn new(roster: Arc<Roster>, confirmer: CopyConfirmer) -> Arc<Self> {
        Arc::new(Self { roster, confirmer, open: Mutex::default() })
    }

    /// Returns those of `peers` that confirm a copy of `key`.
    pub(crate) async fn complete_among(self: &Arc<Self>, peers: &[PeerId], key: &PinKey) -> Vec<PeerId> {
        let running = self.roster.running();
        let answers = peers.iter().filter(|peer| running.contains(peer)).map(|&peer| {
            let (sender, answer) = oneshot::channel();
            let mut open = self.open.lock();
            let questions = open.entry(peer).or_insert_with(|| {
                cluster_runtime::spawn(self.clone().put_questions(peer));
                Vec::new()
            });
            questions.push((key.clone(), sender));
            async move { (answer.await == Ok(true)).then_some(peer) }
        });
        join_all(answers).await.into_iter().flatten().collect()
    }

    async fn put_questions(self: Arc<Self>, peer: PeerId) {
        tokio::time::sleep(GATHER).await;
        let mut questions = self.open.lock().remove(&peer).unwrap_or_default();
        while !questions.is_empty() {
            let asked = questions.split_off(questions.len().saturating_sub(PINS_PER_CALL));
            let keys = asked.iter().map(|(key, _)| key.clone()).collect();
            let Ok(Ok(answer)) =
                tokio::time::timeout(ANSWER_LIMIT, self.confirmer.confirmation_of(peer, keys)).await
            else {
                return;
            };
            let confirmed: HashSet<_> = answer.pins.iter().map(|pin| PinKey::from_cid(&pin.cid)).collect();
            for (key, sender) in asked {
                _ = sender.send(confirmed.contains(&key));
            }
        }
    }
}
