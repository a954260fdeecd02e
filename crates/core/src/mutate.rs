//! Injectable bugs for mutation testing, used to verify that the simulators detect them.
//!
//! Each injection site calls [`active`] to check whether its bug is enabled. Without the `mutations` feature, which
//! only the test kit enables, `active` is always false and is optimized away, so the bugs cannot be enabled in
//! production builds.

/// Generates the [`Defect`] enum from a list of `Variant = "command-line-name"` pairs.
macro_rules! defects {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)* ; raft: $($(#[$raft_doc:meta])* $raft:ident = $raft_name:literal,)*) => {
        /// A bug that can be injected for mutation testing.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Defect {
            $($(#[$doc])* $variant,)*
            $($(#[$raft_doc])* $raft,)*
        }

        impl Defect {
            /// The defects that the Merkle-CRDT simulator is expected to detect, in declaration order.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The defects that the Raft simulator is expected to detect.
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
    /// An operation is acknowledged to its caller before it is flushed to disk.
    AcknowledgeBeforeFlush = "acknowledge-before-flush",
    /// An operation becomes visible to readers before it is flushed to disk.
    ShowBeforeFlush = "show-before-flush",
    /// Work that should follow a commit, such as announcing a head, is done although the commit failed.
    AnnounceBeforeCommit = "announce-before-commit",
    /// A request's outcome is not stored under its idempotency key, so a retry is applied again.
    ForgetRequest = "forget-request",
    /// Preconditions are not checked.
    IgnorePrecondition = "ignore-precondition",
    /// A local removal is packed into a CRDT delta, but its tombstone is not stored.
    DropTombstone = "drop-tombstone",
    /// A CRDT element (a version of a pin) is added even though its tombstone arrived first.
    MergeTombstoned = "merge-tombstoned",
    /// Another peer's announcement of its DAG heads is ignored if it lists only one head.
    SkipHead = "skip-head",
    /// Merging a remote block resurrects a pin whose local removal has not been packed into a delta yet.
    IgnoreObserved = "ignore-observed",
    /// A local removal fails to tombstone an older element (version) of the pin that is fetched before the removal is
    /// packed into a delta.
    LeaveFound = "leave-found",
    /// Like [`Self::LeaveFound`], but the older version of the pin arrives after the removal was packed into a delta.
    CloseRemoval = "close-removal",
    /// Removing a pin tombstones all but one of its CRDT elements (versions).
    ObserveTooLittle = "observe-too-little",
    /// A remote version of a pin overwrites a local add that has not been packed into a delta yet.
    OverwritePendingAdd = "overwrite-pending-add",
    /// A priority tie between two values of a pin goes to the smaller value instead of the larger.
    WrongTieBreak = "wrong-tie-break",
    /// A local operation stays in the `pending` queue after it has been packed into a CRDT delta.
    KeepPending = "keep-pending",
    /// When this peer adds a block to the DAG, the block is not stored as the new head.
    ForgetHead = "forget-head",
    /// A DAG block created by this peer is not stored.
    ForgetBlock = "forget-block",
    /// The store does not record which DAG blocks still have to be fetched.
    SkipFrontierRow = "skip-frontier-row",
    /// A new delta reuses the highest priority seen so far instead of incrementing it.
    RepeatPriority = "repeat-priority",
    /// When a pin has conflicting values, the losing value is discarded although its CRDT element is still live.
    LoseParkedValue = "lose-parked-value",
    /// A DAG walk finishes before it has fetched all missing blocks.
    EndWalkEarly = "end-walk-early",
    /// A DAG walk finishes while another walk that it depends on is still missing blocks.
    IgnoreOtherWalks = "ignore-other-walks",
    /// A block that could not be fetched is not requested again.
    ForgetFailedFetch = "forget-failed-fetch",
    /// Heads are broadcast once and never again.
    NeverRebroadcast = "never-rebroadcast",
    /// A fetched block is accepted although its bytes do not have the requested hash.
    TrustBytes = "trust-bytes",
    /// A surplus copy is released whatever the other peers answer.
    ReleaseUnasked = "release-unasked",
    /// A peer confirms a copy that is not allocated to it.
    AnyHolderConfirms = "any-holder-confirms",
    /// A surplus copy is released although its tracker row has changed since the other peers were asked.
    ReleaseAfterChange = "release-after-change",
    ;
    raft:
    /// The leader counts an unresponsive member as having replicated the log entries.
    CountUnanswered = "count-unanswered",
    /// A strongly consistent read is answered without querying a majority.
    ReadWithoutQuorum = "read-without-quorum",
    /// A strongly consistent read does not wait until this peer has applied what the leader had committed.
    ReadBeforeApplied = "read-before-applied",
    /// A strongly consistent read reuses a quorum check that started before the read did.
    JoinOldRound = "join-old-round",
    /// A peer grants a vote before flushing the vote to disk.
    SkipVoteFlush = "skip-vote-flush",
    /// Log entries are acknowledged without being flushed to disk.
    SkipEntriesFlush = "skip-entries-flush",
    /// Log entries are applied to the pinset before they are flushed to disk.
    ApplyBeforeFlush = "apply-before-flush",
    /// Log entries that conflict with a new leader's log are left on disk instead of being truncated.
    KeepTruncated = "keep-truncated",
    /// A peer votes for a candidate whose copy of Raft's log is shorter than its own.
    VoteForShorterLog = "vote-for-shorter-log",
    /// The index of the last applied log entry is only persisted occasionally.
    ForgetPlace = "forget-place",
    /// Log entries are applied using the local clock instead of the proposer's timestamp.
    DateWhereApplied = "date-where-applied",
    /// A proposal that was appended to Raft's log after its `last_term` is applied, although it may have been retried.
    CarryOutLate = "carry-out-late",
    /// The results of two operations in the same batch are swapped.
    MixUpOutcomes = "mix-up-outcomes",
    /// A change forwarded to the leader is resent if no reply arrives, so it may be applied twice.
    ProposeAgain = "propose-again",
    /// The caller is told that a change was not applied, when in fact it may have been.
    DenyUnknown = "deny-unknown",
    /// A snapshot omits the stored outcomes of requests with an idempotency key.
    SnapshotWithoutRequests = "snapshot-without-requests",
    /// A snapshot reports a last log index that is too high by one.
    SnapshotAhead = "snapshot-ahead",
    /// When a snapshot is installed, old rows that it does not contain are not deleted.
    KeepSurplusRows = "keep-surplus-rows",
    /// A snapshot from the leader is acknowledged without being flushed to disk.
    SkipInstallFlush = "skip-install-flush",
    /// The pinset is readable while a snapshot is only partly installed.
    ShowHalfInstalled = "show-half-installed",
    /// A peer votes in elections even though its store is empty.
    VoteWithNothing = "vote-with-nothing",
    /// A voter that lost its data keeps its voting rights when it rejoins.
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

    /// Enables `defect` process-wide, replacing the previous selection. `None` disables all defects.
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
