//! Tests pinning content that must be fetched from another daemon.

use super::*;
use cluster_core::ports::ipfs_connector::{IpfsPinStatus, PinProgress};
use std::sync::Mutex;

/// Enough content, in small blocks, for the fetch to span several of Kubo's progress reports (one every 500 ms).
const SIZE: u64 = 8 << 20;
const BLOCK: u64 = 2_048;

/// Pins `cid`. Returns the result and the progress reports.
async fn pin_with_progress(kubo: &Kubo, cid: Cid) -> (Result<(), IpfsError>, Vec<PinProgress>) {
    let seen: Arc<Mutex<Vec<PinProgress>>> = Arc::default();
    let inner = seen.clone();
    let sink: ProgressSink = Arc::new(move |progress| inner.lock().unwrap().push(progress));
    let pinned = kubo.pin(request(cid, PinDepth::RECURSIVE), sink).await;
    let seen = seen.lock().unwrap().clone();
    (pinned, seen)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn numbers_grow_while_content_is_fetched() {
    let source = daemon();
    let target = daemon();
    let cid = add_in_blocks(&source, SIZE, BLOCK);
    let kubo = connector(&target, |_| {});
    target.connect(&source).unwrap();
    let (pinned, mut seen) = pin_with_progress(&kubo, cid).await;
    pinned.unwrap();
    let total = seen.pop().unwrap().total;
    assert!(seen.len() >= 2, "{seen:?}");
    assert!(seen.windows(2).all(|w| w[0].blocks < w[1].blocks && w[0].bytes < w[1].bytes), "{seen:?}");
    let last = seen.last().unwrap();
    assert!(last.blocks >= SIZE / BLOCK, "{last:?}");
    assert!(last.bytes.unwrap() >= SIZE && total == last.bytes, "{last:?}, {total:?}");
    assert_eq!(kubo.pin_status(cid, PinDepth::RECURSIVE).await.unwrap(), IpfsPinStatus::Recursive);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn content_is_fetched_from_an_origin() {
    let source = daemon();
    let target = daemon();
    let cid = add_random(&source, 1 << 20);
    let addresses = source.ipfs(&["id", "--format=<addrs>"]).unwrap();
    let origins = addresses.lines().map(|line| line.parse().unwrap()).collect();
    let kubo = connector(&target, |_| {});
    assert_eq!(target.ipfs(&["swarm", "peers"]).unwrap(), "");
    kubo.pin(IpfsPinRequest { origins, ..request(cid, PinDepth::RECURSIVE) }, ignore()).await.unwrap();
    assert_eq!(pins_of(&target, "recursive"), [cid.to_string()]);
}
