//! The row in which a follower counts what it has put into its IPFS daemon.

use cluster_core::{
    PinKey,
    pinset::{RowReader, RowWriter, sharing::SHARE_KEY},
    ports::datastore::{Snapshot, StoreError, Tree},
};
use std::collections::BTreeMap;

/// The version of what follows the first number. A row that 0.5.0 has stored has only that number.
const VERSION: u8 = 1;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StoredShare {
    /// What the follower has put into the daemon or queued for it, and not had collected. Kubo may hold other content too.
    pub(crate) bytes: u64,
    /// By how much the sizes of the pins exceed `bytes`, because they share blocks.
    pub(crate) shared: u64,
    /// The unfinished pins that are in `bytes` with less than their size, each with that figure.
    pub(crate) planned: BTreeMap<PinKey, u64>,
}

impl StoredShare {
    pub(crate) fn read(view: &dyn Snapshot) -> Result<Option<Self>, StoreError> {
        Ok(view.get(Tree::Meta, SHARE_KEY)?.map(|row| Self::decode(&row)))
    }

    fn decode(row: &[u8]) -> Self {
        let Some((bytes, rest)) = row.split_first_chunk() else { return Self::default() };
        let mut share = Self { bytes: u64::from_be_bytes(*bytes), ..Self::default() };
        if let Some(mut rest) = RowReader::new(rest, VERSION) {
            share.shared = rest.int().unwrap_or(0);
            share
                .planned
                .extend(std::iter::from_fn(|| PinKey::from_bytes(rest.bytes()?).ok().zip(rest.int())));
        }
        share
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let rest = RowWriter::new(VERSION).int(self.shared);
        let rest =
            self.planned.iter().fold(rest, |rest, (key, bytes)| rest.bytes(key.as_bytes()).int(*bytes));
        [&self.bytes.to_be_bytes()[..], &rest.finish()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_begins_like_that_of_older_releases() {
        let key = PinKey::from_cid(&"bafkqaaa".parse().unwrap());
        let share = StoredShare { bytes: 7, shared: 300, planned: [(key, 5)].into() };
        assert_eq!(StoredShare::decode(&share.encode()), share);
        assert!(share.encode().starts_with(&7_u64.to_be_bytes()));
        assert_eq!(StoredShare::decode(&7_u64.to_be_bytes()), StoredShare { bytes: 7, ..Default::default() });
    }
}
