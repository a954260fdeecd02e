//! Decides when openraft is told that entries are flushed.
//!
//! The leader cannot commit entries before another voter has answered, and its own flush usually ends first. Reporting
//! that flush together with the answer saves a wake-up for each entry. A report is only ever delayed, and no longer
//! than a request lasts.

use parking_lot::Mutex;

type Report = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub(super) struct FlushReports(Mutex<State>);

#[derive(Default)]
struct State {
    /// Number of requests to other voters that are in flight.
    requests: usize,
    /// The highest log index in any request that has ended.
    answered: u64,
    held: Vec<Report>,
}

/// A request to another voter. Dropping it makes the reports that were held back.
pub(super) struct Awaited<'a> {
    reports: &'a FlushReports,
    last: u64,
}

impl FlushReports {
    /// Notes a request that brings another voter's log up to the index `last`.
    pub(super) fn await_answer(&self, last: u64) -> Awaited<'_> {
        self.0.lock().requests += 1;
        Awaited { reports: self, last }
    }

    /// Calls `report` for the flushed entries from the index `first` on, now or with the next answer.
    pub(super) fn on_flushed(&self, first: u64, report: impl FnOnce() + Send + 'static) {
        let mut state = self.0.lock();
        if state.requests > 0 && state.answered < first {
            state.held.push(Box::new(report));
        } else {
            drop(state);
            report();
        }
    }
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        let mut state = self.reports.0.lock();
        state.requests -= 1;
        state.answered = state.answered.max(self.last);
        let held = std::mem::take(&mut state.held);
        drop(state);
        held.into_iter().for_each(|report| report());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[test]
    fn a_report_waits_only_until_the_first_voter_has_answered() {
        let reports = FlushReports::default();
        let (sender, reported) = mpsc::channel();
        let flush = |first: u64| {
            let sender = sender.clone();
            reports.on_flushed(first, move || sender.send(first).unwrap());
        };
        let made = || Vec::from_iter(reported.try_iter());
        flush(1);
        assert_eq!(made(), [1], "no request is in flight");
        let fast = reports.await_answer(4);
        let _slow = reports.await_answer(4);
        flush(2);
        flush(3);
        assert!(made().is_empty());
        drop(fast);
        assert_eq!(made(), [2, 3]);
        flush(4);
        assert_eq!(made(), [4], "the slow voter is not needed");
    }
}
