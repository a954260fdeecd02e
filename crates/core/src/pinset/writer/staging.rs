//! The first phase of the writer: it evaluates inputs against the pinset and stages the rows that they change.

use super::{
    super::{
        backend::Backend,
        indexing::{self, IndexState},
        input::{Input, Outcome, Ticket},
        search_index::SearchIndex,
        tracker_row::TrackerSignal,
        transition::TrackerOutcome,
    },
    Writer,
};
use crate::{
    UnixMillis,
    ports::{
        consensus::{Applied, Rejection, SubmitError},
        datastore::StoreError,
    },
};
use std::error::Error as _;

impl<B: Backend> Writer<B> {
    /// Stages the next step of building a search index, to be committed lazily. Returns the index and its new state.
    /// Stages nothing and returns `None` if all indexes are complete or the store failed.
    pub fn stage_index_step(&mut self, now: UnixMillis) -> Option<(SearchIndex, IndexState)> {
        let index = self.unfinished.filter(|_| !self.is_stale())?;
        let stepped = indexing::step(&mut self.staged, index).and_then(|state| {
            self.unfinished = indexing::unfinished(&self.staged)?;
            Ok(state)
        });
        match stepped {
            Ok(state) => {
                self.lazy_since.get_or_insert(now);
                Some((index, state))
            }
            Err(error) => {
                self.on_read_failed(&error);
                None
            }
        }
    }

    /// Evaluates an input and stages its writes. Returns a ticket that identifies the input's outcome in the result of
    /// the next [`Writer::commit`].
    ///
    /// If the store fails partway, the whole batch fails and the writer must be reloaded.
    pub fn stage(&mut self, input: Input<B::Input>, now: UnixMillis) -> Ticket {
        self.renew_snapshot();
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        let outcome = match input {
            Input::Submit(operation) => {
                self.has_flushed_input = true;
                let answer = self.submit(&operation, self.config.replication, now);
                self.submit_outcome(answer)
            }
            Input::Ordered(ordered) => {
                self.lazy_since.get_or_insert(now);
                let answer = self.submit(&ordered.operation, ordered.replication, now);
                self.submit_outcome(answer)
            }
            Input::Import(pin) => {
                self.has_flushed_input = true;
                Outcome::Submit(self.import(&pin, now).map(Box::new).map_err(|error| {
                    self.on_read_failed(&error);
                    SubmitError::Busy { cause: error.to_string() }
                }))
            }
            Input::Amend(pin) => {
                self.has_flushed_input = true;
                let answer = self.amend(pin, now).map(Ok);
                self.submit_outcome(answer)
            }
            Input::Tracker(transition) => {
                self.lazy_since.get_or_insert(now);
                let key = transition.key().clone();
                let outcome = self.mutation(now).0.transition(transition).and_then(|outcome| {
                    if outcome == TrackerOutcome::Ignored {
                        // The tracker only sees signals, not outcomes, so send it the current row even though nothing
                        // changed.
                        let row = self.mutation(now).0.tracker_row(&key)?;
                        self.signals.push(TrackerSignal { key, row });
                    }
                    Ok(outcome)
                });
                Outcome::Tracker(outcome.unwrap_or_else(|error| {
                    self.on_read_failed(&error);
                    TrackerOutcome::Ignored
                }))
            }
            Input::Backend(input) => {
                self.lazy_since.get_or_insert(now);
                let (mut mutation, backend) = self.mutation(now);
                Outcome::Backend(backend.apply(&mut mutation, input).map_err(|error| {
                    self.on_read_failed(&error);
                    error.to_string()
                }))
            }
        };
        self.outcomes.push((ticket, outcome));
        ticket
    }

    /// Lets a new batch see the [agreed time](crate::clocks::AgreedTime), which is stored without the writer. The last commit may
    /// be hours ago.
    fn renew_snapshot(&mut self) {
        // If the store fails, the commit reports that.
        if self.outcomes.is_empty()
            && self.staged.is_empty()
            && !self.is_stale()
            && let Ok(newest) = self.store.snapshot()
        {
            self.staged.rebase(newest);
        }
    }

    /// Converts an operation's result into an `Outcome`.
    fn submit_outcome(&mut self, answer: Result<Result<Applied, Rejection>, StoreError>) -> Outcome {
        if let Err(error) = &answer {
            self.on_read_failed(error);
        }
        Outcome::Submit(match (answer, &self.stale) {
            (Err(error), _) => Err(SubmitError::Busy { cause: error.to_string() }),
            // The rejection may rest on the rows of an input that failed half-way.
            (Ok(Err(_)), Some(cause)) => Err(SubmitError::Busy { cause: cause.clone() }),
            (Ok(result), _) => result.map(Box::new).map_err(SubmitError::Rejected),
        })
    }

    /// Notes that an input failed half-way. What it has staged so far must never be committed.
    fn on_read_failed(&mut self, error: &StoreError) {
        self.mark_stale(|| match error.source() {
            Some(source) => format!("a read failed: {error}: {source}"),
            None => format!("a read failed: {error}"),
        });
    }
}
