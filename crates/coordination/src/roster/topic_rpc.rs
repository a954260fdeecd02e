//! RPC by topic: lets a component outside this crate call the same component on other peers
//! (internals/wire-protocol.md#questions).

use crate::{
    PeerQuery,
    roster::{Roster, call_failed, peer_query::UNKNOWN_QUERY},
};
use cluster_core::{
    PeerId,
    ports::rpc::CallError,
    tables::Audience,
    trust::{Trust, TrustSet},
};
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde_json::Value;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::timeout;

const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// What is talked about, and with whom.
#[derive(Debug, Clone, Copy)]
pub struct Topic {
    /// Its name on the wire.
    pub name: &'static str,
    /// Who gets answers.
    pub audience: Audience,
}

type Answerer = Arc<dyn Fn(Value) -> Value + Send + Sync>;

/// Asks other peers about a topic, and answers them.
pub struct TopicRpc {
    pub(crate) roster: Arc<Roster>,
    pub(crate) trust: Arc<TrustSet>,
    pub(crate) has_secret: bool,
    pub(crate) answerers: Mutex<BTreeMap<&'static str, (Audience, Answerer)>>,
}

impl TopicRpc {
    /// Has `answer` answer the questions about `topic`. It runs on a thread that may block.
    pub fn answer_with(&self, topic: Topic, answer: impl Fn(Value) -> Value + Send + Sync + 'static) {
        self.answerers.lock().insert(topic.name, (topic.audience, Arc::new(answer)));
    }

    /// Asks the running writers of this suite, and returns the answers that come in time.
    pub async fn ask(&self, topic: Topic, question: Value) -> Vec<Value> {
        self.ask_within(ANSWER_LIMIT, topic, question).await
    }

    pub(crate) async fn ask_within(&self, limit: Duration, topic: Topic, question: Value) -> Vec<Value> {
        self.ask_those(limit, topic, question, |peer| {
            self.roster.is_writer(peer) && self.is_in(topic.audience, peer)
        })
        .await
    }

    /// Puts a question that is no secret to all running peers of this suite, and waits until they have answered.
    pub async fn tell_all(&self, topic: Topic, question: Value) {
        self.ask_those(ANSWER_LIMIT, topic, question, |_| true).await;
    }

    /// Returns this peer's own answer, if it has the component.
    pub(crate) fn ask_self(&self, topic: Topic, question: Value) -> Option<Value> {
        let (_, answer) = self.answerers.lock().get(topic.name).cloned()?;
        Some(answer(question))
    }

    async fn ask_those(
        &self,
        limit: Duration,
        topic: Topic,
        question: Value,
        is_asked: impl Fn(&PeerId) -> bool,
    ) -> Vec<Value> {
        let roster = &self.roster;
        let question = &PeerQuery::Counterpart { topic: topic.name.to_owned(), question };
        let mut peers = roster.present();
        peers.retain(|peer| *peer != roster.local && roster.is_rust_peer(peer) && is_asked(peer));
        let ask = async |peer| timeout(limit, question.ask(roster.local, &*roster.calls(peer))).await;
        join_all(peers.into_iter().map(ask)).await.into_iter().flatten().flatten().collect()
    }

    pub(crate) async fn answer(
        &self,
        from: &PeerId,
        topic: &str,
        question: Value,
    ) -> Result<Value, CallError> {
        let (audience, answer) =
            self.answerers.lock().get(topic).cloned().ok_or_else(|| call_failed(UNKNOWN_QUERY))?;
        if !self.is_in(audience, from) {
            return Err(CallError::Refused { method: "Cluster.Ask" });
        }
        cluster_runtime::blocking(move || answer(question)).await.map_err(call_failed)
    }

    /// Returns whether strangers are kept out. Without a secret, trusting every peer means trusting whoever connects.
    pub(crate) fn is_closed(&self) -> bool {
        self.has_secret || !matches!(self.trust.effective(), Trust::Everyone)
    }

    fn is_in(&self, audience: Audience, peer: &PeerId) -> bool {
        audience == Audience::Open
            || (self.is_closed() && self.roster.is_writer(peer) && self.roster.is_admitted(peer))
    }
}
