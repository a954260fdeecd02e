//! `state backup`: copies the whole store, including the consensus history, for later use by `state restore`.

use crate::{
    BackupError, BesideGo, OpenedState, StateError,
    backup_files::{Checksummed, FORMAT, MANIFEST, Manifest, ManifestFile, ROWS, write_row},
    left_behind::{self, Stored},
    progress::Progress,
};
use cluster_config::Prepared;
use cluster_core::{
    pinset::{events, format, store_origin::ORIGIN_KEY},
    ports::datastore::{Cursor, Datastore, Tree},
};
use cluster_runtime::{PRIVATE, make_private_folder, now, replace_file};
use std::{
    fs::{self, OpenOptions},
    io::{self, BufWriter, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

/// Rows read at a time. Kept small, because a row may hold a block of several megabytes.
const PAGE: usize = 64;

/// Size of the write buffer, in bytes.
const BUFFER: usize = 1 << 20;

pub(crate) fn run(prepared: &Prepared, folder: &Path) -> Result<(), StateError> {
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let failed = |source| StateError::File { action: "write", path: folder.to_owned(), source };
    make_private_folder(folder).map_err(failed)?;
    if fs::read_dir(folder).map_err(failed)?.next().is_some() {
        return Err(BackupError::NotEmpty { path: folder.to_owned() }.into());
    }
    cluster_runtime::keep_folder_private(folder);
    let path = folder.join(ROWS);
    let (rows, file) = write_rows(&*opened.store, &path).inspect_err(|_| {
        // Best-effort cleanup: without a manifest, a leftover file cannot be mistaken for a backup.
        let _ = fs::remove_file(&path);
    })?;
    let stored = Stored::read(&*opened.store)?;
    opened.store.close()?;
    let size = file.size;
    let manifest = Manifest {
        format: FORMAT,
        store_format: format::FORMAT,
        written_by: concat!("cluster-service ", env!("CARGO_PKG_VERSION")).to_owned(),
        created_unix_ms: now().0,
        peer: prepared.identity.id().to_string(),
        rows,
        files: vec![file],
    };
    let mut text = serde_json::to_vec_pretty(&manifest).map_err(|error| failed(error.into()))?;
    text.push(b'\n');
    replace_file(&folder.join(MANIFEST), PRIVATE, &text).map_err(failed)?;
    left_behind::after_store_backup(&stored, &prepared.config);
    tracing::info!(target: "service", rows, bytes = size, "state backed up");
    Ok(())
}

fn write_rows(store: &dyn Datastore, path: &Path) -> Result<(u64, ManifestFile), StateError> {
    let failed = |source: io::Error| StateError::File { action: "write", path: path.to_owned(), source };
    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).map_err(failed)?;
    let mut out = Checksummed::new(BufWriter::with_capacity(BUFFER, file));
    let progress = Progress::of_rows("backing up");
    let snapshot = store.long_snapshot()?;
    let mut count = 0;
    for tree in Tree::ALL {
        let mut cursor = Cursor::all(tree);
        while !cursor.is_done() {
            for row in cursor.next_page_of(&*snapshot, PAGE)? {
                // Skip the row with the ID of the pinset's change feed. A restored store then gets a new ID,
                // which tells clients that their old feed positions are invalid. It gets its own origin too.
                if events::is_history(tree, &row.0) || (tree == Tree::Meta && row.0 == ORIGIN_KEY) {
                    continue;
                }
                write_row(&mut out, tree, &row).map_err(failed)?;
                count += 1;
                progress.advance(1);
            }
        }
    }
    out.flush().map_err(failed)?;
    out.inner().get_ref().sync_all().map_err(failed)?;
    Ok((count, out.into_file(ROWS)))
}
