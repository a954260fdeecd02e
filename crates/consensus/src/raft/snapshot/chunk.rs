//! A chunk of a snapshot: all rows in one range of keys.

use cluster_core::{
    PinKey,
    pinset::{RowReader, RowWriter, stored_pin},
    ports::datastore::{Row, Tree},
    tables::stored,
};
use sha2::{Digest as _, Sha256};

const VERSION: u8 = 1;

/// Hard limit on a chunk's size in bytes. The target size is much smaller, but a large last row can overshoot it.
pub const MAX_CHUNK: usize = 2 * 1024 * 1024;

/// The end of the last chunk of [`Section::Requests`] if the snapshot goes on. No key is greater.
pub(super) const TABLES_FOLLOW: &[u8] = &[0xff];

/// Length of a chunk's trailing checksum, in bytes.
const CHECKSUM: usize = 16;

/// The checksum at the end of a chunk.
pub type Sum = [u8; CHECKSUM];

/// A tree (table) of the store that is included in snapshots. All other trees are peer-specific or derived from these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    /// The pinset.
    Pins,
    /// The results of client requests that carried a request ID, kept so that members can detect retries.
    Requests,
    /// The tables and their floors. A snapshot without any leaves this section out.
    Tables,
}

impl Section {
    /// All sections, in the order in which they appear in a snapshot.
    pub const ALL: [Self; 3] = [Self::Pins, Self::Requests, Self::Tables];

    /// Returns the tree of the store that holds the rows of this section.
    pub fn tree(self) -> Tree {
        match self {
            Self::Pins => Tree::Pins,
            Self::Requests => Tree::Requests,
            Self::Tables => Tree::Tables,
        }
    }
}

/// The start of a chunk's key range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// The section that the chunk is a part of.
    pub section: Section,
    /// The chunk begins after this key. Empty at the beginning of the section.
    pub after: Vec<u8>,
}

impl Place {
    /// The beginning of a snapshot.
    pub const FIRST: Self = Self { section: Section::ALL[0], after: Vec::new() };

    /// Returns the start of the next chunk, given that this chunk ends at `upto`. Returns `None` at the end of the
    /// snapshot.
    fn following(&self, upto: Option<&[u8]>) -> Option<Self> {
        let start = |section| Some(Self { section, after: Vec::new() });
        match (self.section, upto) {
            (Section::Pins, None) => start(Section::Requests),
            (Section::Requests, Some(TABLES_FOLLOW)) => start(Section::Tables),
            (section, Some(upto)) => Some(Self { section, after: upto.to_vec() }),
            (_, None) => None,
        }
    }
}

/// A piece of a snapshot: all rows of one section with keys in `(place.after, upto]`, sorted by key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chunk {
    /// Where the range of the chunk begins.
    pub place: Place,
    /// Inclusive end of the key range, or `None` if the chunk extends to the end of its section.
    pub upto: Option<Vec<u8>>,
    /// The rows, each with its key.
    pub rows: Vec<Row>,
}

/// An error from decoding a [`Chunk`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// The checksum is wrong.
    #[error("a part of a snapshot is damaged")]
    Checksum,
    /// The chunk is malformed, or has rows that are invalid for its [`Section`].
    #[error("a part of a snapshot cannot be read")]
    Unreadable,
}

/// Identifies a chunk by its key range and checksum. Chunks with equal `ChunkName`s have the same content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChunkName {
    /// Where the range of the chunk begins.
    pub place: Place,
    /// Inclusive end of the key range, or `None` if the chunk extends to the end of its section.
    pub upto: Option<Vec<u8>>,
    /// The checksum at the end of the encoded chunk.
    pub sum: Sum,
}

impl ChunkName {
    pub(in crate::raft) fn write(&self, row: RowWriter) -> RowWriter {
        write_range(row, &self.place, self.upto.as_deref()).raw(&self.sum)
    }

    pub(in crate::raft) fn read(row: &mut RowReader<'_>) -> Option<Self> {
        let (place, upto) = read_range(row)?;
        if upto.as_ref().is_some_and(|upto| *upto <= place.after) {
            return None;
        }
        Some(Self { place, upto, sum: row.fixed(CHECKSUM)?.try_into().ok()? })
    }
}

fn write_range(row: RowWriter, place: &Place, upto: Option<&[u8]>) -> RowWriter {
    let row = row.byte(place.section as u8).bytes(&place.after);
    match upto {
        Some(key) => row.byte(1).bytes(key),
        None => row.byte(0),
    }
}

fn read_range(row: &mut RowReader<'_>) -> Option<(Place, Option<Vec<u8>>)> {
    let number = row.byte()?;
    let section = Section::ALL.into_iter().find(|section| *section as u8 == number)?;
    let after = row.bytes()?.to_vec();
    let upto = match row.byte()? {
        0 => None,
        1 => Some(row.bytes()?.to_vec()),
        _ => return None,
    };
    Some((Place { section, after }, upto))
}

fn checksum(bytes: &[u8]) -> Sum {
    let mut sum = [0; CHECKSUM];
    sum.copy_from_slice(&Sha256::digest(bytes)[..CHECKSUM]);
    sum
}

/// Returns the checksum at the end of a chunk, without checking it.
pub(in crate::raft) fn sum_of(chunk: &[u8]) -> Sum {
    chunk.last_chunk().copied().unwrap_or_default()
}

/// Appends the checksum to a body.
pub(in crate::raft) fn sealed(body: &[u8]) -> Vec<u8> {
    [body, &checksum(body)].concat()
}

impl Chunk {
    /// Encodes the chunk with its checksum.
    pub fn encode(&self) -> Vec<u8> {
        let mut row = write_range(RowWriter::new(VERSION), &self.place, self.upto.as_deref());
        row = row.int(self.rows.len() as u64);
        for (key, value) in &self.rows {
            row = row.bytes(key).bytes(value);
        }
        sealed(&row.finish())
    }

    /// Decodes a chunk and checks that its rows can be stored.
    ///
    /// # Errors
    /// When the bytes are damaged or are not a chunk.
    pub fn decode(bytes: &[u8]) -> Result<Self, ChunkError> {
        let body = bytes.len().checked_sub(CHECKSUM).filter(|_| bytes.len() <= MAX_CHUNK);
        let (body, sum) = bytes.split_at(body.ok_or(ChunkError::Unreadable)?);
        if checksum(body) != sum {
            return Err(ChunkError::Checksum);
        }
        let chunk = RowReader::new(body, VERSION).and_then(read).ok_or(ChunkError::Unreadable)?;
        if chunk.is_sound() { Ok(chunk) } else { Err(ChunkError::Unreadable) }
    }

    /// Returns whether the rows are sorted, lie within the chunk's key range, and are valid for its [`Section`].
    fn is_sound(&self) -> bool {
        let mut before: &[u8] = &self.place.after;
        for whole @ (key, row) in &self.rows {
            let is_row = match self.place.section {
                Section::Pins => PinKey::from_bytes(key).is_ok() && row.first() == Some(&stored_pin::VERSION),
                Section::Requests => matches!(key.first(), Some(b'r' | b't')),
                Section::Tables => stored::is_sound(whole),
            };
            if !is_row || key.as_slice() <= before {
                return false;
            }
            before = key;
        }
        self.upto.as_deref().is_none_or(|upto| before <= upto && self.place.after.as_slice() < upto)
    }

    /// Returns where the next chunk begins, or `None` if this is the snapshot's last chunk.
    pub fn following(&self) -> Option<Place> {
        self.place.following(self.upto.as_deref())
    }

    /// Splits the chunk after `key`, which must be in its range. Returns the second part.
    pub fn split_behind(&mut self, key: &[u8]) -> Self {
        let at = self.rows.partition_point(|(row, _)| row.as_slice() <= key);
        let rest = Self {
            place: Place { section: self.place.section, after: key.to_vec() },
            upto: self.upto.replace(key.to_vec()),
            rows: self.rows.split_off(at),
        };
        debug_assert!(rest.is_sound());
        rest
    }
}

fn read(mut row: RowReader<'_>) -> Option<Chunk> {
    let (place, upto) = read_range(&mut row)?;
    let count = row.int()?;
    let mut rows = Vec::new();
    for _ in 0..count {
        rows.push((row.bytes()?.to_vec(), row.bytes()?.to_vec()));
    }
    row.is_empty().then_some(Chunk { place, upto, rows })
}

/// The hash of all chunks of a snapshot, in their order.
#[derive(Debug, Clone, Default)]
pub struct Digest(Sha256);

impl Digest {
    /// Adds the checksum of the next chunk.
    pub fn add(&mut self, sum: Sum) {
        self.0.update(sum);
    }

    /// Returns the hash of all checksums that were added.
    pub fn finish(self) -> [u8; 32] {
        self.0.finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u8) -> Vec<u8> {
        vec![1, 0x55, 0, 1, number]
    }

    fn chunk() -> Chunk {
        let rows = [3, 5, 9].map(|number| (key(number), vec![stored_pin::VERSION, number]));
        let place = Place { section: Section::Pins, after: key(2) };
        Chunk { place, upto: Some(key(9)), rows: rows.to_vec() }
    }

    #[test]
    fn what_is_written_is_read() {
        let requests = Chunk {
            place: Place { section: Section::Requests, after: Vec::new() },
            upto: None,
            rows: vec![(b"rid".to_vec(), vec![1, 2])],
        };
        for chunk in [chunk(), requests] {
            assert_eq!(Chunk::decode(&chunk.encode()), Ok(chunk));
        }
    }

    #[test]
    fn a_changed_byte_is_noticed() {
        let bytes = chunk().encode();
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 0x10;
            assert_eq!(Chunk::decode(&changed), Err(ChunkError::Checksum), "byte {at}");
            assert!(Chunk::decode(&bytes[..at]).is_err(), "the first {at} bytes");
        }
    }

    #[test]
    fn rows_out_of_place_are_refused() {
        let with = |change: fn(&mut Chunk)| {
            let mut chunk = chunk();
            change(&mut chunk);
            Chunk::decode(&chunk.encode())
        };
        assert_eq!(with(|c| c.rows.swap(0, 1)), Err(ChunkError::Unreadable));
        assert_eq!(with(|c| c.place.after = key(3)), Err(ChunkError::Unreadable));
        assert_eq!(with(|c| c.upto = Some(key(8))), Err(ChunkError::Unreadable));
        assert_eq!(with(|c| c.rows[0].0 = vec![7]), Err(ChunkError::Unreadable));
        assert_eq!(with(|c| c.rows[0].1.clear()), Err(ChunkError::Unreadable));
        assert!(with(|c| c.upto = None).is_ok());
    }

    #[test]
    fn a_chunk_is_cut_in_two() {
        for (cut, left) in [(3, 1), (4, 1), (8, 2)] {
            let mut first = chunk();
            let rest = first.split_behind(&key(cut));
            assert_eq!((first.rows.len(), rest.rows.len()), (left, 3 - left));
            assert_eq!((first.upto.clone(), first.following()), (Some(key(cut)), Some(rest.place)));
            assert_eq!(rest.upto, Some(key(9)));
        }
    }
}
