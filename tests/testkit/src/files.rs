//! Files and folders as input for tests.

use crate::kubo::write_random;
use anyhow::Result;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Creates random data at `path`: a single file if `files` is 1, otherwise a folder with that many files.
///
/// # Errors
/// When these cannot be written.
pub fn fill(path: &Path, files: usize, size: u64) -> Result<()> {
    if files == 1 {
        return write_random(path, size);
    }
    fs::create_dir(path)?;
    (0..files).try_for_each(|number| write_random(&path.join(number.to_string()), size))
}

/// Fills a new folder with a file of several blocks, a file with an unusual name, and an empty folder and file.
///
/// # Errors
/// When these cannot be written.
pub fn fill_folder(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder.join("a b/empty"))?;
    write_random(&folder.join("large"), 700_000)?;
    fs::write(folder.join("a b/100% + é.txt"), "text")?;
    Ok(fs::write(folder.join("nothing"), "")?)
}

/// Lists the files below a folder, sorted.
///
/// # Errors
/// When the folder cannot be read.
pub fn files_below(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files_below(&path)?);
        } else {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}
