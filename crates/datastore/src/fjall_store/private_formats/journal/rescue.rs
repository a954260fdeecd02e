//! Searches a journal for valid batches that follow an unreadable batch.

use super::CommitMarker;
use super::batch_reader::{BatchReader, ITEM_LEN, Next, START, START_LEN, TRAILER};

/// Offset of the first key in a batch.
const FIRST_KEY: usize = (START_LEN + ITEM_LEN) as usize;

/// Returns the commit markers of all valid batches in `tail`, the part of a journal that starts at an unreadable batch.
pub(super) fn find_later_batches(tail: &[u8]) -> impl Iterator<Item = CommitMarker> {
    let mut at = 1;
    std::iter::from_fn(move || {
        while let Some(found) = tail.get(at..).and_then(|rest| rest.iter().position(|byte| *byte == START)) {
            let start = at + found;
            at = start + 1;
            let Some(rest) = tail.get(start..) else { break };
            // Every batch starts with a commit marker, so check for one before computing the more expensive checksum.
            if !rest.get(FIRST_KEY..).is_some_and(|key| key.starts_with(&CommitMarker::key())) {
                continue;
            }
            let mut reader = BatchReader::new(rest, rest.len() as u64);
            if let Ok(Next::Batch(Some(marker))) = reader.next() {
                at = start + usize::try_from(reader.valid_len()).unwrap_or(usize::MAX);
                return Some(marker);
            }
        }
        None
    })
}

/// Returns whether `tail` is a truncated batch, optionally followed by zeros, as left by a partial write.
pub(super) fn is_beginning_of_a_batch(tail: &[u8]) -> bool {
    let written = tail.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let written = &tail[..written];
    if written.windows(TRAILER.len()).any(|window| window == TRAILER) {
        return false;
    }
    let mut reader = BatchReader::new(written, written.len() as u64);
    matches!(reader.next(), Ok(Next::Invalid)) && reader.ran_out()
}
