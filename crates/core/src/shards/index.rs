//! The index of records by their roots.

use super::Record;
use crate::tables::{Row, ShardRecords, Table};

/// In `Tree::TableIndex`. The root and the record's ID follow.
pub(super) const BY_ROOT: u8 = b's';

/// Returns the entry that a row of any table has in the index by root.
pub(crate) fn entry(name: &str, value: &[u8]) -> Option<Vec<u8>> {
    let record = name.starts_with(ShardRecords::SPEC.prefix).then(|| Record::decode(value))??;
    Some([&[BY_ROOT], &record.root?.to_bytes()[..], &record.id.to_be_bytes()].concat())
}
