//! Groups of named background jobs. A group stops its jobs together, keeps statistics on each, and reports when a job
//! that the peer depends on has exited.

use crate::job_figures::{Figures, JobFigures};
use parking_lot::Mutex;
use std::{collections::BTreeMap, future::Future, pin::Pin, sync::Arc, time::Duration};
use tokio::time::Instant;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// The action to take if a task exits before its [`Tasks`] group is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnEnd {
    /// Do nothing: the task is expected to finish on its own.
    Nothing,
    /// Shut down the peer, which cannot work without this task.
    Stop,
}

tokio::task_local! {
    /// The statistics of the job that the current task belongs to.
    static JOB: Arc<Figures>;
}

/// Runs `work`, and counts it as one round in the statistics of the calling job. A periodic job is a loop of a round and a
/// pause.
pub async fn round<T>(work: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let result = work.await;
    // Outside a job, as in a test, there is nothing to count.
    _ = JOB.try_with(|figures| figures.count_round(began.elapsed()));
    result
}

/// Returns the pause after a round that started at `began`: 20 times its duration, but at least `shortest`.
/// This keeps the job busy for at most 5 % of the time.
pub fn delay_after(began: impl Into<Instant>, shortest: Duration) -> Duration {
    (began.into().elapsed() * 20).max(shortest)
}

/// A group of tasks that stop together.
#[derive(Debug, Clone)]
pub struct Tasks {
    tracker: TaskTracker,
    stop: CancellationToken,
    failed: CancellationToken,
    figures: Arc<Mutex<BTreeMap<&'static str, Arc<Figures>>>>,
}

impl Default for Tasks {
    fn default() -> Self {
        Self::new()
    }
}

impl Tasks {
    /// Creates an empty group.
    pub fn new() -> Self {
        Self {
            tracker: TaskTracker::new(),
            stop: CancellationToken::new(),
            failed: CancellationToken::new(),
            figures: Arc::default(),
        }
    }

    /// Returns a token that is cancelled when the tasks must stop.
    pub fn stopping(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Waits until a critical task (spawned with [`OnEnd::Stop`]) exits unexpectedly.
    pub async fn failed(&self) {
        self.failed.cancelled().await;
    }

    /// Starts a background job. It is cancelled at its current `.await` when the group stops.
    pub fn run_until_stop(
        &self,
        name: &'static str,
        on_end: OnEnd,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let stop = self.stop.clone();
        self.spawn(name, on_end, async move {
            tokio::select! {
                // Check `stop` first: once it is cancelled, the work must not continue.
                biased;
                () = stop.cancelled() => {}
                () = work => {}
            }
        });
    }

    /// Spawns a task that has something to finish when the group stops, such as a server with open requests. The task
    /// must watch [`Tasks::stopping`] and exit on its own.
    pub fn spawn<F>(&self, name: &'static str, on_end: OnEnd, future: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn_boxed(name, on_end, Box::pin(future));
    }

    /// Not generic, so that it is compiled once.
    fn spawn_boxed(
        &self,
        name: &'static str,
        on_end: OnEnd,
        future: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) {
        let stop = self.stop.clone();
        let failed = self.failed.clone();
        let figures = self.figures.lock().entry(name).or_default().clone();
        let running = Figures::start(figures.clone());
        let task = self.tracker.spawn(JOB.scope(figures, future));
        self.tracker.spawn(async move {
            let result = task.await;
            drop(running);
            if let Err(error) = &result
                && error.is_panic()
            {
                tracing::error!(target: "service", task = name, "a background task panicked");
            }
            if on_end == OnEnd::Stop && !stop.is_cancelled() {
                tracing::error!(
                    target: "service", task = name,
                    "an essential background task ended unexpectedly; stopping the peer"
                );
                failed.cancel();
            }
        });
    }

    /// Returns the statistics of each job, sorted by name.
    pub fn figures(&self) -> Vec<JobFigures> {
        self.figures.lock().iter().map(|(name, figures)| figures.read(name)).collect()
    }

    /// Tells all tasks to stop, and waits up to `limit` for them to exit. Returns false on timeout.
    pub async fn stop(&self, limit: Duration) -> bool {
        self.stop.cancel();
        self.tracker.close();
        tokio::time::timeout(limit, self.tracker.wait()).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{sync::mpsc, time::sleep};

    #[tokio::test(start_paused = true)]
    async fn the_rounds_of_a_job_are_counted_without_its_pauses() {
        let tasks = Tasks::new();
        let (sender, mut steps) = mpsc::unbounded_channel();
        let began = Instant::now();
        tasks.run_until_stop("steps", OnEnd::Stop, async move {
            sleep(Duration::from_secs(5)).await;
            loop {
                sender.send(Instant::now()).unwrap();
                round(sleep(Duration::from_secs(1))).await;
                sleep(Duration::from_secs(9)).await;
            }
        });
        for after in [5, 15, 25] {
            assert_eq!(steps.recv().await.unwrap() - began, Duration::from_secs(after));
        }
        let figures = tasks.figures();
        let [steps] = figures.as_slice() else { panic!("{figures:?}") };
        assert_eq!((steps.name, steps.running, steps.rounds), ("steps", 1, 2));
        assert_eq!(steps.busy, Duration::from_secs(2));
        assert!(tasks.stop(Duration::from_secs(1)).await);
        assert_eq!(tasks.figures()[0].running, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_end_of_a_needed_job_is_a_failure() {
        let tasks = Tasks::new();
        tasks.run_until_stop("errand", OnEnd::Nothing, async {});
        let quiet = tokio::time::timeout(Duration::from_secs(3600), tasks.failed()).await;
        assert!(quiet.is_err());
        tasks.run_until_stop("heart", OnEnd::Stop, async {});
        tasks.failed().await;
    }
}
