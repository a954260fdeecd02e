//! Tracks reports from other members that this peer was removed from the cluster.
//!
//! A removed peer does not get the entry that removes it, so others have to tell it.

use super::position::LogPosition;
use std::sync::Arc;
use tokio::sync::watch;

/// The log position of the latest membership that excludes this peer, as reported by other members. The report is
/// ignored once this peer's own log has that membership or a later one, since the peer may have been re-added.
#[derive(Debug, Clone)]
pub(super) struct Removed(Arc<watch::Sender<Option<LogPosition>>>);

impl Default for Removed {
    fn default() -> Self {
        Self(Arc::new(watch::Sender::new(None)))
    }
}

impl Removed {
    /// Records another member's report that this peer is not a member as of the entry `since`.
    pub(super) fn note(&self, since: LogPosition) {
        self.0.send_if_modified(|known| {
            let is_news = Some(since) > *known;
            if is_news {
                *known = Some(since);
            }
            is_news
        });
    }

    /// Returns whether a reported removal is newer than `own`, the latest membership entry in this peer's log.
    pub(super) fn is_later_than(&self, own: Option<LogPosition>) -> bool {
        *self.0.borrow() > own
    }

    /// Returns whether the latest report names the membership entry `own`.
    pub(super) fn is_at(&self, own: Option<LogPosition>) -> bool {
        own.is_some() && *self.0.borrow() == own
    }

    /// Subscribes to removal reports. The value is the latest log position passed to [`Removed::note`].
    pub(super) fn subscribe(&self) -> watch::Receiver<Option<LogPosition>> {
        self.0.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_report_counts() {
        let at = |index| LogPosition { term: 1, index };
        let removed = Removed::default();
        assert!(!removed.is_later_than(None));
        removed.note(at(7));
        removed.note(at(3));
        assert!(removed.is_later_than(None) && removed.is_later_than(Some(at(6))));
        assert!(!removed.is_later_than(Some(at(7))), "it was added again");
    }
}
