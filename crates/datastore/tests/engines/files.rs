//! Reads and copies the files of a store.

use rustix::fs::{SeekFrom, seek};
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// Reads a file without its trailing zeros.
pub(crate) fn read_written(path: &Path) -> Vec<u8> {
    let file = File::open(path).unwrap();
    // A new journal ends in a hole of 64 MiB, which is slow to read and scan.
    let mut end = 0;
    while let Ok(start) = seek(&file, SeekFrom::Data(end)) {
        end = seek(&file, SeekFrom::Hole(start)).unwrap();
    }
    let mut bytes = vec![0; end as usize];
    file.read_exact_at(&mut bytes, 0).unwrap();
    bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    bytes
}

/// Copies a folder recursively, storing the trailing zeros of each file as a sparse hole.
pub(crate) fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &target);
            continue;
        }
        let copy = File::create(target).unwrap();
        copy.write_all_at(&read_written(&entry.path()), 0).unwrap();
        copy.set_len(entry.metadata().unwrap().len()).unwrap();
    }
}

/// Lists the journals of a store, the active one last.
pub(crate) fn journals(store: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(store.join("db")).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> = entries.filter(|path| path.extension().is_some_and(|e| e == "jnl")).collect();
    found.sort_by_key(|path| path.file_stem().unwrap().to_str().unwrap().parse::<u64>().unwrap());
    found
}
