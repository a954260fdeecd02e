//! Whether this peer may answer reads of the pinset.

use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::watch;

/// Tracks whether this peer may serve reads. It may not while a snapshot is being installed, or until it has caught up
/// after a restart or store failure, which can lose changes that clients have already seen.
#[derive(Debug, Clone)]
pub struct Readiness {
    known: Arc<Mutex<Known>>,
    published: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct Known {
    is_recent: bool,
    is_whole: bool,
}

impl Default for Readiness {
    fn default() -> Self {
        let known = Known { is_recent: false, is_whole: true };
        Self { known: Arc::new(Mutex::new(known)), published: watch::Sender::new(false) }
    }
}

impl Readiness {
    /// Sets whether the pinset has caught up with the leader since Raft last started, so that clients cannot read older
    /// data than they did before the restart.
    pub(super) fn set_recent(&self, is_recent: bool) {
        self.change(|known| known.is_recent = is_recent);
    }

    /// Sets whether the pinset is consistent. Pass `false` while a snapshot is being installed.
    pub(super) fn set_whole(&self, is_whole: bool) {
        self.change(|known| known.is_whole = is_whole);
    }

    fn change(&self, change: impl FnOnce(&mut Known)) {
        let mut known = self.known.lock();
        change(&mut known);
        // Publish while holding the lock, so that concurrent updates cannot be reordered.
        let is_ready = known.is_recent && known.is_whole;
        self.published.send_if_modified(|known| std::mem::replace(known, is_ready) != is_ready);
    }

    pub(super) fn is_ready(&self) -> bool {
        *self.published.borrow()
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<bool> {
        self.published.subscribe()
    }
}
