//! Raises alerts for the metrics of peers that have stopped sending them.

use crate::MetricsBoard;
use cluster_runtime::round;
use std::time::Duration;

/// Runs the job that checks for expired metrics. The first check comes after one interval.
pub async fn raise_alerts(board: MetricsBoard, check_interval: Duration) {
    loop {
        tokio::time::sleep(check_interval).await;
        for alert in round(async { board.check() }).await {
            tracing::warn!(
                target: "monitor", metric = alert.metric.name, peer = %alert.metric.peer,
                "another peer's metric expired without an update; that peer may be down or unreachable"
            );
        }
    }
}
