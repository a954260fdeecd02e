//! A copy of each root of a file system outside the index (reference/files.md#copies). A rebuilt index gets the blocks from
//! the packs, and the pins from the pinset, but nothing else knows a root that is not claimed yet.
//!
//! The copies are not synced, which would slow down each change. One that a power cut has torn or outdated matters only if
//! the index is lost too.

use super::{BlockStore, Cancel, Result, file_failed, rows::NodePin, walk::Visit};
use cluster_core::{
    PinDepth,
    pinset::{RowReader, RowWriter},
    ports::{datastore::Durability, kept_roots::KeptRoot},
};
use cluster_runtime::{PRIVATE, make_private_folder, sync_parent};
use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

const FOLDER: &str = "roots";
const VERSION: u8 = 1;

fn encode(name: &str, root: &KeptRoot) -> Vec<u8> {
    let row =
        RowWriter::new(VERSION).bytes(name.as_bytes()).bytes(&root.cid.to_bytes()).bytes(&root.note).finish();
    [&xxh3_64(&row).to_le_bytes()[..], &row].concat()
}

fn decode(file: &[u8]) -> Option<(String, KeptRoot)> {
    let (checksum, row) = file.split_first_chunk()?;
    let mut row = RowReader::new(row, VERSION).filter(|_| u64::from_le_bytes(*checksum) == xxh3_64(row))?;
    let name = String::from_utf8(row.bytes()?.to_vec()).ok()?;
    Some((name, KeptRoot { cid: row.bytes()?.try_into().ok()?, note: row.bytes()?.to_vec() }))
}

/// Writes in place: after a truncation or a rename, ext4 would go to the disk at once.
fn overwrite(path: &Path, content: &[u8]) -> io::Result<()> {
    let open = || File::options().write(true).create(true).truncate(false).mode(PRIVATE).open(path);
    let file =
        open().or_else(|_| make_private_folder(path.parent().unwrap_or(path)).and_then(|()| open()))?;
    file.write_all_at(content, 0)?;
    file.set_len(content.len() as u64)
}

impl BlockStore {
    fn path_of_copy(&self, name: &str) -> PathBuf {
        self.config.folder.join(FOLDER).join(format!("{:032x}", xxh3_128(name.as_bytes())))
    }

    /// Comes after the root is in the index, so a failure must not fail the change.
    pub(super) fn copy_root(&self, name: &str, root: &KeptRoot) {
        if let Err(error) = overwrite(&self.path_of_copy(name), &encode(name, root)) {
            tracing::debug!(target: "node", %error, "cannot copy the root of a file system");
        }
    }

    /// Comes before the root leaves the index, or the next start would bring it back.
    pub(super) fn remove_copy_of_root(&self, name: &str) -> Result<()> {
        let path = self.path_of_copy(name);
        match fs::remove_file(&path).and_then(|()| sync_parent(&path)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_failed(&path, &error)),
            _ => Ok(()),
        }
    }

    /// Sets the roots that the index lacks, if all their blocks are stored.
    pub(crate) fn restore_roots(&self) -> Result<()> {
        let known = self.roots()?;
        let files = fs::read_dir(self.config.folder.join(FOLDER)).into_iter().flatten().flatten();
        for (name, root) in files.filter_map(|file| decode(&fs::read(file.path()).ok()?)) {
            if known.iter().all(|(other, _)| *other != name) && self.is_whole(&root)? {
                tracing::warn!(target: "node", cid = %root.cid, "the index has lost the root of a file system; going on from its copy");
                self.set_root(&self.begin_upload(), &name, Some(root), Durability::Flushed)?;
            }
        }
        Ok(())
    }

    fn is_whole(&self, root: &KeptRoot) -> Result<bool> {
        let mut is_whole = true;
        self.walk(&NodePin::unfinished(root.cid, PinDepth::RECURSIVE), &Cancel::default(), |visit| {
            is_whole &= !matches!(visit, Visit::Missing { .. });
            Ok(())
        })?;
        Ok(is_whole)
    }
}
