//! Finds the intact records in a pack without the help of the index, also those that follow damage.

use super::{
    pack_file::{self, HEADER},
    rows,
};
use cid::multihash::Multihash;
use cluster_core::ports::content::MAX_BLOCK;
use cluster_unixfs::cid_format;
use std::{
    fs::File,
    io,
    ops::Range,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

const LONGEST_RECORD: usize = HEADER + u8::MAX as usize + MAX_BLOCK;

/// A read that fails is repeated in pieces of this size, so that a bad sector costs only the blocks on it.
const SECTOR: usize = 4096;

pub(super) struct Record<'a> {
    pub(super) offset: u64,
    pub(super) key: &'a [u8],
    pub(super) block: &'a [u8],
}

/// Reads a pack from a record's beginning to its end.
pub(super) struct Scan {
    path: PathBuf,
    file: File,
    /// What follows the last intact record.
    rest: Range<u64>,
    /// Some bytes of the file, and where they begin.
    window: (u64, Vec<u8>),
    /// The bytes so far that belong to no intact record.
    damaged: u64,
}

impl Scan {
    pub(super) fn open(path: &Path, part: Range<u64>) -> io::Result<Self> {
        let file = File::open(path)?;
        Ok(Self { path: path.to_owned(), file, rest: part, window: (0, Vec::new()), damaged: 0 })
    }

    pub(super) fn next_record(&mut self) -> io::Result<Option<Record<'_>>> {
        for offset in self.rest.clone() {
            let is_after_damage = self.damaged > 0 || offset > self.rest.start;
            let Some((key, block)) = parse(self.bytes_at(offset)?) else { continue };
            if is_after_damage && !matches(key, block) {
                continue;
            }
            let key_length = key.len();
            let length = HEADER + key.len() + block.len();
            self.damaged += offset - self.rest.start;
            self.rest.start = offset + length as u64;
            let (key, block) = self.bytes_at(offset)?[HEADER..length].split_at(key_length);
            return Ok(Some(Record { offset, key, block }));
        }
        Ok(None)
    }

    /// Cuts off a record of which only the beginning was written, and syncs the pack. Returns its length, and whether
    /// it is damaged.
    pub(super) fn finish(mut self) -> io::Result<(u64, bool)> {
        let Range { start, mut end } = self.rest;
        let is_torn = self.is_torn()?;
        if start < end && is_torn {
            tracing::warn!(target: "node", file = %self.path.display(), bytes = end - start, "cutting off an incomplete record at the end of a pack");
            File::options().write(true).open(&self.path)?.set_len(start)?;
            end = start;
        }
        let bytes = self.damaged + (end - start);
        if bytes > 0 {
            tracing::warn!(target: "node", file = %self.path.display(), bytes, "a part of a pack is damaged; the blocks before and after it are kept");
        }
        self.file.sync_data().map(|()| (end, bytes > 0))
    }

    /// Counts the bytes that belong to no intact record, after the last record was read. It changes nothing. A record of which
    /// only the beginning is there does not count, because the copy of a running node may end so.
    pub(super) fn damaged_bytes(mut self) -> io::Result<u64> {
        let at_end = if self.is_torn()? { 0 } else { self.rest.end - self.rest.start };
        Ok(self.damaged + at_end)
    }

    fn is_torn(&mut self) -> io::Result<bool> {
        let rest = self.bytes_at(self.rest.start)?;
        Ok(lengths(rest).map_or(rest.len() < HEADER, |(key, block)| rest.len() < HEADER + key + block))
    }

    /// Returns the bytes from `offset` on: enough for any record, or all that are left.
    fn bytes_at(&mut self, offset: u64) -> io::Result<&[u8]> {
        let (start, bytes) = &mut self.window;
        if offset < *start
            || (offset + LONGEST_RECORD as u64).min(self.rest.end) > *start + bytes.len() as u64
        {
            *start = offset;
            bytes.resize((self.rest.end - offset).min(4 * LONGEST_RECORD as u64) as usize, 0);
            if self.file.read_exact_at(bytes, offset).is_err() {
                for (piece, at) in bytes.chunks_mut(SECTOR).zip((offset..).step_by(SECTOR)) {
                    match self.file.read_exact_at(piece, at) {
                        Err(error) if pack_file::is_damage(&error) => piece.fill(0),
                        other => other?,
                    }
                }
            }
        }
        Ok(&bytes[(offset - *start) as usize..])
    }
}

/// Reads the lengths of multihash and block from a header, if a record can have them.
fn lengths(record: &[u8]) -> Option<(usize, usize)> {
    let [key, a, b, c, d, ..] = *record.first_chunk::<HEADER>()?;
    let block = u32::from_le_bytes([a, b, c, d]) as usize;
    (key > 0 && block <= MAX_BLOCK).then_some((key.into(), block))
}

/// Checks a block against its multihash. A record that was searched for may be the inside of a block, where anybody could have
/// put one with a right checksum.
pub(super) fn matches(key: &[u8], block: &[u8]) -> bool {
    rows::cid_of(key).is_ok_and(|cid| cid_format::match_each([(&cid, block)]) == [true])
}

/// Returns the multihash and the block of the record at the start of `bytes`, if that is intact.
pub(super) fn parse(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (key_length, length) = lengths(bytes)?;
    let (head, block) = bytes.get(..HEADER + key_length + length)?.split_at(HEADER + key_length);
    let key = &head[HEADER..];
    // The cheap test first: after damage, every byte is tried as the start of a record.
    let is_multihash = Multihash::<64>::from_bytes(key).is_ok_and(|hash| hash.encoded_len() == key.len());
    (is_multihash && head == pack_file::head(key, block)).then_some((key, block))
}
