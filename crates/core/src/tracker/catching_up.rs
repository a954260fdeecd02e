//! Holds back the unpins of removed pins while the pinset catches up with the cluster. The changes that are still to come
//! may add such a pin again, or name the pin that replaces it.

use crate::{
    UnixMillis,
    ports::{
        datastore::{Cursor, Snapshot, StoreError, Tree},
        history::UNFINISHED_KEY,
    },
};
use std::time::Duration;

/// How long missing blocks of the Merkle-CRDT hold back unpins. A block that nobody has must not do so for ever. An
/// unfinished reconciliation has no limit, because any peer of this suite can complete it.
const MAX_WAIT: Duration = Duration::from_mins(10);

/// What the tracker knows of how far the pinset is.
#[derive(Debug)]
pub(super) struct CatchingUp {
    /// Whether the pinset may be behind: the peer has not heard from the others yet, or replays Raft's log.
    pub(super) is_behind: bool,
    /// Since when blocks have been missing at every look.
    missing_since: Option<UnixMillis>,
    /// Whether the store must be read again.
    is_outdated: bool,
}

impl CatchingUp {
    pub(super) fn new() -> Self {
        Self { is_behind: false, missing_since: None, is_outdated: true }
    }

    /// Notes that a pin was removed, perhaps by a block whose ancestors are missing.
    pub(super) fn on_removal(&mut self) {
        self.is_outdated |= self.missing_since.is_none();
    }

    /// Looks again if blocks were missing, so that only an unbroken wait counts towards [`MAX_WAIT`].
    pub(super) fn on_tick(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        if self.missing_since.is_some() { self.look(now, view) } else { Ok(()) }
    }

    pub(super) fn allows_unpins(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<bool, StoreError> {
        if self.is_outdated {
            self.look(now, view)?;
        }
        Ok(!self.is_behind && self.missing_since.is_none_or(|since| now.since(since) >= MAX_WAIT))
    }

    fn look(&mut self, now: UnixMillis, view: &dyn Snapshot) -> Result<(), StoreError> {
        let are_missing = !Cursor::all(Tree::Frontier).next_page_of(view, 1)?.is_empty();
        if view.get(Tree::Frontier, UNFINISHED_KEY)?.is_some() {
            self.missing_since = None;
        }
        self.missing_since = are_missing.then(|| self.missing_since.unwrap_or(now));
        self.is_outdated = false;
        Ok(())
    }
}
