//! Asks and answers the questions of reconciliations (internals/wire-protocol.md#reconciliation).

use super::{CrdtInbox, CrdtMessage, of_cluster, to_cluster};
use crate::crdt::reconcile::{Answer, Asked, Question, Said, Source};
use cluster_core::{
    PeerId,
    ports::{PeerCalls, datastore::StoreError, rpc::CallError},
};
use cluster_runtime::blocking;
use prost::Message;
use std::sync::Arc;
use tokio::sync::{Semaphore, watch};

/// How many questions of trusted peers are answered at a time, and how many of the others. The rest wait.
const AT_A_TIME: [usize; 2] = [4, 1];

/// What is needed to answer questions.
#[derive(Debug)]
pub(super) struct Questions {
    /// A number for this process; `None` on a follower, because nobody vouches for rows but their sender.
    process: Option<u64>,
    life: watch::Receiver<Option<u64>>,
    turns: [Arc<Semaphore>; 2],
}

impl CrdtInbox {
    /// Makes the inbox answer questions about this peer's state. `life` is that of the store.
    #[must_use]
    pub fn answering(self, is_follower: bool, life: watch::Receiver<Option<u64>>) -> Self {
        let process = (!is_follower).then(cluster_runtime::random);
        let turns = AT_A_TIME.map(|turns| Arc::new(Semaphore::new(turns)));
        Self { questions: Some(Arc::new(Questions { process, life, turns })), ..self }
    }

    pub(super) async fn answer(&self, from: PeerId, payload: &[u8]) -> Option<Vec<u8>> {
        let questions = self.questions.clone()?;
        let store = self.store.clone();
        let is_trusted = (self.trusted)(&from);
        let payload = of_cluster(&self.cluster_name, payload)?;
        let turn = questions.turns[usize::from(!is_trusted)].clone().acquire_owned().await.ok()?;
        let question = Question::decode(payload).ok()?;
        let theirs = if let Some(Asked::Status(asked)) = &question.asked { Some(asked.floor) } else { None };
        let answered = blocking(move || -> Result<_, StoreError> {
            let _turn = turn;
            // The store is reopened only after its life has ended, and once no snapshot is left.
            let view = store.snapshot()?;
            let life =
                questions.process.zip(*questions.life.borrow()).map(|(process, store)| process ^ store);
            let answer = Source { life }.answer(&*view, &question)?;
            drop(view);
            if is_trusted && matches!(&question.asked, Some(Asked::Status(asked)) if asked.wants_sync) {
                store.sync()?;
            }
            Ok(answer)
        });
        let answer = answered.await.ok()?.ok()?;
        if let (Some(theirs), Some(Said::Status(ours))) = (theirs, &answer.said)
            && is_trusted
            && theirs.is_news_to(ours.mark)
        {
            self.send(CrdtMessage::HasPruned(from));
        }
        Some(to_cluster(&self.cluster_name, &answer.encode_to_vec()))
    }
}

/// Puts a question to a peer of the cluster `name`. The answer says nothing if the peer is of another cluster.
pub(crate) async fn ask(
    peer: &dyn PeerCalls,
    (local, name): (PeerId, &str),
    question: &Question,
) -> Result<Answer, CallError> {
    let answer = peer.reconcile(local, to_cluster(name, &question.encode_to_vec())).await?;
    let decoded = Answer::decode(of_cluster(name, &answer).unwrap_or_default());
    decoded.map_err(|error| CallError::BadAnswer { method: "Crdt.Reconcile", cause: error.to_string() })
}
