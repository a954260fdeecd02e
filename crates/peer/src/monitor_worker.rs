//! Detects peers that have stopped sending metrics.

use crate::MetricsBoard;
use cluster_core::{metric::PING, ports::cluster_api::Alert};
use cluster_runtime::round;
use std::time::Duration;
use tokio::sync::mpsc::{self, error::TrySendError};

/// Capacity of the queue of alerts about peers that stopped sending pings. On overflow, alerts are dropped and those
/// peers' pins are not reallocated: losing so many peers at once indicates a network outage.
const SILENT_PEERS: usize = 256;

/// Checks periodically for expired metrics.
#[derive(Debug)]
pub struct MonitorWorker {
    board: MetricsBoard,
    check_interval: Duration,
    silent: mpsc::Sender<Alert>,
}

impl MonitorWorker {
    /// Creates the worker, and a receiver that gets an alert whenever another peer's ping expires. Each outage is
    /// reported once. The receiver may be dropped if the alerts are not needed.
    pub fn new(board: MetricsBoard, check_interval: Duration) -> (Self, mpsc::Receiver<Alert>) {
        let (silent, receiver) = mpsc::channel(SILENT_PEERS);
        (Self { board, check_interval, silent }, receiver)
    }

    /// Runs the job. The first check comes after one interval.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(self.check_interval).await;
            round(async { self.board.check().into_iter().for_each(|alert| self.on_alert(alert)) }).await;
        }
    }

    fn on_alert(&self, alert: Alert) {
        let (name, peer) = (&alert.metric.name, alert.metric.peer);
        tracing::warn!(
            target: "monitor", metric = name, %peer,
            "another peer's metric expired without an update; that peer may be down or unreachable"
        );
        if name != PING || peer == self.board.me() {
            return;
        }
        if let Err(TrySendError::Full(_)) = self.silent.try_send(alert) {
            tracing::warn!(
                target: "monitor", %peer,
                "not reallocating the pins of an unresponsive peer: too many peers became unresponsive at once, \
                 which suggests a network problem"
            );
        }
    }
}
