//! Statistics of background jobs: running tasks, rounds done, time spent.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// Statistics of one background job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobFigures {
    /// The job's name.
    pub name: &'static str,
    /// How many tasks of the job are running.
    pub running: u64,
    /// Number of [rounds](crate::round) that the job has completed.
    pub rounds: u64,
    /// Total time spent in the job's completed rounds.
    pub busy: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Figures {
    running: AtomicU64,
    rounds: AtomicU64,
    busy_micros: AtomicU64,
}

/// A guard that counts a task as running until it is dropped.
pub(crate) struct Running(Arc<Figures>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.running.fetch_sub(1, Relaxed);
    }
}

impl Figures {
    pub(crate) fn start(figures: Arc<Self>) -> Running {
        figures.running.fetch_add(1, Relaxed);
        Running(figures)
    }

    pub(crate) fn count_round(&self, took: Duration) {
        self.rounds.fetch_add(1, Relaxed);
        self.busy_micros.fetch_add(u64::try_from(took.as_micros()).unwrap_or(u64::MAX), Relaxed);
    }

    pub(crate) fn read(&self, name: &'static str) -> JobFigures {
        JobFigures {
            name,
            running: self.running.load(Relaxed),
            rounds: self.rounds.load(Relaxed),
            busy: Duration::from_micros(self.busy_micros.load(Relaxed)),
        }
    }
}
