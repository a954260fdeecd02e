//! Measures the memory used to import large files and folders.
#![cfg(target_os = "linux")]

use cluster_unixfs::{Attributes, FileImport, FolderOutput, Options, Tree};
use std::{env, fs, process::Command, thread};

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

#[test]
fn files_and_folders_take_little_memory() {
    in_own_process(|| check(32, 62_500));
}

/// Reruns the current test in a child process, where no other test distorts the measurements.
fn in_own_process(test: impl FnOnce()) {
    const CHILD: &str = "CLUSTER_UNIXFS_TEST_CHILD";
    if env::var_os(CHILD).is_some() {
        return test();
    }
    let mut child = Command::new(env::current_exe().unwrap());
    child.args(["--exact", thread::current().name().unwrap()]).env(CHILD, "1");
    let output = child.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && printed.contains("1 passed"), "{printed}");
}

fn check(file_mib: usize, entries: u64) {
    let options = Options::default();
    let piece = vec![1; 1 << 16];
    let file = growth(|| {
        let mut file = FileImport::new(&options, Attributes::default());
        for _ in 0..(file_mib << 20) / piece.len() {
            let mut rest = &piece[..];
            while !rest.is_empty() {
                rest = &rest[file.write(rest).unwrap()..];
                while file.next_block().is_some() {}
            }
        }
        file.finish().unwrap();
    });
    assert!(file < 4 << 20, "a file of {file_mib} MiB took {file} bytes");

    const NAME: u64 = 20;
    let (_, content) = FileImport::new(&options, Attributes::default()).finish().unwrap();
    let folder = growth(|| {
        let mut tree = Tree::new(&options, Attributes::default());
        for number in 0..entries {
            tree.add(format!("{number:020}"), &content).unwrap();
        }
        for output in tree.finish() {
            if let FolderOutput::Folder(folder) = output.unwrap() {
                // The cumulative size includes the folder's own blocks, which hold a name and a 34-byte CID per entry.
                assert!(folder.link.cumulative_size > entries * (NAME + 34));
            }
        }
    });
    let each = folder / entries;
    println!("{each} bytes for an entry, {NAME} of them for its name");
    assert!(each <= NAME + 150, "an entry took {each} bytes");
}
