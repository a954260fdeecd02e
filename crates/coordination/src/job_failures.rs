//! Logs the failures of background jobs that retry.

use cluster_core::ports::cluster_api::ApiError;
use parking_lot::Mutex;
use std::{collections::HashMap, time::Duration};
use tokio::time::Instant;

/// A job may fail for each of a million rows, so it warns only this often.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// When each job has last warned.
#[derive(Default)]
pub(crate) struct JobFailures(Mutex<HashMap<&'static str, Instant>>);

impl JobFailures {
    /// Logs a failure to do `job`, such as "renew names".
    pub(crate) fn report(&self, job: &'static str, outcome: Result<(), ApiError>) {
        let Err(error) = outcome else { return };
        let mut warned = self.0.lock();
        if warned.get(job).is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            warned.insert(job, Instant::now());
            tracing::warn!(target: "cluster", %error, "cannot {job}; retrying");
        } else {
            tracing::debug!(target: "cluster", %error, "cannot {job}; retrying");
        }
    }
}
