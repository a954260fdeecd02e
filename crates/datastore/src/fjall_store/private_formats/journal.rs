//! Validates fjall's journal before the database is opened.
//!
//! On an unreadable batch, fjall sometimes refuses to open, and sometimes silently drops that batch and all later ones.
//! Either can be wrong, so this module first classifies the bytes after the last valid batch:
//!
//! * If they could be an unsynced write, they are truncated. No caller was told that such a write is durable.
//! * If they are known to have been synced, the journal is reported as corrupt. This is known from later batches, each
//!   of which records the last commit synced before it ([`CommitMarker`]).
//!
//! Format: files `<number>.jnl`, of which the engine writes to the one with the highest number. Each has batches, then
//! zeros up to its full length. A batch is a start entry, items, and an end entry with the checksum of the items.

mod batch_reader;
mod folder;
mod rescue;

use crate::fjall_store::commit_marker::CommitMarker;
use batch_reader::{BatchReader, Next};
use cluster_core::ports::datastore::StoreError;
use std::fs::{File, OpenOptions};
use std::io::{BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

pub(crate) use folder::list;

/// The result of scanning one journal file.
struct Scanned {
    path: PathBuf,
    first: Option<CommitMarker>,
    last: Option<CommitMarker>,
    valid_len: u64,
    len: u64,
    tail: Tail,
}

enum Tail {
    /// Only zero padding, if anything, follows the last valid batch.
    Clean,
    /// The data from offset `valid_len` onwards is not a valid batch.
    Garbage,
}

/// Validates every journal file in `folder`, and truncates any data after the last valid batch. Returns the marker of
/// that batch.
///
/// # Errors
/// [`StoreError::Damaged`], naming the file, if a batch that was synced is unreadable.
pub(in crate::fjall_store) fn cut_torn_end(folder: &Path) -> Result<Option<CommitMarker>, StoreError> {
    let files = folder::list(folder)?;
    let mut scans = Vec::with_capacity(files.len());
    for path in files {
        scans.push(scan(path)?);
    }
    let mut last = None;
    for (index, scanned) in scans.iter().enumerate() {
        last = scanned.last.or(last);
        if matches!(scanned.tail, Tail::Garbage) {
            let later_batches = scans[index + 1..].iter().any(|later| later.first.is_some());
            let sealed = index + 1 < scans.len();
            check_tail_is_unsynced(scanned, last.map(|marker| marker.number), sealed, later_batches)?;
        }
    }
    check_sequence(&scans)?;
    for (index, scanned) in scans.iter().enumerate() {
        let active = index + 1 == scans.len();
        if matches!(scanned.tail, Tail::Garbage) || active && scanned.len > scanned.valid_len {
            cut(scanned)?;
        }
    }
    Ok(last)
}

/// Checks that commit numbers are consecutive across the journals. A gap means that a file is missing or was replaced.
fn check_sequence(scans: &[Scanned]) -> Result<(), StoreError> {
    let mut previous: Option<CommitMarker> = None;
    for scanned in scans {
        if let (Some(before), Some(first)) = (previous, scanned.first)
            && first.number != before.number + 1
        {
            return Err(damaged(
                &scanned.path,
                format!(
                    "it begins with commit {}, but the journal before it ends with commit {}",
                    first.number, before.number
                ),
            ));
        }
        previous = scanned.last.or(previous);
    }
    Ok(())
}

/// Checks whether the unreadable tail of a journal is safe to truncate. It is if it could be an unsynced write;
/// otherwise this returns a corruption error.
fn check_tail_is_unsynced(
    scanned: &Scanned,
    last_number: Option<u64>,
    sealed: bool,
    later_batches: bool,
) -> Result<(), StoreError> {
    let tail = read_tail(scanned)?;
    if later_batches {
        return Err(damaged(
            &scanned.path,
            format!("the batch at byte {} cannot be read", scanned.valid_len),
        ));
    }
    // fjall syncs ("seals") a journal before starting the next one. So the only legitimate garbage at the end of a
    // sealed journal is the first part of a single batch, left by a failed write. Anything else is corruption.
    if sealed && !rescue::is_beginning_of_a_batch(&tail) {
        return Err(damaged(
            &scanned.path,
            format!(
                "its batch at byte {} cannot be read, although the file was synced before the next journal was begun",
                scanned.valid_len
            ),
        ));
    }
    let unreadable = last_number.map_or(1, |number| number + 1);
    if let Some(witness) = rescue::find_later_batches(&tail).find(|marker| marker.synced >= unreadable) {
        return Err(damaged(
            &scanned.path,
            format!(
                "the batch at byte {} cannot be read, although it was synced before commit {}",
                scanned.valid_len, witness.number
            ),
        ));
    }
    Ok(())
}

/// Reads all batches of a file.
fn scan(path: PathBuf) -> Result<Scanned, StoreError> {
    let read = |error| StoreError::io("read", &path, error);
    let file = File::open(&path).map_err(read)?;
    let len = file.metadata().map_err(read)?.len();
    let mut reader = BatchReader::new(BufReader::with_capacity(256 * 1024, &file), len);
    let mut first = None;
    let mut last = None::<CommitMarker>;
    let tail = loop {
        match reader.next().map_err(read)? {
            Next::Batch(Some(marker)) if last.is_none_or(|before| before.number + 1 == marker.number) => {
                first = first.or(Some(marker));
                last = Some(marker);
            }
            Next::Batch(marker) => {
                let found = marker.map_or("no commit number".to_owned(), |m| format!("commit {}", m.number));
                return Err(damaged(
                    &path,
                    format!(
                        "the batch that ends at byte {} does not follow the one before it: it has {found}",
                        reader.valid_len()
                    ),
                ));
            }
            Next::Zeroes => break Tail::Clean,
            Next::Invalid => break Tail::Garbage,
        }
    };
    let valid_len = reader.valid_len();
    let tail = match tail {
        Tail::Clean if !only_zeroes(&file, valid_len).map_err(read)? => Tail::Garbage,
        other => other,
    };
    Ok(Scanned { path, first, last, valid_len, len, tail })
}

fn only_zeroes(mut file: &File, from: u64) -> std::io::Result<bool> {
    file.seek(SeekFrom::Start(from))?;
    let zeroes = vec![0; 256 * 1024];
    let mut chunk = zeroes.clone();
    loop {
        match file.read(&mut chunk)? {
            0 => return Ok(true),
            n if chunk[..n] != zeroes[..n] => return Ok(false),
            _ => {}
        }
    }
}

fn read_tail(scanned: &Scanned) -> Result<Vec<u8>, StoreError> {
    let read = |error| StoreError::io("read", &scanned.path, error);
    let mut file = File::open(&scanned.path).map_err(read)?;
    file.seek(SeekFrom::Start(scanned.valid_len)).map_err(read)?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail).map_err(read)?;
    Ok(tail)
}

fn cut(scanned: &Scanned) -> Result<(), StoreError> {
    if matches!(scanned.tail, Tail::Garbage) {
        tracing::warn!(
            journal = %scanned.path.display(),
            at = scanned.valid_len,
            last_commit = scanned.last.map(|marker| marker.number),
            "discarding an incomplete write at the end of the store's journal; it was never synced to disk"
        );
    }
    truncate(&scanned.path, scanned.valid_len)
}

/// Truncates the journal at `path` to `len` bytes and syncs it.
pub(crate) fn truncate(path: &Path, len: u64) -> Result<(), StoreError> {
    let file = OpenOptions::new().write(true).open(path);
    file.and_then(|file| {
        file.set_len(len)?;
        file.sync_all()
    })
    .map_err(|error| StoreError::io("cut", path, error))
}

fn damaged(path: &Path, detail: String) -> StoreError {
    StoreError::Damaged { path: path.to_owned(), detail }
}

#[cfg(test)]
mod tests;
