//! Notices that a follower has a history that the writers have lost, as by a restore. Their unpins would miss its elements
//! (reference/followers.md#after-the-host-is-restored).

use super::messages::{Entry, Status};
use crate::crdt::BlockId;
use cluster_core::UnixMillis;
use std::time::Duration;

/// Watches one head of this peer that a writer lacks.
#[derive(Debug)]
pub(super) struct LostHistory {
    /// `None` on a writer, which gives the others its history instead.
    patience: Option<Duration>,
    suspect: Option<(BlockId, UnixMillis)>,
}

impl LostHistory {
    pub(super) fn new(patience: Option<Duration>) -> Self {
        Self { patience, suspect: None }
    }

    pub(super) fn has_suspect(&self) -> bool {
        self.suspect.is_some()
    }

    /// A writer that announces a head has it.
    pub(super) fn on_announced(&mut self, heads: &[BlockId]) {
        self.suspect.take_if(|(head, _)| heads.contains(head));
    }

    /// Takes the status of a writer that was asked about `heads`. Returns whether the history is to be dropped.
    pub(super) fn on_status(&mut self, heads: &[Entry], theirs: &Status, now: UnixMillis) -> bool {
        let Some(patience) = &mut self.patience else { return false };
        // A writer without a history may yet be restored, and one that is catching up may yet get the head.
        if theirs.heads.is_empty() || theirs.is_unfinished || !theirs.cut.open_walks.is_empty() {
            self.suspect = None;
            return false;
        }
        let mut unknown =
            heads.iter().zip(&theirs.has).filter(|(_, has)| !**has).filter_map(|(head, _)| head.block());
        self.suspect = match self.suspect {
            Some((head, since)) => unknown.any(|other| other == head).then_some((head, since)),
            None => unknown.next().map(|head| (head, now)),
        };
        let is_lost = self.suspect.take_if(|(_, since)| now.since(*since) >= *patience).is_some();
        if is_lost {
            // Writers that stay apart must not have this peer start over again and again.
            *patience = patience.saturating_mul(2);
        }
        is_lost
    }
}
