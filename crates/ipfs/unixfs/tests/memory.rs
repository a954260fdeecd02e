//! Measures the memory used to import large files and folders.
#![allow(clippy::unwrap_used, clippy::expect_used)]
#![cfg(target_os = "linux")]

use cluster_unixfs::{Attributes, FileImport, FolderOutput, Options, Tree};
use std::fs;

/// Returns a memory field of `/proc/self/status`, in bytes.
fn status(field: &str) -> u64 {
    let text = fs::read_to_string("/proc/self/status").unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(field)).unwrap();
    line.trim().strip_suffix(" kB").unwrap().parse::<u64>().unwrap() * 1024
}

/// Calls `run`, and returns the peak increase in resident memory.
fn growth(run: impl FnOnce()) -> u64 {
    // Reset the process's peak RSS (`VmHWM`).
    fs::write("/proc/self/clear_refs", "5").unwrap();
    let before = status("VmRSS:");
    run();
    status("VmHWM:") - before
}

/// All cases are in one test, because tests running in parallel would distort each other's memory measurements.
#[test]
fn large_files_and_folders_take_little_memory() {
    let options = Options::default();
    let piece = vec![1; 1 << 16];
    let file = growth(|| {
        let mut file = FileImport::new(&options, Attributes::default());
        for _ in 0..(512 << 20) / piece.len() {
            let mut rest = &piece[..];
            while !rest.is_empty() {
                rest = &rest[file.write(rest).unwrap()..];
                while file.next_block().is_some() {}
            }
        }
        file.finish().unwrap();
    });
    assert!(file < 4 << 20, "a file of 512 MiB took {file} bytes");

    const COUNT: u64 = 1_000_000;
    const NAME: u64 = 20;
    let (_, content) = FileImport::new(&options, Attributes::default()).finish().unwrap();
    let folder = growth(|| {
        let mut tree = Tree::new(&options, Attributes::default());
        for number in 0..COUNT {
            tree.add(format!("{number:020}"), &content).unwrap();
        }
        for output in tree.finish() {
            if let FolderOutput::Folder(folder) = output.unwrap() {
                // The cumulative size includes the folder's own blocks, which hold a name and a 34-byte CID per entry.
                assert!(folder.link.cumulative_size > COUNT * (NAME + 34));
            }
        }
    });
    let each = folder / COUNT;
    println!("{each} bytes for an entry, {NAME} of them for its name");
    assert!(each <= NAME + 150, "an entry took {each} bytes");
}
