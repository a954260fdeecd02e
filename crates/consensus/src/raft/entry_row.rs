//! The stored form of a log entry: its wire encoding, followed by a checksum of that encoding and the entry's index.
//!
//! This checksum catches two faults that the storage engine's own checksums cannot: a row corrupted before it was
//! written, and a row stored under the wrong key.

use super::{
    codec::{read_entry, write_entry},
    type_config::Entry,
};
use sha2::{Digest as _, Sha256};

/// Length of a row's trailing checksum, in bytes.
const CHECKSUM: usize = 8;

fn checksum(index: u64, entry: &[u8]) -> [u8; CHECKSUM] {
    let digest = Sha256::new().chain_update(index.to_be_bytes()).chain_update(entry).finalize();
    let mut sum = [0; CHECKSUM];
    sum.copy_from_slice(&digest[..CHECKSUM]);
    sum
}

/// Encodes a log entry as a row value with a checksum. The entry's index is stored separately, as the row key.
pub(super) fn write_row(entry: &Entry) -> Vec<u8> {
    let mut row = write_entry(entry);
    let sum = checksum(entry.log_id.index, &row);
    row.extend(sum);
    row
}

/// Decodes the log entry stored under `index`. Returns `None` if the row is corrupt or was written for another index.
pub(super) fn read_row(index: u64, row: &[u8]) -> Option<Entry> {
    let (entry, sum) = row.split_at_checked(row.len().checked_sub(CHECKSUM)?)?;
    if checksum(index, entry) != sum {
        return None;
    }
    read_entry(index, entry)
}

#[cfg(test)]
mod tests {
    use super::{
        super::{codec::log_id, position::LogPosition, type_config::ProposalBytes},
        *,
    };
    use openraft::EntryPayload;

    #[test]
    fn a_changed_byte_or_index_is_noticed() {
        let position = LogPosition { term: 3, index: 300 };
        let payload = EntryPayload::Normal(ProposalBytes([1, 2, 3].as_slice().into()));
        let entry = Entry { log_id: log_id(position), payload };
        let row = write_row(&entry);
        assert_eq!(read_row(300, &row), Some(entry));
        assert_eq!(read_row(301, &row), None);
        for at in 0..row.len() {
            let mut changed = row.clone();
            changed[at] ^= 0x10;
            assert_eq!(read_row(300, &changed), None, "byte {at}");
            assert_eq!(read_row(300, &row[..at]), None, "the first {at} bytes");
        }
    }
}
