//! Injectable bugs for mutation testing, used to verify that the simulators detect them.
//!
//! Each injection site calls [`active`] to check whether its bug is enabled. Without the `mutations` feature, which
//! only the test kit enables, `active` is always false and is optimized away, so the bugs cannot be enabled in
//! production builds.

/// Defines [`Defect`] from a list of defects and their names on the command line.
macro_rules! defects {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)* ; raft: $($(#[$raft_doc:meta])* $raft:ident = $raft_name:literal,)*) => {
        /// One deliberate defect.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Defect {
            $($(#[$doc])* $variant,)*
            $($(#[$raft_doc])* $raft,)*
        }

        impl Defect {
            /// Every defect that the simulator of the Merkle-CRDT notices, in the order in which they are declared.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Every defect that the simulator of Raft notices.
            pub const RAFT: &[Self] = &[$(Self::$raft,)* Self::ForgetRequest, Self::IgnorePrecondition];

            /// Returns the name that the command line uses.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                    $(Self::$raft => $raft_name,)*
                }
            }
        }
    };
}

defects! {
    /// An operation is acknowledged before its batch is flushed.
    AcknowledgeBeforeFlush = "acknowledge-before-flush",
    /// An operation is visible before its batch is flushed.
    ShowBeforeFlush = "show-before-flush",
    /// Work that should follow a commit, such as announcing a head, is done although the commit failed.
    AnnounceBeforeCommit = "announce-before-commit",
    /// The outcome of a request with an id is not stored.
    ForgetRequest = "forget-request",
    /// Preconditions are not checked.
    IgnorePrecondition = "ignore-precondition",
    /// A local removal is packed into a CRDT delta, but its tombstone is not stored.
    DropTombstone = "drop-tombstone",
    /// A CRDT element (a version of a pin) is added even though its tombstone arrived first.
    MergeTombstoned = "merge-tombstoned",
    /// An announcement with a single head is ignored.
    SkipHead = "skip-head",
    /// Merging a remote block resurrects a pin whose local removal has not been packed into a delta yet.
    IgnoreObserved = "ignore-observed",
    /// A local removal fails to tombstone an older element (version) of the pin that is fetched before the removal is
    /// packed into a delta.
    LeaveFound = "leave-found",
    /// As [`Self::LeaveFound`], but the element is fetched after the removal was packed into a delta.
    CloseRemoval = "close-removal",
    /// Removing a pin tombstones all but one of its CRDT elements (versions).
    ObserveTooLittle = "observe-too-little",
    /// A remote version of a pin overwrites a local add that has not been packed into a delta yet.
    OverwritePendingAdd = "overwrite-pending-add",
    /// A priority tie between two values of a pin goes to the smaller value instead of the larger.
    WrongTieBreak = "wrong-tie-break",
    /// An operation stays in `pending` after it was packed into a delta.
    KeepPending = "keep-pending",
    /// When this peer packs a delta, the new head is not stored.
    ForgetHead = "forget-head",
    /// A DAG block created by this peer is not stored.
    ForgetBlock = "forget-block",
    /// The store does not record which blocks are missing.
    SkipFrontierRow = "skip-frontier-row",
    /// A new delta reuses the highest priority seen so far instead of incrementing it.
    RepeatPriority = "repeat-priority",
    /// When a pin has conflicting values, the losing value is discarded although its CRDT element is still live.
    LoseParkedValue = "lose-parked-value",
    /// A walk of the DAG ends while blocks are missing.
    EndWalkEarly = "end-walk-early",
    /// A DAG walk finishes while another walk that it depends on is still missing blocks.
    IgnoreOtherWalks = "ignore-other-walks",
    /// A block that could not be fetched is not requested again.
    ForgetFailedFetch = "forget-failed-fetch",
    /// Heads are broadcast once and never again.
    NeverRebroadcast = "never-rebroadcast",
    /// A fetched block is accepted although its bytes do not have the requested hash.
    TrustBytes = "trust-bytes",
    ;
    raft:
    /// The leader counts a member that does not answer as if it had stored the entries.
    CountUnanswered = "count-unanswered",
    /// A strongly consistent read is answered without querying a majority.
    ReadWithoutQuorum = "read-without-quorum",
    /// A strongly consistent read does not wait until this peer has applied what the leader had committed.
    ReadBeforeApplied = "read-before-applied",
    /// A strongly consistent read reuses a quorum check that started before the read did.
    JoinOldRound = "join-old-round",
    /// A peer gives its vote before the vote is flushed.
    SkipVoteFlush = "skip-vote-flush",
    /// Entries are acknowledged without a flush.
    SkipEntriesFlush = "skip-entries-flush",
    /// Entries are applied before they are flushed.
    ApplyBeforeFlush = "apply-before-flush",
    /// Entries stay on the disk although another leader's entries replace them.
    KeepTruncated = "keep-truncated",
    /// A peer votes for a candidate whose copy of Raft's log is shorter than its own.
    VoteForShorterLog = "vote-for-shorter-log",
    /// The index of the last applied log entry is only persisted occasionally.
    ForgetPlace = "forget-place",
    /// Log entries are applied using the local clock instead of the proposer's timestamp.
    DateWhereApplied = "date-where-applied",
    /// A proposal that was appended to Raft's log after its `last_term` is applied, although it may have been retried.
    CarryOutLate = "carry-out-late",
    /// Two submissions of one batch get each other's outcome.
    MixUpOutcomes = "mix-up-outcomes",
    /// A change that was sent to the leader and not answered is sent again.
    ProposeAgain = "propose-again",
    /// A change with an unknown outcome is reported as not made.
    DenyUnknown = "deny-unknown",
    /// A snapshot omits the stored outcomes of requests with an idempotency key.
    SnapshotWithoutRequests = "snapshot-without-requests",
    /// A snapshot claims to include one entry more than it does.
    SnapshotAhead = "snapshot-ahead",
    /// When a snapshot is installed, old rows that it does not contain are not deleted.
    KeepSurplusRows = "keep-surplus-rows",
    /// A snapshot is acknowledged without a flush.
    SkipInstallFlush = "skip-install-flush",
    /// The pinset is readable while a snapshot is only partly installed.
    ShowHalfInstalled = "show-half-installed",
    /// A peer whose store is empty votes.
    VoteWithNothing = "vote-with-nothing",
    /// A voter that lost its store stays a voter when it comes back.
    EnterWithVote = "enter-with-vote",
    /// A peer answers reads as soon as it runs, before it has caught up.
    ReadyAtOnce = "ready-at-once",
    /// A peer still answers reads after its store failed.
    StayReady = "stay-ready",
}

/// Returns whether the caller should inject the given defect; always false in this build.
#[cfg(not(feature = "mutations"))]
#[inline(always)]
pub const fn active(_: Defect) -> bool {
    false
}

#[cfg(feature = "mutations")]
mod selected {
    use super::Defect;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// The selected defect's discriminant plus one, or 0 if none is selected.
    static SELECTED: AtomicUsize = AtomicUsize::new(0);

    /// Returns whether the caller should inject `defect`.
    pub fn active(defect: Defect) -> bool {
        SELECTED.load(Ordering::Relaxed) == defect as usize + 1
    }

    /// Selects one defect for the whole process, or none.
    pub fn select(defect: Option<Defect>) {
        SELECTED.store(defect.map_or(0, |d| d as usize + 1), Ordering::Relaxed);
    }
}

#[cfg(feature = "mutations")]
pub use selected::{active, select};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_distinct_and_nothing_is_active_by_default() {
        for list in [Defect::ALL, Defect::RAFT] {
            let names: std::collections::BTreeSet<&str> = list.iter().map(|m| m.name()).collect();
            assert_eq!(names.len(), list.len());
            assert!(list.len() >= 20);
            assert!(list.iter().all(|m| !active(*m)));
        }
    }
}
