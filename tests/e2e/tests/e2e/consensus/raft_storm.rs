//! Tests a Raft cluster under kills and network partitions: a short run of `cargo xtask raft-storm`.
#![cfg(target_os = "linux")]

use cluster_e2e::raft_storm::{StormOptions, storm};
use std::time::Duration;

#[test]
#[ignore = "needs root"]
fn kills_and_partitions_lose_no_acknowledged_change() {
    let summary = storm(&StormOptions {
        peers: 5,
        kills: 10,
        partitions: 3,
        clients: 12,
        election_timeout: Duration::from_secs(1),
        seed: 20_240_613,
        is_verbose: false,
    })
    .unwrap();
    println!("{summary}");
    assert!(summary.failures.is_empty(), "{summary}");
    // Election times depend on the machine, so only `cargo xtask raft-storm` checks them.
    assert_eq!((summary.kills, summary.unexplained), (10, 0));
    assert_eq!(summary.partitions, 3);
    assert!(summary.acknowledged >= 100 && !summary.elections.is_empty(), "{summary}");
}
