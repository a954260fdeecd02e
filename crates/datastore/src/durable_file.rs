//! Crash-safe file system operations. After a power cut, a file that was being replaced has either its old or its new
//! content.

use cluster_core::ports::datastore::StoreError;
use cluster_runtime::{READABLE, replace_file};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Replaces the content of `path` durably: it writes and syncs a temporary file, renames it, and syncs the folder.
pub(crate) fn replace(path: &Path, content: &str) -> Result<(), StoreError> {
    replace_file(path, READABLE, content.as_bytes()).map_err(|error| StoreError::io("write", path, error))
}

/// Reads `path`; `None` when there is no such file.
pub(crate) fn read(path: &Path) -> Result<Option<String>, StoreError> {
    match fs::read(path) {
        Ok(bytes) => match String::from_utf8(bytes) {
            Ok(text) => Ok(Some(text)),
            Err(_) => {
                Err(StoreError::Damaged { path: path.to_owned(), detail: "the file is not text".to_owned() })
            }
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StoreError::io("read", path, error)),
    }
}

/// Renames `path` to `name` within the same folder, and syncs the folder.
pub(crate) fn rename(path: &Path, name: &str) -> Result<(), StoreError> {
    fs::rename(path, path.with_file_name(name)).map_err(|error| StoreError::io("rename", path, error))?;
    sync_parent(path)
}

/// Removes the file `path` if it exists, and syncs its parent folder.
pub(crate) fn remove(path: &Path) -> Result<(), StoreError> {
    match fs::remove_file(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StoreError::io("remove", path, error)),
    }
}

/// Recursively removes the folder `path` if it exists, and syncs its parent folder.
pub(crate) fn remove_folder(path: &Path) -> Result<(), StoreError> {
    match fs::remove_dir_all(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StoreError::io("remove", path, error)),
    }
}

/// Creates a folder and any missing parents, for their owner alone, then syncs its parent so that the directory entry is durable.
pub(crate) fn create_folder(path: &Path) -> Result<(), StoreError> {
    cluster_runtime::make_private_folder(path).map_err(|error| StoreError::io("create", path, error))?;
    sync_parent(path)
}

/// Lists the entries of a folder; empty when there is no such folder.
pub(crate) fn entries(path: &Path) -> Result<Vec<PathBuf>, StoreError> {
    let read = |error| StoreError::io("read", path, error);
    match fs::read_dir(path) {
        Ok(found) => found.map(|entry| entry.map(|entry| entry.path()).map_err(read)).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(read(error)),
    }
}

/// Lists the files in a folder recursively.
pub(crate) fn files_below(path: &Path) -> Result<Vec<PathBuf>, StoreError> {
    let mut files = Vec::new();
    for entry in entries(path)? {
        if entry.is_dir() {
            files.extend(files_below(&entry)?);
        } else {
            files.push(entry);
        }
    }
    Ok(files)
}

/// Syncs a folder, so that its directory entries survive a power cut.
pub(crate) fn sync_folder(path: &Path) -> Result<(), StoreError> {
    File::open(path).and_then(|folder| folder.sync_all()).map_err(|error| StoreError::io("sync", path, error))
}

/// Syncs a folder and its subfolders recursively, so that their directory entries survive a power cut.
pub(crate) fn sync_folders(path: &Path) -> Result<(), StoreError> {
    for entry in entries(path)? {
        if entry.is_dir() {
            sync_folders(&entry)?;
        }
    }
    sync_folder(path)
}

/// Syncs all files and folders under `path`, skipping files that are removed concurrently.
pub(crate) fn sync_all(path: &Path) -> Result<(), StoreError> {
    for entry in entries(path)? {
        if entry.is_dir() {
            sync_all(&entry)?;
            continue;
        }
        match File::open(&entry).and_then(|file| file.sync_all()) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(StoreError::io("sync", entry, error)),
        }
    }
    sync_folder(path)
}

/// Syncs the parent folder, so that the directory entry for `path` is durable.
pub(crate) fn sync_parent(path: &Path) -> Result<(), StoreError> {
    cluster_runtime::sync_parent(path).map_err(|error| StoreError::io("sync", path, error))
}

/// Returns the disk usage of all files under `folder`, in bytes. Holes in sparse files do not count.
pub(crate) fn occupied(folder: &Path) -> Result<u64, StoreError> {
    let mut sum = 0;
    let mut open = vec![folder.to_owned()];
    while let Some(path) = open.pop() {
        let entries = match fs::read_dir(&path) {
            Ok(entries) => entries,
            // The engine may have removed this entry since the folder was listed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(StoreError::io("read", path, error)),
        };
        for entry in entries {
            let entry = entry.map_err(|error| StoreError::io("read", &path, error))?;
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => open.push(entry.path()),
                Ok(metadata) => sum += occupied_by(&metadata),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(StoreError::io("read", entry.path(), error)),
            }
        }
    }
    Ok(sum)
}

/// Returns a file's disk usage, in bytes.
pub(crate) fn occupied_by(metadata: &fs::Metadata) -> u64 {
    metadata.blocks() * 512
}

/// Returns whether `error` indicates a missing or truncated file.
pub(crate) fn is_missing_content(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::InvalidData | io::ErrorKind::NotFound
    )
}
