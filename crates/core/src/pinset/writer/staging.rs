//! The first phase of the writer: it evaluates inputs against the pinset and stages the rows that they change.

use super::{
    super::{
        backend::Backend,
        indexing::{self, IndexState},
        input::{Input, Outcome, Ticket},
        search_index::SearchIndex,
        staged::Savepoint,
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
        let savepoint = self.staged.savepoint();
        let lengths = (self.changes.len(), self.signals.len());
        let stepped = indexing::step(&mut self.staged, index).and_then(|state| {
            self.unfinished = indexing::unfinished(&self.staged)?;
            Ok(state)
        });
        match stepped {
            Ok(state) => {
                self.lazy_since.get_or_insert(now);
                self.staged.forget_undo();
                Some((index, state))
            }
            Err(error) => {
                self.undo(savepoint, lengths, &error);
                None
            }
        }
    }

    /// Evaluates an input and stages its writes. Returns a ticket that identifies the input's outcome in the result of
    /// the next [`Writer::commit`].
    ///
    /// If the store fails partway, the input is rolled back and the writer must be reloaded.
    pub fn stage(&mut self, input: Input<B::Input>, now: UnixMillis) -> Ticket {
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        // Roll back to here if the store fails partway through this input.
        let savepoint = self.staged.savepoint();
        let lengths = (self.changes.len(), self.signals.len());
        let outcome = match input {
            Input::Submit(operation) => {
                self.has_flushed_input = true;
                let answer = self.submit(&operation, self.config.replication, now);
                self.submit_outcome(answer, savepoint, lengths)
            }
            Input::Ordered(ordered) => {
                self.lazy_since.get_or_insert(now);
                let answer = self.submit(&ordered.operation, ordered.replication, now);
                self.submit_outcome(answer, savepoint, lengths)
            }
            Input::Import(pin) => {
                self.has_flushed_input = true;
                Outcome::Submit(self.import(&pin, now).map_err(|error| {
                    self.undo(savepoint, lengths, &error);
                    SubmitError::Busy { cause: error.to_string() }
                }))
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
                    self.undo(savepoint, lengths, &error);
                    TrackerOutcome::Ignored
                }))
            }
            Input::Backend(input) => {
                self.lazy_since.get_or_insert(now);
                let (mut mutation, backend) = self.mutation(now);
                Outcome::Backend(backend.apply(&mut mutation, input).map_err(|error| {
                    self.undo(savepoint, lengths, &error);
                    error.to_string()
                }))
            }
        };
        self.staged.forget_undo();
        self.outcomes.push((ticket, outcome));
        ticket
    }

    /// Converts an operation's result into an `Outcome`. On a store error, also rolls back the operation's writes.
    fn submit_outcome(
        &mut self,
        answer: Result<Result<Applied, Rejection>, StoreError>,
        savepoint: Savepoint,
        lengths: (usize, usize),
    ) -> Outcome {
        Outcome::Submit(match answer {
            Ok(result) => result.map_err(SubmitError::Rejected),
            Err(error) => {
                self.undo(savepoint, lengths, &error);
                Err(SubmitError::Busy { cause: error.to_string() })
            }
        })
    }

    /// Rolls back an input that was interrupted by a store error: reverts to `savepoint`, and truncates `changes` and
    /// `signals` to `lengths`. The counters and the fingerprint have no undo log, so the writer is marked stale to
    /// force a reload.
    fn undo(&mut self, savepoint: Savepoint, lengths: (usize, usize), error: &StoreError) {
        self.staged.rollback(savepoint);
        self.changes.truncate(lengths.0);
        self.signals.truncate(lengths.1);
        self.mark_stale(|| match error.source() {
            Some(source) => format!("a read failed: {error}: {source}"),
            None => format!("a read failed: {error}"),
        });
    }
}
