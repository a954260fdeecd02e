//! Logs the failures of background jobs that retry.

use cluster_core::{ports::cluster_api::ApiError, rate_limit::OncePer};
use parking_lot::Mutex;
use std::{collections::HashMap, time::Duration};
use tokio::time::Instant;

/// A job may fail for each of a million rows, so it warns only this often.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// When each job has last warned.
#[derive(Default)]
pub(crate) struct JobFailures(Mutex<HashMap<&'static str, OncePer>>);

impl JobFailures {
    /// Logs a failure to do `job`, such as "renew names".
    pub(crate) fn report(&self, job: &'static str, outcome: Result<(), ApiError>) {
        let Err(error) = outcome else { return };
        let mut warned = self.0.lock();
        if warned.entry(job).or_insert(OncePer::new(WARN_EVERY)).due(Instant::now().into_std()).is_some() {
            tracing::warn!(target: "cluster", %error, "cannot {job}; retrying");
        } else {
            tracing::debug!(target: "cluster", %error, "cannot {job}; retrying");
        }
    }
}
