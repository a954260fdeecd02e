//! The marker row that starts each batch. It holds the commit's number, and the number of the last commit known to be
//! synced.
//!
//! Markers distinguish journal corruption from writes lost in a crash. The kernel may write unsynced batches in any
//! order, so an unreadable batch followed by a valid one is not necessarily corrupt. It is corrupt if a later marker
//! says that it had already been synced.

/// Key of the commit marker row. It cannot collide with data keys, whose first byte is never 0xff.
const KEY: [u8; 2] = [0xff, b'n'];
const VALUE_LEN: usize = 16;

/// A record in each journal batch, holding the commit's sequence number and that of the last synced commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct CommitMarker {
    /// Number of this commit. The first commit has number 1, and there are no gaps.
    pub(super) number: u64,
    /// Number of the last commit known to be synced when this commit was written.
    pub(super) synced: u64,
}

impl CommitMarker {
    pub(super) fn key() -> [u8; 2] {
        KEY
    }

    pub(super) fn value(self) -> [u8; VALUE_LEN] {
        let mut value = [0; VALUE_LEN];
        value[..8].copy_from_slice(&self.number.to_le_bytes());
        value[8..].copy_from_slice(&self.synced.to_le_bytes());
        value
    }

    /// Decodes a commit marker from a row, or returns `None` if the row is not a marker.
    pub(super) fn decode(key: &[u8], value: &[u8]) -> Option<Self> {
        if key != KEY {
            return None;
        }
        let (number, synced) = value.split_at_checked(8)?;
        Some(Self {
            number: u64::from_le_bytes(number.try_into().ok()?),
            synced: u64::from_le_bytes(synced.try_into().ok()?),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_round_trips() {
        let marker = CommitMarker { number: 7, synced: 5 };
        assert_eq!(CommitMarker::decode(&CommitMarker::key(), &marker.value()), Some(marker));
        assert_eq!(CommitMarker::decode(b"xx", &marker.value()), None);
        assert_eq!(CommitMarker::decode(&CommitMarker::key(), b"short"), None);
    }
}
