//! Imports the same content with the same options in Kubo and in `cluster-unixfs`: every output line and every block
//! must be equal. Each test case (a "pair" of content and options) is generated from its number, so
//! `UNIXFS_PAIR=NUMBER cargo xtask test soak unixfs_pairs` reproduces it.

mod kubo_add;
mod miscounted;
mod ours;
mod pair;

use cluster_testkit::kubo::{Kubo, KuboBinary};
use kubo_add::KuboApi;
use miscounted::may_be_miscounted;
use pair::{Daemon, Pair};
use std::collections::BTreeMap;

/// The result of an import: the lines that `ipfs add` prints (name, CID, size), and the blocks by CID.
#[derive(Debug, Default, PartialEq)]
struct Imported {
    lines: Vec<(String, String, u64)>,
    blocks: BTreeMap<String, Vec<u8>>,
}

async fn compare(binary: &KuboBinary, daemon: Daemon, numbers: impl Iterator<Item = u64>) -> u64 {
    let mut kubo = Kubo::start(binary).unwrap();
    let (estimate, threshold) = daemon.settings();
    kubo.ipfs(&["config", "Import.UnixFSHAMTDirectorySizeEstimation", estimate]).unwrap();
    kubo.ipfs(&["config", "Import.UnixFSHAMTDirectorySizeThreshold", &format!("{threshold}B")]).unwrap();
    kubo.restart().unwrap();
    let api = KuboApi::new(&kubo);
    let mut count = 0;
    let mut passed_over = 0;
    for number in numbers {
        let pair = Pair::new(number, daemon);
        let expected = api.import(&pair).await;
        let found = ours::import(&pair);
        match (expected, found) {
            (Ok(_), Ok(found)) if may_be_miscounted(&pair, &found) => passed_over += 1,
            (Ok(expected), Ok(found)) => check(number, &pair, &expected, &found),
            // Compare only the suffix: Kubo prefixes its error message with the step that failed.
            (Err(expected), Err(found)) if expected.ends_with(&found) => {}
            (expected, found) => {
                let errors = (expected.err(), found.err());
                panic!("pair {number}: only one import fails, or the errors differ: {errors:?}\n{pair:?}");
            }
        }
        count += 1;
        if count % 500 == 0 {
            println!("{daemon:?}: {count} pairs compared, {passed_over} skipped");
        }
    }
    assert!(passed_over <= 3 + count / 20, "{daemon:?}: {passed_over} of {count} pairs were skipped");
    count
}

fn check(number: u64, pair: &Pair, expected: &Imported, found: &Imported) {
    for (expected, found) in expected.lines.iter().zip(&found.lines) {
        assert_eq!(found, expected, "pair {number}: ours and Kubo's\n{pair:?}");
    }
    let last = (found.lines.last(), expected.lines.last());
    assert_eq!(found.lines.len(), expected.lines.len(), "pair {number}: {last:?}\n{pair:?}");
    for (cid, data) in &expected.blocks {
        assert!(found.blocks.get(cid) == Some(data), "pair {number}: ours has no block {cid}\n{pair:?}");
    }
    let more = found.blocks.keys().find(|cid| !expected.blocks.contains_key(*cid));
    assert_eq!(more, None, "pair {number}: ours has a block that Kubo does not have\n{pair:?}");
}

/// Runs the test cases in `numbers`, each against a Kubo daemon with the settings that the case needs.
async fn compare_all(numbers: std::ops::Range<u64>) {
    let binary = KuboBinary::find_or_build(None).unwrap();
    let of = |daemon: Daemon| numbers.clone().filter(move |number| Daemon::of(*number) == daemon);
    let mut count = 0;
    for daemon in Daemon::ALL {
        count += compare(&binary, daemon, of(daemon)).await;
    }
    assert_eq!(count, numbers.end - numbers.start);
}

#[tokio::test]
async fn kubo_and_ours_give_equal_results_for_40_pairs() {
    compare_all(0..40).await;
}

#[tokio::test]
#[ignore = "soak"]
async fn kubo_and_ours_give_equal_results_for_10_000_pairs() {
    match std::env::var("UNIXFS_PAIR") {
        Ok(number) => {
            let number = number.parse().unwrap();
            println!("{:?}", Pair::new(number, Daemon::of(number)));
            compare_all(number..number + 1).await;
        }
        Err(_) => compare_all(0..10_000).await,
    }
}
