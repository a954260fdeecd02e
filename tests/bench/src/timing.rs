//! Times work on content, beside the same work done by Kubo.
#![allow(clippy::unwrap_used, reason = "a failure here ends the measurement")]

use cluster_testkit::peer::TestPeer;
use std::{
    fs,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

/// A gibibyte.
pub const GIB: u64 = 1 << 30;

/// Removes a file or a folder.
pub fn remove(path: &Path) {
    if path.is_dir() { fs::remove_dir_all(path).unwrap() } else { fs::remove_file(path).unwrap() }
}

/// Returns the result of `work`, and how long it took.
pub fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    // Otherwise the disk would still be busy with the input file and the previous round.
    assert!(Command::new("sync").status().unwrap().success());
    let began = Instant::now();
    let result = work();
    (result, began.elapsed())
}

const ROUNDS: usize = 3;

/// Lets `peer` wait an hour for a transfer.
pub fn patient(mut peer: TestPeer) -> TestPeer {
    peer.limit = Duration::from_secs(3600);
    peer
}

/// Runs `round` for the node and for Kubo in turn, and prints how many times as fast the node is.
pub fn compare(what: &str, mut round: impl FnMut(usize) -> Duration) {
    let mut sums = [Duration::ZERO; 2];
    (0..2 * ROUNDS).for_each(|turn| sums[turn % 2] += round(turn % 2));
    println!(
        "{what}: {:.2} times as fast as Kubo ({:.1?}, {:.1?})",
        sums[1].div_duration_f64(sums[0]),
        sums[0],
        sums[1]
    );
}
