//! Notices that a follower has a history that the writers have lost, as by a restore. Their unpins would miss its elements
//! (reference/followers.md#after-the-host-is-restored).

use super::messages::{Entry, Status};
use crate::crdt::BlockId;
use cluster_core::UnixMillis;
use std::time::Duration;

/// Watches one head of this peer that a writer lacks, and elements that a reconciliation does not make equal.
///
/// The latter come from a dropped walk or an interrupted reconciliation, whose changes stay without a head. No writer takes
/// them from a follower.
#[derive(Debug)]
pub(super) struct LostHistory {
    /// `None` on a writer, which gives the others its history instead.
    patience: Option<Duration>,
    suspect: Option<(BlockId, UnixMillis)>,
    /// The digest of the source's elements in the last reconciliation.
    source_digest: Option<Vec<u8>>,
    /// Since when this peer has differed from writers with that digest all the same.
    differs_since: Option<UnixMillis>,
}

impl LostHistory {
    pub(super) fn new(patience: Option<Duration>) -> Self {
        Self { patience, suspect: None, source_digest: None, differs_since: None }
    }

    pub(super) fn has_suspect(&self) -> bool {
        self.suspect.is_some() || self.differs_since.is_some()
    }

    pub(super) fn on_reconciling(&mut self, source_digest: Vec<u8>) {
        self.source_digest = Some(source_digest);
    }

    /// A writer that announces a head has it.
    pub(super) fn on_announced(&mut self, heads: &[BlockId]) {
        self.suspect.take_if(|(head, _)| heads.contains(head));
    }

    /// Takes the status of a writer that was asked about `heads`, and whether it `differs` in its elements although it has
    /// the same blocks. Returns whether the history is to be dropped.
    pub(super) fn on_status(
        &mut self,
        heads: &[Entry],
        theirs: &Status,
        differs: bool,
        now: UnixMillis,
    ) -> bool {
        let Some(patience) = &mut self.patience else { return false };
        // A writer without a history may yet be restored, and one that is catching up may yet get the head.
        if theirs.heads.is_empty() || theirs.is_unfinished || !theirs.cut.open_walks.is_empty() {
            self.suspect = None;
            self.differs_since = None;
            return false;
        }
        let mut unknown =
            heads.iter().zip(&theirs.has).filter(|(_, has)| !**has).filter_map(|(head, _)| head.block());
        self.suspect = match self.suspect {
            Some((head, since)) => unknown.any(|other| other == head).then_some((head, since)),
            None => unknown.next().map(|head| (head, now)),
        };
        let was_in_vain = differs && self.source_digest.as_ref() == Some(&theirs.digest);
        self.differs_since = was_in_vain.then(|| self.differs_since.unwrap_or(now));
        let since = self.suspect.map(|(_, since)| since).or(self.differs_since);
        let is_lost = since.is_some_and(|since| now.since(since) >= *patience);
        if is_lost {
            self.suspect = None;
            self.differs_since = None;
            // Writers that stay apart must not have this peer start over again and again.
            *patience = patience.saturating_mul(2);
        }
        is_lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether a status with `digest`, at this second, has the history dropped.
    fn drops(watch: &mut LostHistory, digest: u8, differs: bool, second: u64) -> bool {
        let theirs = Status { heads: vec![Entry::default()], digest: vec![digest], ..Status::default() };
        watch.on_status(&[], &theirs, differs, UnixMillis(second * 1000))
    }

    #[test]
    fn only_a_difference_that_outlasts_a_reconciliation_drops_the_history() {
        let mut watch = LostHistory::new(Some(Duration::from_secs(10)));
        watch.on_reconciling(vec![1]);
        assert!(!drops(&mut watch, 2, true, 0));
        assert!(!drops(&mut watch, 2, true, 20));
        assert!(!drops(&mut watch, 1, true, 30));
        // Another writer has the same elements as this peer.
        assert!(!drops(&mut watch, 3, false, 35));
        assert!(!drops(&mut watch, 1, true, 40));
        assert!(drops(&mut watch, 1, true, 50));
        assert!(!watch.has_suspect());
    }
}
