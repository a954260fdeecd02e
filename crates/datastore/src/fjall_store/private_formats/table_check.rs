//! Validates fjall's SSTables and table lists (manifests) before the database is opened.
//!
//! fjall verifies a table's rows as it reads them, but trusts each keyspace's table list and the table of contents at
//! the end of each file. One corrupt byte there can make it allocate gigabytes or use the wrong tables. This check
//! reads only those parts, so it is fast.
//!
//! Format: each table and each list is a file that ends with a table of contents and a trailer: magic (4 bytes),
//! version (1), kind of checksum (1), xxh3-128 of the table of contents (16), its position (8), its length (8). The
//! file `current` has the number of the valid list (8), the list's xxh3-128 (16), and the kind of checksum (1). Numbers
//! are little-endian. Files that belong to no valid list are left from a crash. They are not checked, because the
//! engine removes them.

use crate::durable_file;
use bytes::Buf as _;
use cluster_core::ports::datastore::StoreError;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;
use xxhash_rust::xxh3::xxh3_128;

/// Length of the trailer at the end of a table, in bytes.
const TRAILER_LEN: u64 = 38;

/// Sanity limit on the size of a fjall file's table of contents, which is normally a few hundred bytes.
const LONGEST_CONTENTS: u64 = 1024 * 1024;

/// Verifies the table list of every keyspace in `folder`, and the table of contents of every listed SSTable.
///
/// # Errors
/// [`StoreError::Damaged`], naming the file.
pub(crate) fn check(folder: &Path) -> Result<(), StoreError> {
    for keyspace in durable_file::entries(&folder.join("keyspaces"))? {
        for number in tables_of(&keyspace)? {
            let table = keyspace.join("tables").join(number.to_string());
            if !check_contents(&table).map_err(|error| damaged_or(error, &table))? {
                return Err(damaged(&table, "the checksum of its table of contents is wrong"));
            }
        }
    }
    Ok(())
}

/// Returns whether any keyspace has an SSTable, ignoring fjall's internal keyspace 0.
pub(crate) fn holds_tables(database: &Path) -> Result<bool, StoreError> {
    let keyspaces = database.join("keyspaces");
    for keyspace in durable_file::entries(&keyspaces)? {
        let is_own = keyspace.file_name().is_some_and(|name| name == "0");
        if !is_own && !durable_file::entries(&keyspace.join("tables"))?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Verifies the table list that the keyspace's `current` file points to, and returns the SSTable IDs in it. A keyspace
/// without a list was never fully created, and fjall removes it.
fn tables_of(keyspace: &Path) -> Result<Vec<u64>, StoreError> {
    let current = keyspace.join("current");
    let bytes = match fs::read(&current) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(StoreError::io("read", current, error)),
    };
    let Some((number, rest)) = bytes.split_first_chunk::<8>() else {
        return Err(damaged(&current, "the file is too short"));
    };
    let list = keyspace.join(format!("v{}", u64::from_le_bytes(*number)));
    let content = fs::read(&list).map_err(|error| damaged_or(error, &list))?;
    let expected = rest.split_first_chunk::<16>().map(|(checksum, _)| u128::from_le_bytes(*checksum));
    if expected != Some(xxh3_128(&content)) {
        return Err(damaged(&list, "its checksum is wrong"));
    }
    listed_tables(&content).ok_or_else(|| damaged(&list, "it is not a list of tables"))
}

/// Returns the numbers of the tables in a list whose checksum is right; `None` if its format is unknown.
///
/// The section `tables` has the number of levels (u8), for each level the number of runs (u8), and for each run the
/// number of tables (u32) and the tables. A table is its number (u64), kind of checksum (u8), checksum (16 bytes) and
/// sequence number (u64).
fn listed_tables(list: &[u8]) -> Option<Vec<u64>> {
    let start = sfa::Reader::from_reader(&mut io::Cursor::new(list)).ok()?.toc().section(b"tables")?.pos();
    let mut section = list.get(usize::try_from(start).ok()?..)?;
    let mut numbers = Vec::new();
    for _level in 0..section.try_get_u8().ok()? {
        for _run in 0..section.try_get_u8().ok()? {
            for _table in 0..section.try_get_u32_le().ok()? {
                numbers.push(section.try_get_u64_le().ok()?);
                section = section.get(1 + 16 + 8..)?;
            }
        }
    }
    Some(numbers)
}

/// Returns whether the table of contents at the end of `path` has the right checksum. sfa checks that too, but only
/// after it has allocated room for as many sections as the damaged bytes say.
fn check_contents(path: &Path) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let len = file.metadata()?.len();
    let Some(contents_end) = len.checked_sub(TRAILER_LEN) else { return Ok(false) };
    file.seek(SeekFrom::Start(contents_end))?;
    let mut trailer = [0; TRAILER_LEN as usize];
    file.read_exact(&mut trailer)?;
    let (Some(checksum), Some(position)) = (trailer[6..].first_chunk(), trailer[22..].first_chunk()) else {
        return Ok(false);
    };
    let position = u64::from_le_bytes(*position);
    let Some(contents_len) = contents_end.checked_sub(position) else { return Ok(false) };
    if contents_len > LONGEST_CONTENTS {
        return Ok(false);
    }
    file.seek(SeekFrom::Start(position))?;
    let mut contents = Vec::new();
    file.take(contents_len).read_to_end(&mut contents)?;
    Ok(xxh3_128(&contents) == u128::from_le_bytes(*checksum))
}

fn damaged(path: &Path, detail: &str) -> StoreError {
    StoreError::Damaged { path: path.to_owned(), detail: detail.to_owned() }
}

fn damaged_or(error: io::Error, path: &Path) -> StoreError {
    match error.kind() {
        io::ErrorKind::NotFound => damaged(path, "the file is missing"),
        io::ErrorKind::UnexpectedEof => damaged(path, "the file is too short"),
        _ => StoreError::io("read", path, error),
    }
}
