//! When the next root of a file system is claimed.

use cluster_core::UnixMillis;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::Instant;

/// Each claim costs its holders a walk of the tree. So the next waits until changes have rested this long,
const QUIET: Duration = Duration::from_millis(500);
/// or for this long while they go on,
const BUSY: Duration = Duration::from_secs(10);
/// or for this long while the last one is being copied.
const PATIENCE: Duration = Duration::from_mins(1);

/// In a healthy cluster, a change has its copies within this time. So a verdict waits no longer for them.
const COPIED_WITHIN: Duration = Duration::from_secs(30);

/// How far the copies of one change are.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Copying {
    Done,
    UnderWay,
    /// Something holds them up, or they take longer than [`COPIED_WITHIN`].
    Late,
}

/// How far the claims are behind the changes.
#[derive(Default)]
pub(super) struct Progress {
    /// The change after which nothing was left to do.
    pub(super) settled: Option<UnixMillis>,
    /// The latest change that is known to have got its copies, with all changes before it.
    copied: UnixMillis,
    /// The latest change whose copies a verdict waits for.
    awaited: UnixMillis,
    pub(super) changed: Option<Instant>,
    pub(super) claimed: Option<Instant>,
    pub(super) next_look: Option<Instant>,
    /// The first change that may lack copies. `None` if there is none, or it is from before the start.
    lacks_since: Option<Instant>,
    /// Why copies do not come.
    pub(super) problem: Option<String>,
}

impl Progress {
    pub(super) fn on_look(&mut self, is_settled: bool, problem: Option<String>) {
        let pause = if is_settled { PATIENCE } else { BUSY.min(age(self.changed.max(self.claimed)) / 8) };
        self.lacks_since.take_if(|_| is_settled);
        self.problem = problem;
        self.next_look = Some(Instant::now() + pause);
    }

    pub(super) fn on_change(&mut self) {
        self.changed = Some(Instant::now());
        self.next_look = None;
        self.lacks_since = self.lacks_since.or(self.changed);
    }

    /// Notes that the root of `change` has its copies, or needs none.
    pub(super) fn on_copied(&mut self, change: UnixMillis) {
        self.copied = self.copied.max(change);
    }

    /// Notes that the root which was claimed last has its copies.
    pub(super) fn on_last_claim_copied(&mut self) {
        self.lacks_since = self.lacks_since.max(self.claimed);
    }

    /// Has `change` claimed without waiting for a pause in the writes. Returns how far its copies are.
    pub(super) fn hurry(&mut self, change: UnixMillis) -> Copying {
        if self.copied >= change {
            return Copying::Done;
        }
        if !self.is_keeping_up() {
            return Copying::Late;
        }
        self.awaited = self.awaited.max(change);
        self.next_look = None;
        Copying::UnderWay
    }

    pub(super) fn is_keeping_up(&self) -> bool {
        self.problem.is_none() && self.lacks_since.is_some_and(|since| since.elapsed() < COPIED_WITHIN)
    }

    pub(super) fn may_claim(&self, is_copying: bool) -> bool {
        match is_copying {
            true => age(self.claimed) >= PATIENCE,
            false => self.awaited > self.copied || age(self.claimed) >= BUSY || age(self.changed) >= QUIET,
        }
    }
}

fn age(of: Option<Instant>) -> Duration {
    of.map_or(PATIENCE, |at| at.elapsed())
}
