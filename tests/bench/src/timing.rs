//! Times work on content, beside the same work done by Kubo.
#![allow(clippy::unwrap_used, reason = "a failure here ends the measurement")]

use cluster_testkit::peer::TestPeer;
use std::{
    fs,
    path::Path,
    process::Command,
    thread::sleep,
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

/// Waits until `peer` has pinned `cid`. [`TestPeer::until_pinned`] polls less and less often, which would distort a time.
pub fn until_pinned(peer: &TestPeer, cid: &str) {
    while !peer.rest_text(&format!("/pins/{cid}?local=true")).unwrap().contains("\"pinned\"") {
        sleep(Duration::from_millis(10));
    }
}

const ROUNDS: usize = 3;

/// Lets `peer` wait an hour for a transfer.
pub fn patient(mut peer: TestPeer) -> TestPeer {
    peer.limit = Duration::from_secs(3600);
    peer
}

/// Runs `turn` for each of `N` sides, `rounds` times over, and returns the total time of each side. They take turns because
/// a machine's speed drifts within seconds.
pub fn take_turns<const N: usize>(rounds: usize, mut turn: impl FnMut(usize) -> Duration) -> [Duration; N] {
    let mut sums = [Duration::ZERO; N];
    (0..N * rounds).for_each(|number| sums[number % N] += turn(number % N));
    sums
}

/// Runs `turn` for the node and for Kubo, and prints how many times as fast the node is.
pub fn compare(what: &str, turn: impl FnMut(usize) -> Duration) {
    let [node, kubo] = take_turns(ROUNDS, turn);
    println!("{what}: {:.2} times as fast as Kubo ({node:.1?}, {kubo:.1?})", kubo.div_duration_f64(node));
}
