//! Notifies the pin tracker of each pinset commit, and also the consensus worker if there is one.

use cluster_core::pinset::TrackerSignal;
use cluster_runtime::{Effects, FeedSender};

/// Notifies the tracker and the consensus worker of each committed pinset change.
#[derive(Debug)]
pub(super) struct CommitEffects<O> {
    pub(super) tracker: FeedSender<TrackerSignal>,
    pub(super) worker: Option<FeedSender<O>>,
}

impl<O: Send> Effects<O> for CommitEffects<O> {
    fn committed(&self, outputs: Vec<O>) {
        if let Some(worker) = &self.worker {
            worker.push(outputs);
        }
    }

    fn tracked(&self, signals: Vec<TrackerSignal>) {
        self.tracker.push(signals);
    }

    fn recovered(&self) {
        self.tracker.ask_to_reread();
        if let Some(worker) = &self.worker {
            worker.ask_to_reread();
        }
    }
}
