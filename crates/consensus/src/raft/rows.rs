//! The rows of the store's tree `RaftState`, and the keys of the tree `RaftLog`.
//!
//! The log's thread writes `vote`, `committed`, `purged` and `end`. The writer of the pinset writes `applied` and
//! `installing`, in the same batch as the pins that they describe.

use super::{cluster_id::ClusterId, position::LogPosition, snapshot::Place};
use cluster_core::{
    UnixMillis,
    pinset::{RowReader, RowWriter},
    ports::datastore::StoreError,
};

pub(super) const VERSION: u8 = 1;

/// Key of the row that holds this peer's latest vote.
pub(super) const VOTE: &[u8] = b"vote";
/// Key of the row that holds the position of the last entry known to be committed.
pub(super) const COMMITTED: &[u8] = b"committed";
/// Key of the row that holds the position of the last purged entry. Leftover entries up to that position are deleted at
/// the next startup.
pub(super) const PURGED: &[u8] = b"purged";
/// Key of the [`AppliedRow`], which records the last entry applied to the pinset.
pub(super) const APPLIED: &[u8] = b"applied";
/// Key of a row that exists only while a snapshot is being installed. It holds the [`AppliedRow`] to store when the
/// installation completes.
pub(super) const INSTALLING: &[u8] = b"installing";

/// Key of the row that holds the index after the last entry of Raft's log. It is written atomically with every append
/// or truncation, so a log that ends earlier at startup has lost entries. Purging old entries does not change it.
pub(super) const END: &[u8] = b"end";

/// Key of the row that holds the cluster ID. Written when this peer joins a cluster or recovers from a lost majority.
pub(super) const CLUSTER: &[u8] = b"cluster";

/// Key of a marker row: this peer was a voter before it lost its store, and still needs to be promoted again.
pub(super) const WANTS_VOTE: &[u8] = b"wants-vote";

/// Key prefix of incoming snapshot chunks, which share a tree with the log entries. Entries are keyed by their
/// big-endian index, which never grows large enough to start with this byte.
const SPOOL: u8 = 0xff;

/// Key of the row with the log position of the newest incoming snapshot. It sorts just before the chunks' keys.
pub(super) const SPOOLED: &[u8] = &[SPOOL];

pub(super) fn entry_key(index: u64) -> [u8; 8] {
    index.to_be_bytes()
}

/// Parses a row key as a log index; `None` if the key is not that of a log entry.
pub(super) fn entry_index(key: &[u8]) -> Option<u64> {
    key.try_into().ok().map(u64::from_be_bytes)
}

/// The exclusive upper bound of the log entries' keys.
pub(super) const ENTRIES_END: &[u8] = SPOOLED;

/// Returns the row key for the snapshot chunk whose range starts at `place`.
pub(super) fn spool_key(place: &Place) -> Vec<u8> {
    [&[SPOOL, place.section as u8], place.after.as_slice()].concat()
}

/// Returns the error for a row that cannot be read.
pub(super) fn damaged(row: &'static str) -> StoreError {
    broken(format!("the row {row} cannot be read"))
}

/// Decodes `row` if it is present. If `decode` fails, the error identifies the row as `name`.
pub(super) fn read_row<T>(
    row: Option<Vec<u8>>,
    name: &'static str,
    decode: impl FnOnce(&[u8]) -> Option<T>,
) -> Result<Option<T>, StoreError> {
    row.map(|row| decode(&row).ok_or_else(|| damaged(name))).transpose()
}

pub(super) fn broken(detail: String) -> StoreError {
    StoreError::DamagedRaft { detail }
}

pub(super) fn position_row(position: LogPosition) -> Vec<u8> {
    position.write(RowWriter::new(VERSION)).finish()
}

pub(super) fn read_position(row: &[u8]) -> Option<LogPosition> {
    let mut reader = RowReader::new(row, VERSION)?;
    LogPosition::read(&mut reader).filter(|_| reader.is_empty())
}

pub(super) fn end_row(end: u64) -> Vec<u8> {
    RowWriter::new(VERSION).int(end).finish()
}

pub(super) fn read_end(row: &[u8]) -> Option<u64> {
    let mut reader = RowReader::new(row, VERSION)?;
    reader.int().filter(|_| reader.is_empty())
}

pub(super) fn cluster_row(cluster: ClusterId) -> Vec<u8> {
    RowWriter::new(VERSION).raw(&cluster.to_bytes()).finish()
}

pub(super) fn read_cluster(row: &[u8]) -> Option<ClusterId> {
    RowReader::new(row, VERSION).and_then(|reader| ClusterId::from_bytes(reader.rest()))
}

/// The cluster membership last applied by the state machine.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MembershipRow {
    /// The position of the membership entry in the log; `None` until there is one.
    pub position: Option<LogPosition>,
    /// The encoded membership; empty when there is none.
    pub members: Vec<u8>,
}

impl MembershipRow {
    fn write(&self, row: RowWriter) -> RowWriter {
        LogPosition::write_optional(self.position, row).bytes(&self.members)
    }

    fn read(row: &mut RowReader<'_>) -> Option<Self> {
        Some(Self { position: LogPosition::read_optional(row)?, members: row.bytes()?.to_vec() })
    }
}

/// The last log entry applied to the pinset, with the membership, clock and cluster ID as of that entry. Identical on
/// all members that have applied the same entries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AppliedRow {
    /// The last applied entry.
    pub last: Option<LogPosition>,
    /// The cluster membership as of the last applied entry.
    pub membership: MembershipRow,
    /// The latest timestamp in any applied entry. Used to expire stored request results.
    pub clock: UnixMillis,
    /// The ID that the first leader gave the cluster; `None` until the log entry that sets it is applied.
    pub cluster: Option<ClusterId>,
}

impl AppliedRow {
    /// Encodes the row.
    pub fn encode(&self) -> Vec<u8> {
        let row = LogPosition::write_optional(self.last, RowWriter::new(VERSION)).int(self.clock.0);
        ClusterId::write_optional(self.cluster, self.membership.write(row)).finish()
    }

    /// Decodes a row; `None` when it cannot be read.
    pub fn decode(row: &[u8]) -> Option<Self> {
        let mut reader = RowReader::new(row, VERSION)?;
        let last = LogPosition::read_optional(&mut reader)?;
        let clock = UnixMillis(reader.int()?);
        let membership = MembershipRow::read(&mut reader)?;
        let cluster = ClusterId::read_optional(&mut reader)?;
        reader.is_empty().then_some(Self { last, membership, clock, cluster })
    }
}

#[cfg(test)]
mod tests {
    use super::{super::snapshot::Section, *};

    #[test]
    fn rows_are_read_as_they_were_written() {
        let place = LogPosition { term: 3, index: 900 };
        let membership = MembershipRow { position: Some(place), members: vec![1, 2, 3] };
        for last in [None, Some(place)] {
            let cluster = last.map(|_| ClusterId::random());
            let applied = AppliedRow { last, membership: membership.clone(), clock: UnixMillis(77), cluster };
            let row = applied.encode();
            assert_eq!(AppliedRow::decode(&row), Some(applied.clone()));
            assert_eq!(AppliedRow::decode(&row[..row.len() - 1]), None);
            assert_eq!(AppliedRow::decode(&[&row[..], &[0]].concat()), None);
        }
        assert_eq!(read_position(&position_row(place)), Some(place));
        let cluster = ClusterId::random();
        assert_eq!(read_cluster(&cluster_row(cluster)), Some(cluster));
        assert_eq!(read_cluster(&cluster_row(cluster)[..20]), None);
    }

    #[test]
    fn keys_of_chunks_come_after_those_of_all_entries() {
        assert!(entry_key(u64::MAX >> 8).as_slice() < ENTRIES_END);
        let key = spool_key(&Place::FIRST);
        assert!(
            SPOOLED < key.as_slice()
                && key < spool_key(&Place { section: Section::Requests, after: vec![1] })
        );
        assert_eq!(entry_index(&entry_key(7)), Some(7));
    }
}
