//! Tracks the local callers that submitted an operation to Raft and are waiting for its result.
//!
//! Each operation is proposed as a log entry tagged with a random nonce. When this peer applies the entry, the nonce
//! identifies the caller to notify. An entry can also be lost when the leader changes. To detect this, each proposal
//! states the last term in which it is valid: once an entry of a later term is applied, the proposal can no longer take
//! effect.

use cluster_core::ports::consensus::{Applied, SubmitError};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::oneshot;

/// The result of a proposal, or `None` if the proposal was not applied and never will be.
type Answer = Option<Result<Applied, SubmitError>>;

#[derive(Debug)]
struct Waiting {
    /// The last term in which the proposal is valid. Reset to `None` when openraft restarts: the proposal may have been
    /// applied without notifying this waiter, so reaching a later term no longer proves that it was lost.
    last_term: Option<u64>,
    answer: oneshot::Sender<Answer>,
}

#[derive(Debug, Default)]
struct Waits {
    by_nonce: HashMap<u64, Waiting>,
    /// The highest term among the entries that this peer has applied.
    term: u64,
}

/// The callers waiting for the result of a proposal, keyed by the proposal's nonce.
#[derive(Debug, Default)]
pub struct Waiters(Mutex<Waits>);

impl Waiters {
    /// Registers a waiter for the proposal with `nonce`, which is valid through `last_term`. Call this before
    /// proposing. Dropping the [`Waiter`] unregisters it.
    pub(crate) fn register(self: &Arc<Self>, nonce: u64, last_term: u64) -> Waiter {
        let (sender, answer) = oneshot::channel();
        let mut waits = self.0.lock();
        if last_term < waits.term {
            let _ = sender.send(None);
        } else {
            let last_term = Some(last_term);
            waits.by_nonce.insert(nonce, Waiting { last_term, answer: sender });
        }
        drop(waits);
        Waiter { waiters: self.clone(), nonce, answer }
    }

    /// Sends `outcome` to the caller waiting for the proposal with `nonce`, if there is one.
    pub(super) fn answer(&self, nonce: u64, outcome: Result<Applied, SubmitError>) {
        if let Some(waiting) = self.0.lock().by_nonce.remove(&nonce) {
            // Ignore the error: the caller may have stopped waiting.
            let _ = waiting.answer.send(Some(outcome));
        }
    }

    /// Records that an entry of `term` was applied and the results of all earlier entries were delivered. Proposals
    /// with an earlier `last_term` can no longer take effect, so their waiters receive `None`.
    pub(super) fn reach(&self, term: u64) {
        let mut waits = self.0.lock();
        if term > waits.term {
            waits.term = term;
            let is_over = |_: &u64, waiting: &mut Waiting| waiting.last_term.is_some_and(|last| last < term);
            for (_, waiting) in waits.by_nonce.extract_if(is_over) {
                let _ = waiting.answer.send(None);
            }
        }
    }

    /// Records that entries may have been applied without notifying their waiters. The current waiters can then no
    /// longer be told that their proposal was definitely not applied.
    pub(super) fn mark_uncertain(&self) {
        self.0.lock().by_nonce.values_mut().for_each(|waiting| waiting.last_term = None);
    }

    /// Fails all waiting callers with [`SubmitError::Unknown`]. Used when this peer can no longer find out whether
    /// their proposals were applied.
    pub(super) fn give_up(&self, cause: &str) {
        let waiting = std::mem::take(&mut self.0.lock().by_nonce);
        for waiting in waiting.into_values() {
            let _ = waiting.answer.send(Some(Err(SubmitError::Unknown { cause: cause.to_owned() })));
        }
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.0.lock().by_nonce.len()
    }
}

/// A handle for awaiting the result of one proposal.
#[derive(Debug)]
pub(crate) struct Waiter {
    waiters: Arc<Waiters>,
    nonce: u64,
    answer: oneshot::Receiver<Answer>,
}

impl Waiter {
    /// Waits for the proposal's result. Returns `None` if the proposal was definitely not applied and never will be.
    ///
    /// # Cancel safety
    /// A cancelled call loses nothing; call it again.
    pub(crate) async fn outcome(&mut self) -> Answer {
        let lost = || SubmitError::Unknown { cause: "this peer has stopped applying Raft's log".to_owned() };
        (&mut self.answer).await.unwrap_or_else(|_| Some(Err(lost())))
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.waiters.0.lock().by_nonce.remove(&self.nonce);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::ports::consensus::Rejection;

    #[tokio::test]
    async fn each_submission_gets_the_outcome_of_its_own_entry() {
        let waiters = Arc::new(Waiters::default());
        let mut one = waiters.register(1, 1);
        let mut two = waiters.register(2, 1);
        let three = waiters.register(3, 1);
        drop(three);
        assert_eq!(waiters.len(), 2);
        waiters.answer(2, Err(Rejection::NotPinned.into()));
        waiters.answer(7, Err(Rejection::NotPinned.into()));
        assert!(matches!(two.outcome().await, Some(Err(SubmitError::Rejected(Rejection::NotPinned)))));
        waiters.give_up("gone");
        assert!(matches!(one.outcome().await, Some(Err(SubmitError::Unknown { .. }))));
        assert_eq!(waiters.len(), 0);
    }

    #[tokio::test]
    async fn an_entry_is_given_up_when_a_later_term_has_passed_it() {
        let waiters = Arc::new(Waiters::default());
        let mut unseen = waiters.register(1, 1);
        waiters.mark_uncertain();
        let mut passed = waiters.register(2, 1);
        let mut next = waiters.register(3, 2);
        waiters.reach(1);
        assert_eq!(waiters.len(), 3);
        waiters.reach(2);
        assert!(passed.outcome().await.is_none());
        assert!(waiters.register(4, 1).outcome().await.is_none(), "it comes too late");
        assert_eq!(waiters.len(), 2);
        for (nonce, waiter) in [(1, &mut unseen), (3, &mut next)] {
            waiters.answer(nonce, Err(Rejection::NotPinned.into()));
            assert!(waiter.outcome().await.is_some(), "{nonce}");
        }
    }
}
