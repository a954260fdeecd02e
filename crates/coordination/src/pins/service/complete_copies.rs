//! Finds out which holders of a pin have a complete copy, so that an edit can drop the others first. Edits that run at the
//! same time share their calls.

use crate::{
    CopyConfirmer,
    pinset_reader::pages::PINS_PER_CALL,
    roster::{Roster, inventory_query::Root},
};
use cluster_core::{PeerId, Pin, PinKey, ports::ipfs_connector::IpfsPinStatus};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};
use tokio::sync::oneshot;

/// How long a question waits for others to the same peer.
const GATHER: Duration = Duration::from_millis(5);

/// How long an edit waits for an answer. A wrong guess costs a transfer, but no content.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

type PeerQuery = (PinKey, oneshot::Sender<IpfsPinStatus>);

/// Asks peers whether their copies are complete.
pub(crate) struct CompleteCopies {
    roster: Arc<Roster>,
    confirmer: CopyConfirmer,
    /// For each peer, the questions of the next call. Each belongs to a running request, which bounds their number.
    open: Mutex<HashMap<PeerId, Vec<PeerQuery>>>,
}

/// A copy beside which no other is confirmed.
pub(crate) struct SoleCopy {
    holder: PeerId,
    root: Root,
}

impl SoleCopy {
    /// Returns the copy of `pin`, if only one peer has `confirmed` it.
    pub(crate) fn among(confirmed: &[PeerId], pin: &Pin) -> Option<Self> {
        let [holder] = confirmed else { return None };
        Some(Self { holder: *holder, root: Root::of(pin) })
    }
}

impl CompleteCopies {
    pub(crate) fn new(roster: Arc<Roster>, confirmer: CopyConfirmer) -> Arc<Self> {
        Arc::new(Self { roster, confirmer, open: Mutex::default() })
    }

    /// Returns those of `peers` that confirm a copy of `pin`. One that has yet to hear that it is recursive has only the root block.
    pub(crate) async fn complete_among(self: &Arc<Self>, peers: &[PeerId], pin: &Pin) -> Vec<PeerId> {
        let key = pin.key();
        let wanted = IpfsPinStatus::of(pin.depth);
        let running = self.roster.running();
        let answers = peers.iter().filter(|peer| running.contains(peer)).map(|&peer| {
            let (sender, answer) = oneshot::channel();
            let mut open = self.open.lock();
            let questions = open.entry(peer).or_insert_with(|| {
                cluster_runtime::spawn(self.clone().put_questions(peer));
                Vec::new()
            });
            questions.push((key.clone(), sender));
            async move {
                answer
                    .await
                    .is_ok_and(|held| held == wanted || held == IpfsPinStatus::Recursive)
                    .then_some(peer)
            }
        });
        join_all(answers).await.into_iter().flatten().collect()
    }

    /// Returns those of `sole` that their holders have yet to find intact `within` this time, and has them read.
    pub(crate) async fn unread(&self, mut sole: Vec<SoleCopy>, within: Duration) -> Vec<SoleCopy> {
        let within = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        let mut questions = BTreeMap::<PeerId, Vec<(Root, u64)>>::new();
        for SoleCopy { holder, root } in &sole {
            questions.entry(*holder).or_default().push((*root, within));
        }
        let asked = Vec::from_iter(
            questions.into_iter().map(|(holder, copies)| self.confirmer.unread_on(holder, copies)),
        );
        let unread = BTreeSet::from_iter(join_all(asked).await.concat());
        sole.retain(|copy| unread.contains(&copy.root.key()));
        sole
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
            let held: HashMap<_, _> =
                answer.pins.iter().map(|pin| (PinKey::from_cid(&pin.cid), pin.status)).collect();
            for (key, sender) in asked {
                _ = sender.send(held.get(&key).copied().unwrap_or(IpfsPinStatus::Unpinned));
            }
        }
    }
}
