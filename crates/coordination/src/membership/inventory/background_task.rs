//! Work that may outlast the call that asks for it. A later call picks up the result.

use cluster_core::ports::cluster_api::ApiError;
use parking_lot::Mutex;
use std::{collections::HashMap, hash::Hash, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

/// How long a call waits for the result.
const WAIT: Duration = Duration::from_secs(5);

/// How many pieces of work run at once. Others begin when they are asked for again.
const AT_ONCE: usize = 4;

/// A result counts for so many times as long as it took.
const VALID_FOR: u32 = 4;

/// The result, and until when it counts.
type Outcome<V> = Option<(Result<V, String>, Instant)>;

/// Runs one piece of work for each key.
pub(super) struct Slow<K, V>(Mutex<HashMap<K, watch::Receiver<Outcome<V>>>>);

impl<K, V> Default for Slow<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Hash + Eq + Copy, V: Clone + Send + Sync + 'static> Slow<K, V> {
    /// Begins `work`, unless that of `key` runs or its result still counts, which it does for at least `rest`.
    pub(super) fn start(
        &self,
        key: K,
        rest: Duration,
        work: impl Future<Output = Result<V, ApiError>> + Send + 'static,
    ) {
        let mut all = self.0.lock();
        all.retain(|_, outcome| match &*outcome.borrow() {
            Some((_, until)) => Instant::now() < *until,
            None => outcome.has_changed().is_ok(),
        });
        if all.contains_key(&key)
            || all.values().filter(|outcome| outcome.borrow().is_none()).count() >= AT_ONCE
        {
            return;
        }
        let (sender, outcome) = watch::channel(None);
        all.insert(key, outcome);
        cluster_runtime::spawn(async move {
            let began = Instant::now();
            let result = Box::pin(work).await.map_err(|error| error.to_string());
            sender.send_replace(Some((result, Instant::now() + rest.max(began.elapsed() * VALID_FOR))));
        });
    }

    /// Returns the result of `work`; `None` if there is none yet.
    pub(super) async fn get(
        &self,
        key: K,
        work: impl Future<Output = Result<V, ApiError>> + Send + 'static,
    ) -> Result<Option<V>, ApiError> {
        self.start(key, Duration::ZERO, work);
        let Some(mut outcome) = self.0.lock().get(&key).cloned() else { return Ok(None) };
        let Ok(Ok(outcome)) = timeout(WAIT, outcome.wait_for(Option::is_some)).await else { return Ok(None) };
        let result = outcome.as_ref().map(|(result, _)| result.clone());
        result.transpose().map_err(|cause| ApiError::Impossible { what: "read its content", cause })
    }
}
