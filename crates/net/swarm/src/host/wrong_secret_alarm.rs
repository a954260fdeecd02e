//! Warns the operator about peers with a different secret, without flooding the log.

use super::counters::SwarmCounters;
use cluster_core::rate_limit::OncePer;
use cluster_transport::LinkError;
use std::{
    fmt::Display,
    sync::Arc,
    time::{Duration, Instant},
};

/// Logs failed handshakes, at most once a minute. Each warning includes the number suppressed since the previous
/// warning.
#[derive(Debug)]
pub(super) struct WrongSecretAlarm {
    pace: OncePer,
    counters: Arc<SwarmCounters>,
}

impl WrongSecretAlarm {
    pub(super) fn new(counters: Arc<SwarmCounters>) -> Self {
        Self { pace: OncePer::new(Duration::from_mins(1)), counters }
    }

    /// Notes a failed connection to or from `remote`.
    pub(super) fn note(&mut self, remote: &dyn Display, cause: &LinkError, now: Instant) {
        if cause.is_of_handshake() {
            self.counters.handshake_failures.increase();
        }
        if !matches!(cause, LinkError::OtherSecret | LinkError::ReplacedSecret(_)) {
            return;
        }
        let Some(suppressed) = self.pace.due(now) else { return };
        self.counters.handshake_warnings.increase();
        tracing::warn!(
            target: "swarm",
            %remote,
            %cause,
            suppressed,
            "a handshake failed; most likely the other side has a different cluster secret (cluster.secret)"
        );
    }
}
