//! Write failures that tests can inject.

/// The kind of failure to inject into the next write of a `MemoryStore`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum FailMode {
    /// The disk is full, and nothing is written.
    Refused,
    /// The write fails, and the caller cannot know whether its data reached the disk.
    Unknown {
        /// Whether the affected data survives a recovery or power cut. For a failed commit, that data is its batch; for
        /// a failed sync, the preceding lazy commits.
        survives: bool,
    },
}
