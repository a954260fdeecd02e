//! Closes connections that exceed a time limit. It checks all connections periodically, which is cheaper than a timer
//! for each connection.

use crate::server::{
    activity::Activity,
    api_name::{self, ApiName},
    config::ConnectionLimits,
};
use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::task::AbortHandle;

/// The minimum and maximum interval between scans for timed-out connections.
const PAUSE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// Tracks a server's open connections and closes those that time out.
#[derive(Debug)]
pub(super) struct Reaper {
    name: ApiName,
    open: Mutex<Vec<(Arc<Activity>, AbortHandle)>>,
    limits: ConnectionLimits,
    head: Option<Duration>,
}

impl Reaper {
    pub(super) fn new(name: ApiName, limits: ConnectionLimits, head: Option<Duration>) -> Self {
        Self { name, open: Mutex::default(), limits, head }
    }

    pub(super) fn watch(&self, activity: Arc<Activity>, task: AbortHandle) {
        self.lock().push((activity, task));
    }

    /// Periodically closes timed-out connections. Runs until the future is dropped.
    pub(super) async fn run(&self) {
        let limits = [self.head, self.limits.idle_timeout, self.limits.write_timeout];
        let pause = limits.into_iter().flatten().min().unwrap_or(PAUSE.1) / 4;
        let mut ticks = tokio::time::interval(pause.clamp(PAUSE.0, PAUSE.1));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.lock().retain(|(activity, task)| {
                if task.is_finished() {
                    return false;
                }
                let Some(overdue) = activity.overdue(&self.limits, self.head) else { return true };
                api_name::log!(self.name, debug, ?overdue, "closing a connection that exceeded a time limit");
                task.abort();
                false
            });
        }
    }

    /// Closes every connection for which `should_close` returns true.
    pub(super) fn close(&self, should_close: impl Fn(&Activity) -> bool) {
        self.lock().retain(|(activity, task)| {
            let closed = should_close(activity);
            if closed {
                task.abort();
            }
            !closed
        });
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<(Arc<Activity>, AbortHandle)>> {
        // A panic elsewhere cannot leave the list in a bad state, so ignore the poison.
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
