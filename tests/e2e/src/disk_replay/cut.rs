//! Describes a simulated power cut: its position in the trace, and which unsynced changes are lost.

use super::event::Position;
use std::fmt;

/// What happens to changes that were not synced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// All unsynced changes are lost.
    Dropped,
    /// One file keeps its unsynced writes up to a random point, possibly in the middle of a write. All other files lose
    /// their unsynced writes.
    Torn,
    /// An arbitrary subset of the unsynced sectors survives. A file may have its new length but lack the new data.
    Reordered,
    /// All unsynced changes survive, as after `kill -9`.
    Nothing,
}

/// The rules for when directory changes (create, rename, unlink) become durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameModel {
    /// A directory change is durable only once that directory is synced. The two halves of a cross-directory rename
    /// become durable separately. This is all that POSIX guarantees; common file systems guarantee more.
    Strict,
    /// Directory changes reach the disk in order, as on ext4 with default options. Syncing any file or folder makes all
    /// earlier directory changes durable, and any prefix of the unsynced changes may survive. (ext4 also flushes a file
    /// that is renamed over another; this model does *not* assume that.)
    Ext4Ordered,
}

/// One power cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cut {
    /// The last line of the trace before the cut.
    pub position: Position,
    /// How the cut affects unsynced changes.
    pub loss: Loss,
    /// Which file names (directory entries) survive.
    pub names: NameModel,
    /// The seed for choosing which unsynced changes survive, within the rules of `loss` and `names`.
    pub seed: u64,
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "position {}, {:?}, {:?}, seed {}", self.position, self.loss, self.names, self.seed)
    }
}
