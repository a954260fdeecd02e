//! Tests that a peer leaves foreign pins alone: pins that exist in its IPFS daemon but were never in the pinset.

use cluster_client::{TrackerStatus, api_types::PinOptions};
use cluster_testkit::{cids::ipfs_path, peer::TestPeer};
use std::{collections::BTreeSet, fs};

const FOREIGN: usize = 20;

/// Number of foreign pins that are direct rather than recursive.
const DIRECT: usize = 5;

#[tokio::test]
async fn foreign_pins_are_never_touched() {
    let mut one = TestPeer::with_kubo(&[]).unwrap();
    let content = one.path("foreign");
    fs::create_dir(&content).unwrap();
    for number in 0..FOREIGN {
        fs::write(content.join(number.to_string()), format!("foreign {number}")).unwrap();
    }
    let added = one.ipfs.ipfs(&["add", "--quiet", "--recursive", "--pin=false", content.to_str().unwrap()]);
    let added = added.unwrap();
    let foreign: Vec<&str> = added.lines().take(FOREIGN).collect();
    assert_eq!(foreign.iter().collect::<BTreeSet<_>>().len(), FOREIGN);
    let (direct, recursive) = foreign.split_at(DIRECT);
    one.ipfs.ipfs(&[&["pin", "add", "--recursive=false"], direct].concat()).unwrap();
    one.ipfs.ipfs(&[&["pin", "add"], recursive].concat()).unwrap();
    let all = |one: &TestPeer<_>| (one.pinned("recursive").unwrap(), one.pinned("direct").unwrap());
    let missing = |one: &TestPeer<_>| {
        let (in_depth, alone) = all(one);
        assert!(direct.iter().all(|cid| alone.contains(*cid)), "a direct pin is gone");
        recursive.iter().filter(|cid| !in_depth.contains(**cid)).count()
    };
    assert_eq!(missing(&one), 0);
    // A fresh Kubo repository already contains pins, so count them as a baseline.
    let count = |(in_depth, alone): &(BTreeSet<String>, BTreeSet<String>)| in_depth.len() + alone.len();
    let at_first = count(&all(&one));

    // Try everything that could affect the foreign pins: pin, unpin, unpin a foreign pin (refused), kill, start, stop.
    let kept = one.add_random(1 << 10).unwrap();
    let gone = one.add_random(1 << 10).unwrap();
    for cid in [&kept, &gone] {
        one.pin(cid, &PinOptions::default()).await.unwrap();
        one.until_tracked(cid, TrackerStatus::Pinned).await.unwrap();
    }
    one.unpin(&gone).await.unwrap();
    one.until_tracked(&gone, TrackerStatus::Unpinned).await.unwrap();
    for cid in [direct[0], recursive[0]] {
        let unknown = one.client.unpin(&ipfs_path(&cid.parse().unwrap()).unwrap()).await.unwrap_err();
        assert_eq!(unknown.code(), 404);
    }
    one.peer.kill().unwrap();
    one.start_again().unwrap();
    one.until_tracked(&kept, TrackerStatus::Pinned).await.unwrap();
    one.peer.stop().unwrap();
    assert_eq!(missing(&one), 0);

    // `state cleanup` erases the record of which pins the peer made. The peer only unpins recorded pins, so even the
    // pin that it made earlier now stays in the IPFS daemon.
    let before = all(&one);
    one.peer.run(&["state", "cleanup", "--force"]).unwrap();
    one.start_again().unwrap();
    assert_eq!(one.client.allocation(&kept).await.unwrap_err().code(), 404);
    // Pin and unpin another CID as a barrier: by then the tracker would have run any wrongly queued job.
    let other = one.add_random(1 << 10).unwrap();
    one.pin(&other, &PinOptions::default()).await.unwrap();
    one.until_tracked(&other, TrackerStatus::Pinned).await.unwrap();
    one.unpin(&other).await.unwrap();
    one.until_tracked(&other, TrackerStatus::Unpinned).await.unwrap();
    one.peer.stop().unwrap();
    assert_eq!(all(&one), before);
    assert!(before.0.contains(&kept.to_string()));
    assert_eq!(count(&before), at_first + 1);
}
