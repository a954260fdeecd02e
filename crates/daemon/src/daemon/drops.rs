//! Logs how many messages and requests from other peers were dropped, so that operators can see when a limit is being
//! hit.

use cluster_consensus::CrdtInbox;
use cluster_coordination::MetricsBoard;
use cluster_net::Swarm;
use cluster_runtime::round;
use std::time::Duration;

/// How often the drop counters are checked.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// The components that keep counters of dropped messages and requests.
#[derive(Clone)]
pub(super) struct Drops {
    pub(super) swarm: Swarm,
    /// The inbox for CRDT messages from other peers; `None` if this peer uses Raft.
    pub(super) crdt: Option<CrdtInbox>,
    pub(super) board: MetricsBoard,
}

type Counts = Vec<(&'static str, u64)>;

impl Drops {
    /// Runs the job that logs the drops of each minute.
    pub(super) async fn run(self) {
        let mut before = self.counts();
        loop {
            tokio::time::sleep(LOG_EVERY).await;
            let counts = round(async { self.counts() }).await;
            if let Some(what) = describe(&counts, &before) {
                tracing::info!(target: "cluster", "dropped messages from other peers in the last minute: {what}");
            }
            before = counts;
        }
    }

    /// Logs the total drops since startup, if there were any.
    pub(super) fn log_all(&self) {
        if let Some(what) = describe(&self.counts(), &[]) {
            tracing::info!(target: "cluster", "dropped messages from other peers since the start: {what}");
        }
    }

    fn counts(&self) -> Counts {
        let crdt = self.crdt.iter().flat_map(CrdtInbox::drops);
        self.swarm.drops().into_iter().chain(crdt).chain(self.board.drops()).collect()
    }
}

/// Describes the counters that have increased since `before`, which must be empty or in the same order as `counts`.
fn describe(counts: &[(&'static str, u64)], before: &[(&'static str, u64)]) -> Option<String> {
    let before = before.iter().map(|(_, count)| *count).chain(std::iter::repeat(0));
    let grown = counts.iter().zip(before).filter_map(|((name, count), before)| {
        let grown = count.saturating_sub(before);
        (grown > 0).then(|| format!("{name} {grown}"))
    });
    let grown: Vec<String> = grown.collect();
    (!grown.is_empty()).then(|| grown.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_has_grown_is_logged() {
        let before = [("calls refused", 2), ("heads dropped", 0), ("requests for blocks dropped", 7)];
        let now = [("calls refused", 5), ("heads dropped", 1), ("requests for blocks dropped", 7)];
        assert_eq!(describe(&now, &before).unwrap(), "calls refused 3, heads dropped 1");
        assert_eq!(
            describe(&now, &[]).unwrap(),
            "calls refused 5, heads dropped 1, requests for blocks dropped 7"
        );
        assert_eq!(describe(&now, &now), None);
    }
}
