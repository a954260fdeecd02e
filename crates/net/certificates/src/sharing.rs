//! What the peers behind one name tell each other (internals/wire-protocol.md#questions).

use crate::failures::Failure;
use crate::{
    Certificates,
    certificate::Certificate,
    certificates::{Slot, State},
};
use cluster_core::ports::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use zeroize::Zeroizing;

/// The other peers of the cluster.
pub trait OtherPeers: Send + Sync {
    /// Puts a question to those that may know private keys, and returns the answers that come in time.
    fn ask(&self, question: Value) -> BoxFuture<'_, Vec<Value>>;

    /// Puts it to followers too, and drops the answers.
    fn tell_all(&self, question: Value) -> BoxFuture<'_, ()>;
}

#[derive(Serialize, Deserialize)]
struct Question {
    directory: String,
    names: Vec<String>,
    /// The end of the asker's certificate, in milliseconds since 1970.
    until: u64,
    /// A token that the authority is about to ask for, and its answer.
    challenge: Option<(String, String)>,
}

#[derive(Serialize, Deserialize)]
struct Answer {
    is_ordering: bool,
    /// Key and chain, if they last longer than the asker's.
    pem: Option<String>,
    /// What the authority has last refused.
    #[serde(default)]
    failure: Option<Failure>,
}

impl Certificates {
    /// Answers another peer's question; with `null` unless this peer has listed the same names.
    pub fn answer(&self, question: Value) -> Value {
        let Ok(Question { directory, names, until, challenge }) = serde_json::from_value(question) else {
            return Value::Null;
        };
        let of_site = names.first().and_then(|name| self.of_sites.lock().get(name).cloned());
        let Some(slot) = self.slots.iter().chain(&of_site).find(|slot| slot.subject.0 == names) else {
            return Value::Null;
        };
        challenge.into_iter().for_each(|(token, answer)| self.add_challenge(token, answer));
        slot.state.lock().is_shared = true;
        self.update_served();
        let State { certificate, is_ordering, failures, .. } = slot.state.lock().clone();
        let is_same = directory == self.config.directory
            && certificate.as_ref().map_or(0, |ours| ours.validity.until.0) == until;
        let is_ordering = is_ordering || self.has_fresh_order(slot);
        let failure = is_same.then_some(failures.shared);
        let newer =
            certificate.filter(|ours| ours.validity.until.0 > until && directory == self.config.directory);
        json!(Answer { is_ordering, failure, pem: newer.map(|ours| ours.pem.to_string()) })
    }

    /// Returns whether this peer has an order to resume, for which the others wait. They do so for an hour. Blocks.
    pub(crate) fn has_fresh_order(&self, slot: &Slot) -> bool {
        let stored = self.config.order_file(&slot.subject).metadata().and_then(|file| file.modified());
        stored.is_ok_and(|at| at.elapsed().is_ok_and(|age| age < std::time::Duration::from_hours(1)))
    }

    fn question(&self, slot: &Slot, until: u64, challenge: Option<(String, String)>) -> Value {
        json!(Question {
            directory: self.config.directory.clone(),
            names: slot.subject.0.clone(),
            until,
            challenge
        })
    }

    /// Has this peer and all others behind the name answer a challenge.
    pub(crate) async fn share_challenge(
        &self,
        slot: &Slot,
        others: &dyn OtherPeers,
        token: &str,
        answer: &str,
    ) {
        self.add_challenge(token.to_owned(), answer.to_owned());
        others.tell_all(self.question(slot, u64::MAX, Some((token.to_owned(), answer.to_owned())))).await;
    }

    /// Takes a newer certificate or failure from the others. Returns whether one of them is ordering.
    pub(crate) async fn compare(&self, slot: &Slot, others: &dyn OtherPeers) -> bool {
        let until = || slot.certificate().map_or(0, |ours| ours.validity.until.0);
        let asked_with = until();
        let answers = others.ask(self.question(slot, asked_with, None)).await;
        let mut is_ordered = false;
        for Answer { is_ordering, pem, failure } in answers.into_iter().flat_map(serde_json::from_value) {
            (slot.state.lock().is_shared, is_ordered) = (true, is_ordered || is_ordering);
            if let Some(theirs) = failure.filter(|_| until() == asked_with) {
                let ours = &mut slot.state.lock().failures.shared;
                if theirs.changed > ours.changed {
                    *ours = theirs;
                }
            }
            let theirs = pem.and_then(|pem| Certificate::parse(Zeroizing::new(pem), &slot.subject));
            if let Some(newer) = theirs.filter(|theirs| theirs.validity.until.0 > until()) {
                self.take(slot, newer).await;
                tracing::info!(target: "https", names = %slot.subject, "took over the certificate of another peer");
            }
        }
        is_ordered
    }
}
