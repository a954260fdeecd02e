//! An external merge sort: sorts any number of rows by their key, in little memory.
//!
//! Sorted runs of rows go into one temporary file, and are merged when read. The file has no name, so a crash leaves
//! nothing behind.

use cluster_core::PinKey;
use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    error::Error,
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write},
    ops::Range,
    path::PathBuf,
    sync::Arc,
    vec,
};

/// Rows are kept in memory until they take this many bytes. Then they are written to the file, as one run.
const RUN_BYTES: usize = 2 * 1024 * 1024;

/// Each run is an eighth longer than the one before, up to this size, because merging needs memory for every run.
const MAX_RUN_BYTES: usize = 8 * 1024 * 1024;

/// Size of the buffer through which a run is read or written.
const BUFFER: usize = 16 * 1024;

/// A key, by default that of a pin, and any bytes that belong to it.
pub type KeyedRow<K = PinKey> = (K, Vec<u8>);

/// A key that can be written to the file and read again.
pub trait SortKey: Ord + AsRef<[u8]> + TryFrom<Vec<u8>, Error: Error + Send + Sync + 'static> {}

impl SortKey for PinKey {}
impl SortKey for Vec<u8> {}

/// Collects the rows to sort. Its methods block.
#[derive(Debug)]
pub struct Sorter<K = PinKey> {
    folder: PathBuf,
    run_bytes: usize,
    /// The rows that are not in the file.
    rows: Vec<KeyedRow<K>>,
    /// The memory that `rows` takes.
    bytes: usize,
    /// `None` until the first run is written.
    file: Option<Arc<File>>,
    /// The runs in the file, oldest first.
    runs: Vec<Run<K>>,
}

impl<K: SortKey> Sorter<K> {
    /// Creates a sorter that keeps its file, if it needs one, in `folder`.
    pub fn new(folder: PathBuf) -> Self {
        Self { folder, run_bytes: RUN_BYTES, rows: Vec::new(), bytes: 0, file: None, runs: Vec::new() }
    }

    /// Adds a row. It replaces an earlier row with the same key.
    ///
    /// # Errors
    /// When the file cannot be written. The sorter is of no use after that.
    pub fn add(&mut self, row: KeyedRow<K>) -> io::Result<()> {
        self.bytes += size_of::<KeyedRow<K>>() + row.0.as_ref().len() + row.1.len();
        self.rows.push(row);
        if self.bytes < self.run_bytes { Ok(()) } else { self.write_run() }
    }

    /// Ends the input, and returns the rows in key order.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn finish(mut self) -> io::Result<SortedRows<K>> {
        self.rows.sort_by(|a, b| a.0.cmp(&b.0));
        self.runs.push(Run::InMemory { rows: self.rows.into_iter(), value: Vec::new() });
        let mut sorted = SortedRows { runs: self.runs, heads: BinaryHeap::new() };
        (0..sorted.runs.len()).try_for_each(|run| sorted.advance(run))?;
        Ok(sorted)
    }

    fn write_run(&mut self) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(Arc::new(tempfile::tempfile_in(&self.folder)?)),
        };
        self.rows.sort_by(|a, b| a.0.cmp(&b.0));
        self.bytes = 0;
        self.run_bytes = (self.run_bytes + self.run_bytes / 8).min(MAX_RUN_BYTES);
        let mut out = BufWriter::with_capacity(BUFFER, &**file);
        let start = out.stream_position()?;
        for (key, row) in self.rows.drain(..) {
            for part in [key.as_ref(), &row] {
                out.write_all(&u32::try_from(part.len()).map_err(io::Error::other)?.to_be_bytes())?;
                out.write_all(part)?;
            }
        }
        // This also flushes the buffer.
        let end = out.stream_position()?;
        let section = Section { file: file.clone(), unread: start..end };
        self.runs.push(Run::InFile(BufReader::with_capacity(BUFFER, section)));
        Ok(())
    }
}

/// The rows of a [`Sorter`] in key order, one for each key. Reading them blocks.
#[derive(Debug)]
pub struct SortedRows<K = PinKey> {
    runs: Vec<Run<K>>,
    /// The next key of each run, with the number of the run. Of equal keys, that of the older run comes first.
    heads: BinaryHeap<Reverse<(K, usize)>>,
}

impl<K: SortKey> SortedRows<K> {
    fn advance(&mut self, run: usize) -> io::Result<()> {
        let head = self.runs[run].next_key()?;
        self.heads.extend(head.map(|key| Reverse((key, run))));
        Ok(())
    }

    fn next_row(&mut self) -> io::Result<Option<KeyedRow<K>>> {
        while let Some(Reverse((key, run))) = self.heads.pop() {
            let value = self.runs[run].value()?;
            self.advance(run)?;
            let is_replaced = self.heads.peek().is_some_and(|Reverse((next, _))| *next == key);
            if !is_replaced {
                return Ok(Some((key, value)));
            }
        }
        Ok(None)
    }
}

impl<K: SortKey> Iterator for SortedRows<K> {
    type Item = io::Result<KeyedRow<K>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_row().inspect_err(|_| self.heads.clear()).transpose()
    }
}

/// Rows in key order. Rows with the same key are in the order in which they were added.
#[derive(Debug)]
enum Run<K> {
    InFile(BufReader<Section>),
    InMemory { rows: vec::IntoIter<KeyedRow<K>>, value: Vec<u8> },
}

impl<K: SortKey> Run<K> {
    /// Reads the next key. Its value stays in the file until it is needed, because values may be large.
    fn next_key(&mut self) -> io::Result<Option<K>> {
        match self {
            Self::InFile(file) => {
                if file.fill_buf()?.is_empty() {
                    return Ok(None);
                }
                K::try_from(read_part(file)?).map(Some).map_err(io::Error::other)
            }
            Self::InMemory { rows, value } => Ok(rows.next().map(|(key, next)| {
                *value = next;
                key
            })),
        }
    }

    /// Reads the value of the last key. Call this once after each key.
    fn value(&mut self) -> io::Result<Vec<u8>> {
        match self {
            Self::InFile(file) => read_part(file),
            Self::InMemory { value, .. } => Ok(std::mem::take(value)),
        }
    }
}

fn read_part(file: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    file.read_exact(&mut length)?;
    let mut part = vec![0; u32::from_be_bytes(length) as usize];
    file.read_exact(&mut part)?;
    Ok(part)
}

/// The part of the file that holds one run. All runs share one file, because a process may open only so many.
#[derive(Debug)]
struct Section {
    file: Arc<File>,
    unread: Range<u64>,
}

impl Read for Section {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut file = &*self.file;
        file.seek(SeekFrom::Start(self.unread.start))?;
        let length = file.take(self.unread.end - self.unread.start).read(buffer)?;
        self.unread.start += length as u64;
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn row(number: u32) -> KeyedRow {
        let key = PinKey::from_bytes(&[1, 0x55, 0, 1, (number * number % 251) as u8]).unwrap();
        (key, number.to_be_bytes().repeat(number as usize % 50))
    }

    #[test]
    fn rows_come_in_key_order_and_the_last_of_a_key_counts() {
        for run_bytes in [1, 1000, 5 * BUFFER, RUN_BYTES] {
            for count in [0, 1, 2000] {
                let folder = tempfile::tempdir().unwrap();
                let mut sorter = Sorter { run_bytes, ..Sorter::new(folder.path().to_owned()) };
                (0..count).for_each(|number| sorter.add(row(number)).unwrap());
                assert!(sorter.bytes < sorter.run_bytes);
                assert_eq!(folder.path().read_dir().unwrap().count(), 0, "the file has no name");
                let mut expected = BTreeMap::new();
                expected.extend((0..count).map(row));
                let sorted: Vec<_> = sorter.finish().unwrap().map(Result::unwrap).collect();
                assert_eq!(sorted, Vec::from_iter(expected), "{count} rows, runs of {run_bytes} bytes");
            }
        }
    }

    #[test]
    fn only_many_rows_need_the_folder() {
        let parent = tempfile::tempdir().unwrap();
        let mut sorter = Sorter { run_bytes: 1000, ..Sorter::new(parent.path().join("missing")) };
        sorter.add(row(0)).unwrap();
        let error = (1..100).try_for_each(|number| sorter.add(row(number))).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }
}
