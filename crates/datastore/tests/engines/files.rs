//! Reads and copies the files of a store.

use rustix::fs::{SeekFrom, seek};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// Reads a file without its trailing zeros.
pub(crate) fn read_written(path: &Path) -> Vec<u8> {
    written_bytes(&File::open(path).unwrap())
}

fn written_bytes(file: &File) -> Vec<u8> {
    // A new journal ends in a hole of 64 MiB, which is slow to read and scan.
    let mut end = 0;
    while let Ok(start) = seek(file, SeekFrom::Data(end)) {
        end = seek(file, SeekFrom::Hole(start)).unwrap();
    }
    let mut bytes = vec![0; end as usize];
    file.read_exact_at(&mut bytes, 0).unwrap();
    bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    bytes
}

/// Copies a folder as it was at one moment, storing the trailing zeros of each file as a sparse hole.
pub(crate) fn copy_folder(from: &Path, to: &Path) {
    // An open store may flush meanwhile, which renames and deletes files.
    loop {
        let Ok(before) = entries_below(from) else { continue };
        let copied = before.iter().try_for_each(|(path, length)| {
            copy_entry(path, *length, &to.join(path.strip_prefix(from).unwrap()))
        });
        if entries_below(from).is_ok_and(|after| after == before) {
            return copied.unwrap();
        }
        fs::remove_dir_all(to).unwrap();
    }
}

/// Lists `folder` and all below it, each file with its length.
fn entries_below(folder: &Path) -> io::Result<Vec<(PathBuf, Option<u64>)>> {
    let mut found = vec![(folder.to_owned(), None)];
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry?.path();
        let metadata = path.metadata()?;
        match metadata.is_dir() {
            true => found.extend(entries_below(&path)?),
            false => found.push((path, Some(metadata.len()))),
        }
    }
    Ok(found)
}

fn copy_entry(from: &Path, length: Option<u64>, to: &Path) -> io::Result<()> {
    let Some(length) = length else { return fs::create_dir_all(to) };
    let copy = File::create(to)?;
    copy.write_all_at(&written_bytes(&File::open(from)?), 0)?;
    copy.set_len(length)
}

/// Lists the journals of a store, the active one last.
pub(crate) fn journals(store: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(store.join("db")).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> = entries.filter(|path| path.extension().is_some_and(|e| e == "jnl")).collect();
    found.sort_by_key(|path| path.file_stem().unwrap().to_str().unwrap().parse::<u64>().unwrap());
    found
}
