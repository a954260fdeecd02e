//! Each pin's persisted state on this peer: whether the IPFS daemon has it, and any work still pending.

use super::row_codec::{RowReader, RowWriter};
use crate::{Pin, PinKey, TrackerStatus, UnixMillis, ports::ipfs_connector::says_not_fetched};

/// The persisted state of a pin on this peer. There is no "pinning" state: requests to IPFS do not survive a restart,
/// so they are tracked only in memory ([`InFlight`](crate::tracker::InFlight)) while the stored state remains queued.
///
/// The discriminants are persisted as the first byte of `by-status` keys, so they must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum TrackedState {
    /// Waiting in the priority queue to be pinned.
    PinQueuedPriority = 1,
    /// Waiting in the normal queue to be pinned.
    PinQueued = 2,
    /// Pinned on the IPFS daemon.
    Pinned = 3,
    /// The last attempt to pin failed; the next one is at `next_attempt`.
    PinError = 4,
    /// Removed from the pinset, to be unpinned.
    UnpinQueued = 5,
    /// The last attempt to unpin failed; the next one is at `next_attempt`.
    UnpinError = 6,
    /// Allocated only to other peers, so this peer has nothing to do.
    Remote = 7,
    /// A surplus copy that was released, and is queued to be unpinned here.
    RemoteUnpinQueued = 8,
    /// A surplus copy was released ([`Self::RemoteUnpinQueued`]), but unpinning it failed. The unpin is retried at
    /// `next_attempt`.
    RemoteUnpinError = 9,
    /// A meta pin (the root of sharded content) or a corrupt pin. Neither is ever pinned on an IPFS daemon.
    Sharded = 10,
    /// Should be pinned, but the IPFS daemon no longer has the pin; it is pinned again at `next_attempt`.
    UnexpectedlyUnpinned = 11,
    /// Reallocated to other peers. What this peer has of the content stays until enough of them confirm their copies.
    Surplus = 12,
    /// Removed from the pinset. What this peer has of the content stays until the pins that replace it are complete.
    Replaced = 13,
}

impl TrackedState {
    /// All states, ordered by discriminant.
    pub const ALL: [Self; 13] = [
        Self::PinQueuedPriority,
        Self::PinQueued,
        Self::Pinned,
        Self::PinError,
        Self::UnpinQueued,
        Self::UnpinError,
        Self::Remote,
        Self::RemoteUnpinQueued,
        Self::RemoteUnpinError,
        Self::Sharded,
        Self::UnexpectedlyUnpinned,
        Self::Surplus,
        Self::Replaced,
    ];

    /// Returns the byte that represents this state in the store.
    pub fn number(self) -> u8 {
        self as u8
    }

    /// Converts a stored byte back to a state; `None` if the value is unknown.
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|s| s.number() == number)
    }

    /// Returns the status shown to clients when no IPFS request is in flight for the pin.
    pub fn status(self) -> TrackerStatus {
        match self {
            Self::PinQueuedPriority | Self::PinQueued => TrackerStatus::PinQueued,
            Self::Pinned => TrackerStatus::Pinned,
            Self::PinError => TrackerStatus::PinError,
            Self::UnpinQueued | Self::Replaced => TrackerStatus::UnpinQueued,
            Self::UnpinError => TrackerStatus::UnpinError,
            Self::Remote | Self::RemoteUnpinQueued | Self::RemoteUnpinError | Self::Surplus => {
                TrackerStatus::Remote
            }
            Self::Sharded => TrackerStatus::Sharded,
            Self::UnexpectedlyUnpinned => TrackerStatus::UnexpectedlyUnpinned,
        }
    }

    /// Returns whether the CID still has to be pinned on IPFS: it is either queued or awaiting a retry.
    pub fn wants_pin(self) -> bool {
        match self {
            Self::PinQueuedPriority | Self::PinQueued | Self::PinError | Self::UnexpectedlyUnpinned => true,
            Self::Pinned
            | Self::UnpinQueued
            | Self::UnpinError
            | Self::Remote
            | Self::RemoteUnpinQueued
            | Self::RemoteUnpinError
            | Self::Sharded
            | Self::Surplus
            | Self::Replaced => false,
        }
    }

    /// Returns whether the CID still has to be unpinned from IPFS: it is either queued or awaiting a retry.
    pub fn wants_unpin(self) -> bool {
        match self {
            Self::UnpinQueued | Self::UnpinError | Self::RemoteUnpinQueued | Self::RemoteUnpinError => true,
            Self::PinQueuedPriority
            | Self::PinQueued
            | Self::Pinned
            | Self::PinError
            | Self::Remote
            | Self::Sharded
            | Self::UnexpectedlyUnpinned
            | Self::Surplus
            | Self::Replaced => false,
        }
    }

    /// Returns whether the IPFS daemon may have some of the content because of this pin.
    pub fn may_hold(self) -> bool {
        !matches!(self, Self::Remote | Self::Sharded)
    }

    /// Returns whether the content is kept only until the release rule lets it go.
    pub fn is_kept(self) -> bool {
        matches!(self, Self::Surplus | Self::Replaced)
    }

    /// Returns whether this is the state of a pin that has left the pinset.
    pub fn is_removed(self) -> bool {
        matches!(self, Self::UnpinQueued | Self::UnpinError | Self::Replaced)
    }

    /// Returns whether the pin is queued to be pinned or unpinned as soon as possible.
    pub fn is_queued(self) -> bool {
        matches!(
            self,
            Self::PinQueuedPriority | Self::PinQueued | Self::UnpinQueued | Self::RemoteUnpinQueued
        )
    }

    /// Returns whether a pin in this state is waiting to be retried at its `next_attempt` time.
    pub fn is_waiting(self) -> bool {
        matches!(
            self,
            Self::PinError | Self::UnpinError | Self::RemoteUnpinError | Self::UnexpectedlyUnpinned
        )
    }
}

/// A pin's state on this peer, as stored in the `tracker` tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrackerRow {
    /// Changes whenever there is new work for the pin, so that results of IPFS requests for an older revision can be
    /// discarded.
    pub revision: u64,
    /// The pin's state on this peer.
    pub state: TrackedState,
    /// Number of attempts to pin or unpin the CID since its pinset entry last changed.
    pub attempts: u32,
    /// When the pin entered its current state.
    pub since: UnixMillis,
    /// When the next retry is due. Applies only if [`TrackedState::is_waiting`] is true.
    pub next_attempt: Option<UnixMillis>,
    /// Size of the content in bytes; 0 when not known.
    pub size: u64,
    /// When a scrub last found the copy intact.
    pub verified: Option<UnixMillis>,
    /// Whether a scrub has found the copy damaged. It is not pinned again before it is repaired.
    pub is_damaged: bool,
    /// The last error; empty when there is none. If [`TrackedState::is_kept`] is true, what the copy waits for.
    pub error: String,
}

const VERSION: u8 = 1;

/// The version of a row that also has the result of a scrub.
const SCRUBBED: u8 = 2;

/// How the status of a surplus copy begins if the peer never got the whole content.
pub const INCOMPLETE: &str = "incomplete, ";

/// Returns whether the `surplus` of a status stands for a copy, and not for a part of one or for nothing.
pub fn is_complete_surplus(surplus: &str) -> bool {
    !surplus.is_empty() && !surplus.starts_with(INCOMPLETE)
}

/// Maximum length of a stored error message, in bytes. Longer messages are truncated.
pub const MAX_ERROR: usize = 1024;

impl TrackerRow {
    /// Creates the row for a pin that entered `state` at time `since`.
    pub fn new(revision: u64, state: TrackedState, since: UnixMillis) -> Self {
        let (size, verified, is_damaged, error) = Default::default();
        Self { revision, state, attempts: 0, since, next_attempt: None, size, verified, is_damaged, error }
    }

    /// Takes over from `old`, the pin's previous row, what is known of the content.
    #[must_use]
    pub(super) fn after(mut self, old: Option<&Self>) -> Self {
        let Some(old) = old else { return self };
        self.size = old.size;
        self.verified = old.verified;
        self.is_damaged = old.is_damaged;
        // The tracker looks for damage only before a retry.
        self.attempts = old.is_damaged.into();
        let never_came = old.error.starts_with(INCOMPLETE)
            || (old.state == TrackedState::PinError && says_not_fetched(&old.error));
        if self.state == TrackedState::Surplus && never_came {
            self.error.insert_str(0, INCOMPLETE);
        }
        self
    }

    /// Creates the row for a surplus copy of `pin`.
    pub fn surplus(revision: u64, pin: &Pin, since: UnixMillis) -> Self {
        let error = match pin.options.replication.needed() {
            1 => "kept until an allocated peer confirms a complete copy".to_owned(),
            copies => format!("kept until {copies} allocated peers confirm complete copies"),
        };
        Self { error, ..Self::new(revision, TrackedState::Surplus, since) }
    }

    /// Makes the row say that the IPFS daemon has lost the pin.
    pub fn mark_lost(&mut self) {
        self.state = TrackedState::UnexpectedlyUnpinned;
        self.error = "the item should be pinned but it is not".to_owned();
        self.attempts = 0;
        self.verified = None;
    }

    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        let mut end = self.error.len().min(MAX_ERROR);
        while !self.error.is_char_boundary(end) {
            end -= 1;
        }
        let is_scrubbed = self.verified.is_some() || self.is_damaged;
        let mut row = RowWriter::new(if is_scrubbed { SCRUBBED } else { VERSION })
            .byte(self.state.number())
            .int(self.revision)
            .int(u64::from(self.attempts))
            .int(self.since.0)
            .int(self.next_attempt.map_or(0, |t| t.0))
            .int(self.size);
        if is_scrubbed {
            row = row.int(self.verified.map_or(0, |t| t.0)).byte(self.is_damaged.into());
        }
        row.raw(&self.error.as_bytes()[..end]).finish()
    }

    /// Decodes a row; returns `None` if it is malformed.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let is_scrubbed = row.first() == Some(&SCRUBBED);
        let mut reader = RowReader::new(row, if is_scrubbed { SCRUBBED } else { VERSION })?;
        let state = TrackedState::from_number(reader.byte()?)?;
        let revision = reader.int()?;
        let attempts = u32::try_from(reader.int()?).ok()?;
        let since = UnixMillis(reader.int()?);
        let next = reader.int()?;
        let size = reader.int()?;
        let (verified, is_damaged) =
            if is_scrubbed { (reader.int()?, reader.byte()? != 0) } else { (0, false) };
        Some(Self {
            revision,
            state,
            attempts,
            since,
            next_attempt: (next != 0).then_some(UnixMillis(next)),
            size,
            verified: (verified != 0).then_some(UnixMillis(verified)),
            is_damaged,
            error: String::from_utf8_lossy(reader.rest()).into_owned(),
        })
    }

    /// Builds a key for the `by-status` index: the state byte, followed by the pin's key.
    pub fn status_key(state: TrackedState, key: &PinKey) -> Vec<u8> {
        let mut index = Vec::with_capacity(1 + key.as_bytes().len());
        index.push(state.number());
        index.extend_from_slice(key.as_bytes());
        index
    }

    /// Builds a key for a time-ordered index such as `by-expiry`: an 8-byte timestamp, followed by the pin's key.
    pub fn time_key(time: u64, key: &PinKey) -> Vec<u8> {
        let mut index = Vec::with_capacity(8 + key.as_bytes().len());
        index.extend_from_slice(&time.to_be_bytes());
        index.extend_from_slice(key.as_bytes());
        index
    }
}

/// Notifies the tracker of a row's current value. The writer sends this after changing the row, or after ignoring an
/// update to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrackerSignal {
    /// Key of the pin.
    pub key: PinKey,
    /// The updated tracker row; `None` if it was deleted.
    pub row: Option<TrackerRow>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_round_trip_and_long_errors_are_cut_at_a_character() {
        let mut row = TrackerRow::new(7, TrackedState::PinError, UnixMillis(1_700_000_000_123));
        row.attempts = 3;
        row.next_attempt = Some(UnixMillis(1_700_000_009_999));
        row.size = 1 << 40;
        row.verified = Some(UnixMillis(5));
        row.is_damaged = true;
        row.error = "ü".repeat(600);
        let read = TrackerRow::decode(&row.encode()).unwrap();
        assert_eq!(read.error, "ü".repeat(512));
        assert_eq!(TrackerRow { error: row.error.clone(), ..read }, row);
    }

    #[test]
    fn numbers_of_states_are_fixed() {
        for (index, state) in TrackedState::ALL.into_iter().enumerate() {
            assert_eq!(usize::from(state.number()), index + 1);
            assert_eq!(TrackedState::from_number(state.number()), Some(state));
            assert!(!(state.wants_pin() && state.wants_unpin()));
        }
        assert_eq!(TrackedState::from_number(0), None);
    }
}
