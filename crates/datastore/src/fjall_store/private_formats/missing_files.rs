//! Checks that a store has the files without which fjall would open as if it were empty, or delete rows. Some ways to
//! restore a folder leave out empty files; those are made again (internals/state.md#missing-files).

use super::journal;
use crate::{durable_file, fjall_store::layout::Space};
use cluster_core::ports::datastore::StoreError;
use std::{fs::File, path::Path};

/// Exists while the store is closed and its journal is empty. Holds the journal's name, so that it is not empty itself.
const CLOSED: &str = "CLOSED";

/// Checks the complete store in `folder`, whose engine has its files in `database`.
///
/// # Errors
/// [`StoreError::Damaged`], naming what is missing. Nothing is changed then.
pub(crate) fn check(folder: &Path, database: &Path) -> Result<(), StoreError> {
    // fjall has a keyspace of its own, with the number 0.
    for number in 0..=Space::ALL.len() {
        let path = database.join(format!("keyspaces/{number}/current"));
        if !path.is_file() {
            return Err(StoreError::Damaged { path, detail: "the file is missing".to_owned() });
        }
    }
    if journal::list(database)?.is_empty() {
        let closed = durable_file::read(&folder.join(CLOSED))?;
        let Some(number) = closed.and_then(|name| name.trim_end().strip_suffix(".jnl")?.parse::<u64>().ok())
        else {
            let detail = "its journal, a file such as 0.jnl, is missing. If the restore left out only empty files, create \
                          an empty 0.jnl there";
            return Err(StoreError::Damaged { path: database.to_owned(), detail: detail.to_owned() });
        };
        create_empty(&database.join(format!("{number}.jnl")))?;
    }
    let lock = database.join("lock");
    if lock.exists() { Ok(()) } else { create_empty(&lock) }
}

/// Notes that `journal`, the store's only one, is empty.
pub(crate) fn note_closed(folder: &Path, journal: &Path) {
    let name = journal.file_name().unwrap_or_default().display();
    // Without the note, as on a full disk, a missing journal is refused. No data depends on it.
    _ = durable_file::replace(&folder.join(CLOSED), &format!("{name}\n"));
}

/// Takes back [`note_closed`]. Must be called before the first commit.
pub(crate) fn note_open(folder: &Path) -> Result<(), StoreError> {
    durable_file::remove(&folder.join(CLOSED))
}

fn create_empty(path: &Path) -> Result<(), StoreError> {
    tracing::warn!(file = %path.display(), "an empty file of the store is missing, as after some restores; creating it");
    File::create_new(path).map_err(|error| StoreError::io("create", path, error))?;
    durable_file::sync_parent(path)
}
