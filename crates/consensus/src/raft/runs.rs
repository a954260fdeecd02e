//! Finds two processes that run with the same identity, for example after a data folder was copied
//! (`docs/internals/adr/0010-detect-duplicate-raft-identities.md`).
//!
//! Raft would treat such *duplicates* as one member, but each has its own disk and knows nothing of the other's votes and
//! acknowledged entries. So neither may take part.
//!
//! Each process generates a random *run ID* at startup and sends it with every message. A new run ID usually just means
//! a restart, and a single message with the old run ID may merely have been delayed. Both processes are considered
//! alive only if the old run ID keeps appearing ([`PROOFS`] times, at least [`MIN_PROOF_GAP`] apart), interleaved
//! with the new one.

use super::chance;
use cluster_core::PeerId;
use parking_lot::Mutex;
use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::watch, time::Instant};

/// Grace period after a peer restarts, during which messages from its previous process may still be in transit.
const RESTART_GRACE: Duration = Duration::from_secs(5);

/// Minimum gap for two messages from an old process to count separately towards [`PROOFS`]. A burst of buffered
/// messages thus counts only once.
const MIN_PROOF_GAP: Duration = Duration::from_secs(1);

/// Number of messages from a peer's old process, interleaved with messages from its current process, needed to conclude
/// that both are running.
const PROOFS: u32 = 3;

/// Maximum number of previous run IDs remembered per peer.
const MAX_EARLIER_RUNS: usize = 16;

/// A random ID generated at startup, which distinguishes processes that use the same peer ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct RunId([u8; Self::LEN]);

impl RunId {
    pub(super) const LEN: usize = 8;

    pub(super) fn random() -> Self {
        Self(chance::bytes())
    }

    pub(super) fn to_bytes(self) -> [u8; Self::LEN] {
        self.0
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// Splits an answer into body and run ID.
    pub(super) fn split(answer: &[u8]) -> Option<(&[u8], Self)> {
        let (answer, run) = answer.split_at_checked(answer.len().checked_sub(Self::LEN)?)?;
        Some((answer, Self::from_bytes(run)?))
    }
}

impl std::fmt::Display for RunId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

/// Which of a peer's processes sent a message. This determines whether the message is accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Speaker {
    /// The peer's current process. The message is accepted.
    Peer,
    /// A process that a newer one has replaced. The message is ignored.
    Replaced,
    /// One of two processes running with the same peer ID. The message is ignored.
    OneOfTwo(RunId, RunId),
}

/// The processes seen using one peer ID.
#[derive(Debug)]
struct Heard {
    /// The process whose messages are accepted.
    current: RunId,
    /// When the last message from `current` arrived.
    spoke: Instant,
    /// Previous values of `current`.
    earlier: VecDeque<RunId>,
    /// Set while messages arrive from an earlier process instead of `current`: its run ID, and when those messages
    /// began.
    instead: Option<(RunId, Instant)>,
    /// When the newest process sent its first message.
    since: Instant,
    /// Evidence that an earlier process is still running: when a message last counted towards [`PROOFS`], and the count
    /// so far.
    late: Option<(Instant, u32)>,
    /// A second process, confirmed to be running with the same peer ID as `current`.
    duplicate: Option<RunId>,
}

impl Heard {
    fn new(run: RunId, now: Instant) -> Self {
        Self {
            current: run,
            spoke: now,
            earlier: VecDeque::new(),
            instead: None,
            since: now,
            late: None,
            duplicate: None,
        }
    }

    fn note(&mut self, run: RunId, now: Instant) {
        if run == self.current {
            self.spoke = now;
            self.instead = None;
        } else if self.earlier.contains(&run) {
            self.note_earlier(run, now);
        } else {
            // A new run ID means a restart or a second process. Reset duplicate detection, since a previously detected
            // duplicate may have exited.
            self.replace(run, now);
            self.since = now;
            self.late = None;
            self.duplicate = None;
        }
    }

    fn replace(&mut self, run: RunId, now: Instant) {
        if self.earlier.len() == MAX_EARLIER_RUNS {
            self.earlier.pop_front();
        }
        self.earlier.push_back(std::mem::replace(&mut self.current, run));
        self.spoke = now;
        self.instead = None;
    }

    /// Handles a message with an earlier run ID. The message may simply be delayed, or that process may still be
    /// running, either instead of `current` or alongside it.
    fn note_earlier(&mut self, run: RunId, now: Instant) {
        if self.duplicate.is_some() {
            return;
        }
        let is_apart = |last| now.saturating_duration_since(last) >= MIN_PROOF_GAP;
        let proofs = self.late.map_or(0, |(_, proofs)| proofs);
        // Count this message as evidence of two live processes only if `current` has also sent a message since the last
        // one counted.
        if now.saturating_duration_since(self.since) >= RESTART_GRACE
            && self.late.is_none_or(|(last, _)| is_apart(last) && self.spoke >= last)
        {
            self.late = Some((now, proofs + 1));
            if proofs + 1 >= PROOFS {
                self.duplicate = Some(run);
                return;
            }
        }
        match self.instead {
            // If only `run` has been sending for a while, it is the live process. `current` has exited, and was
            // mistaken for the newer process because one of its messages was delayed.
            Some((instead, first)) if instead == run => {
                if is_apart(first) {
                    self.earlier.retain(|earlier| *earlier != run);
                    self.replace(run, now);
                }
            }
            _ => self.instead = Some((run, now)),
        }
    }
}

struct Shared {
    own: RunId,
    heard: Mutex<HashMap<PeerId, Heard>>,
    /// The peer ID most recently found to be in use by two processes.
    duplicate_ids: watch::Sender<Option<PeerId>>,
    /// The run ID of another process that is using this peer's ID, if a member has reported one.
    own_duplicate: watch::Sender<Option<RunId>>,
}

/// Tracks the run IDs seen from each peer, to detect two processes sharing a peer ID. Cheap to clone.
#[derive(Clone)]
pub(super) struct Runs(Arc<Shared>);

impl std::fmt::Debug for Runs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Runs").field("own", &self.0.own).finish_non_exhaustive()
    }
}

impl Default for Runs {
    fn default() -> Self {
        Self(Arc::new(Shared {
            own: RunId::random(),
            heard: Mutex::default(),
            duplicate_ids: watch::Sender::new(None),
            own_duplicate: watch::Sender::new(None),
        }))
    }
}

impl Runs {
    pub(super) fn own(&self) -> RunId {
        self.0.own
    }

    /// Returns for how long `peer` has sent nothing, if it ever has.
    pub(super) fn silence_of(&self, peer: &PeerId) -> Option<Duration> {
        self.0.heard.lock().get(peer).map(|heard| heard.spoke.elapsed())
    }

    /// Records a message from process `run` of `peer`, and returns whether to accept it.
    pub(super) fn hear(&self, peer: PeerId, run: RunId, now: Instant) -> Speaker {
        let mut all = self.0.heard.lock();
        let heard = all.entry(peer).or_insert_with(|| Heard::new(run, now));
        let before = heard.duplicate;
        heard.note(run, now);
        let current = heard.current;
        let duplicate = heard.duplicate;
        drop(all);
        match duplicate {
            None if run == current => Speaker::Peer,
            None => Speaker::Replaced,
            Some(duplicate) => {
                if before.is_none() {
                    self.0.duplicate_ids.send_replace(Some(peer));
                    tracing::error!(
                        target: "raft", %peer, one = %current, other = %duplicate,
                        "two processes use the same peer ID, so messages from both are ignored: stop one process \
                         and restart the other"
                    );
                }
                Speaker::OneOfTwo(current, duplicate)
            }
        }
    }

    /// Returns both run IDs if two processes are using the ID `peer`.
    pub(super) fn duplicates_of(&self, peer: &PeerId) -> Option<(RunId, RunId)> {
        let all = self.0.heard.lock();
        let heard = all.get(peer)?;
        heard.duplicate.map(|duplicate| (heard.current, duplicate))
    }

    /// Returns the peer IDs that are in use by two processes.
    pub(super) fn doubled(&self) -> Vec<PeerId> {
        let all = self.0.heard.lock();
        let doubled = all.iter().filter(|(_, heard)| heard.duplicate.is_some());
        let mut doubled: Vec<PeerId> = doubled.map(|(peer, _)| *peer).collect();
        doubled.sort_unstable();
        doubled
    }

    /// Subscribes to reports of a peer ID that is in use by two processes. The value is the most recent such ID.
    pub(super) fn duplicate_ids(&self) -> watch::Receiver<Option<PeerId>> {
        self.0.duplicate_ids.subscribe()
    }

    /// Records another member's report that the processes `one` and `other` share a peer ID. Ignored unless this
    /// process is one of them.
    pub(super) fn note_duplicates(&self, one: RunId, other: RunId) {
        let own_duplicate = match self.0.own {
            own if own == one => other,
            own if own == other => one,
            _ => return,
        };
        self.0.own_duplicate.send_if_modified(|known| known.replace(own_duplicate) != Some(own_duplicate));
    }

    /// Subscribes to reports that another process is using this peer's own ID. The value is that process's run ID, if
    /// any.
    pub(super) fn own_duplicate(&self) -> watch::Receiver<Option<RunId>> {
        self.0.own_duplicate.subscribe()
    }

    /// Returns an error message if this process is excluded from Raft because another process is using its peer ID.
    pub(super) fn out_of_service(&self) -> Option<String> {
        let own_duplicate = (*self.0.own_duplicate.borrow())?;
        Some(format!(
            "another process (run {own_duplicate}) runs with the identity of this peer (run {own}), so this process has stopped taking part in Raft. \
             Find out which of the two has the original data folder. End the other one, the copy, and give its folder a new identity \
             (`init`) before you start it again. Then restart the one with the original folder",
            own = self.0.own
        ))
    }

    /// Returns a message for the operator if any peer ID is in use by two processes.
    pub(super) fn complaint(&self) -> Option<String> {
        let all = self.0.heard.lock();
        let (peer, heard) =
            all.iter().filter(|(_, heard)| heard.duplicate.is_some()).min_by_key(|(peer, _)| **peer)?;
        Some(format!(
            "{peer}: two processes run with its identity (runs {} and {}), so it counts as offline: end one of them and restart the other",
            heard.current, heard.duplicate?
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs() -> [RunId; 3] {
        [1, 2, 3].map(|number| RunId([number; RunId::LEN]))
    }

    #[test]
    fn late_messages_do_not_turn_a_restart_into_a_duplicate() {
        let known = Runs::default();
        let peer = PeerId::random();
        let start = Instant::now();
        let [one, two, _] = runs();
        assert_eq!(known.hear(peer, one, start), Speaker::Peer);
        assert_eq!(known.hear(peer, two, start), Speaker::Peer);
        assert_eq!(known.hear(peer, one, start + MIN_PROOF_GAP), Speaker::Replaced);
        for rounds in 1..20 {
            let at = start + MIN_PROOF_GAP * rounds;
            assert_eq!(known.hear(peer, two, at), Speaker::Peer);
            // Simulate a burst of delayed messages from the old process.
            for _ in 0..if rounds == 10 { 10 } else { 0 } {
                assert_eq!(known.hear(peer, one, at + MIN_PROOF_GAP / 2), Speaker::Replaced);
            }
        }
        assert_eq!(known.complaint(), None);
    }

    #[test]
    fn a_living_process_soon_counts_again_despite_late_messages() {
        let known = Runs::default();
        let peer = PeerId::random();
        let start = Instant::now();
        let [gone, living, _] = runs();
        known.hear(peer, living, start);
        let mut at = start + RESTART_GRACE;
        // `gone` has not been seen before, so its first delayed message is mistaken for a restart.
        for late in 0..3 {
            let taken = known.hear(peer, gone, at);
            assert_eq!(taken, if late == 0 { Speaker::Peer } else { Speaker::Replaced });
            let first = at;
            while known.hear(peer, living, at) != Speaker::Peer {
                at += MIN_PROOF_GAP / 10;
                assert!(at <= first + MIN_PROOF_GAP, "{late}");
            }
            at += RESTART_GRACE / 4;
        }
        assert_eq!(known.complaint(), None);
    }

    #[test]
    fn duplicates_that_send_in_long_turns_are_found() {
        let known = Runs::default();
        let peer = PeerId::random();
        let start = Instant::now();
        let [one, two, _] = runs();
        let turns = (0..20).flat_map(|turn| (0..30).map(move |word| (turn, word)));
        let found = turns.into_iter().find(|(turn, word)| {
            let at = start + MIN_PROOF_GAP * 3 * *turn + MIN_PROOF_GAP / 10 * *word;
            matches!(known.hear(peer, [one, two][*turn as usize % 2], at), Speaker::OneOfTwo(..))
        });
        assert!(found.is_some_and(|(turn, _)| turn <= 6), "{found:?}");
    }

    /// Alternates messages from both processes until the duplicate is detected or a minute has passed.
    fn both_speak(known: &Runs, peer: PeerId, both: [RunId; 2], mut at: Instant) -> Option<Instant> {
        for _ in 0..120 {
            for run in both {
                if let Speaker::OneOfTwo(..) = known.hear(peer, run, at) {
                    return Some(at);
                }
            }
            at += MIN_PROOF_GAP / 2;
        }
        None
    }

    #[test]
    fn duplicates_are_both_refused_until_one_restarts() {
        let known = Runs::default();
        let peer = PeerId::random();
        let start = Instant::now();
        let [one, two, three] = runs();
        known.hear(peer, one, start);
        known.hear(peer, two, start);
        let at = both_speak(&known, peer, [one, two], start).unwrap();
        assert!(at <= start + RESTART_GRACE + MIN_PROOF_GAP * PROOFS, "{:?}", at - start);
        assert_eq!(known.hear(peer, one, at), Speaker::OneOfTwo(two, one));
        assert_eq!(known.hear(peer, two, at), Speaker::OneOfTwo(two, one));
        assert_eq!(*known.duplicate_ids().borrow(), Some(peer));
        assert!(known.complaint().is_some_and(|said| said.contains(&peer.to_string())));
        assert_eq!(known.hear(PeerId::random(), one, at), Speaker::Peer, "another peer is not concerned");
        assert_eq!(known.hear(peer, three, at), Speaker::Peer);
        assert_eq!((known.complaint(), known.duplicates_of(&peer)), (None, None));
        // Process `two` is still running, so it is now detected as a duplicate of `three`.
        assert!(both_speak(&known, peer, [two, three], at).is_some());
        assert_eq!(known.duplicates_of(&peer), Some((three, two)));
    }

    #[test]
    fn only_the_reported_duplicates_stop() {
        let known = Runs::default();
        let [one, two, _] = runs();
        known.note_duplicates(one, two);
        assert_eq!(known.out_of_service(), None);
        known.note_duplicates(one, known.own());
        assert!(known.out_of_service().is_some_and(|said| said.contains(&one.to_string())));
    }
}
