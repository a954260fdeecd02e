//! Tests creating, changing and removing pins on a real daemon.

use super::*;
use cluster_core::ports::ipfs_connector::IpfsPinStatus::{Direct, Recursive, Unpinned};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pins_are_made_changed_and_removed() {
    let daemon = daemon();
    let kubo = connector(&daemon, |_| {});
    let cid = add_random(&daemon, 1 << 20);
    let text = cid.to_string();
    let status = async |depth| kubo.pin_status(cid, depth).await.unwrap();
    assert_eq!(status(PinDepth::RECURSIVE).await, Unpinned);

    // A direct pin is not reported as recursive.
    pin(&kubo, cid, PinDepth::DIRECT).await.unwrap();
    assert_eq!(status(PinDepth::DIRECT).await, Direct);
    assert_eq!(status(PinDepth::RECURSIVE).await, Unpinned);
    assert_eq!(pins_of(&daemon, "direct"), std::slice::from_ref(&text));
    assert!(pins_of(&daemon, "recursive").is_empty());

    // Pinning recursively upgrades the direct pin.
    pin(&kubo, cid, PinDepth::RECURSIVE).await.unwrap();
    assert_eq!(status(PinDepth::RECURSIVE).await, Recursive);
    assert_eq!(pins_of(&daemon, "recursive"), std::slice::from_ref(&text));
    assert!(pins_of(&daemon, "direct").is_empty());

    // A child block is only pinned indirectly, so it is reported as unpinned and has no pin to remove.
    let below: Cid = daemon.ipfs(&["refs", &text]).unwrap().lines().next().unwrap().parse().unwrap();
    assert_eq!(kubo.pin_status(below, PinDepth::RECURSIVE).await.unwrap(), Unpinned);
    assert_eq!(kubo.pin_status(below, PinDepth::DIRECT).await.unwrap(), Unpinned);
    kubo.unpin(below).await.unwrap();
    assert_eq!(status(PinDepth::RECURSIVE).await, Recursive);

    // Removing a pin twice is no error.
    kubo.unpin(cid).await.unwrap();
    kubo.unpin(cid).await.unwrap();
    assert_eq!(status(PinDepth::RECURSIVE).await, Unpinned);
    assert!(pins_of(&daemon, "recursive").is_empty());

    // `unpin` also works for direct pins.
    pin(&kubo, cid, PinDepth::DIRECT).await.unwrap();
    kubo.unpin(cid).await.unwrap();
    assert!(pins_of(&daemon, "direct").is_empty());

    // Kubo does not support depth-limited pins, so it pins the whole DAG.
    pin(&kubo, cid, PinDepth(1)).await.unwrap();
    assert_eq!(status(PinDepth(1)).await, Recursive);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recursive_pin_does_not_become_direct() {
    let daemon = daemon();
    let kubo = connector(&daemon, |_| {});
    let cid = add_random(&daemon, 100_000);
    pin(&kubo, cid, PinDepth::RECURSIVE).await.unwrap();
    let error = pin(&kubo, cid, PinDepth::DIRECT).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        format!(
            "IPFS error (pin/add?arg={cid}&recursive=false&progress=true&fast-provide-wait=false). Code: 500. \
             Message: pin: {cid} already pinned recursively"
        )
    );
}

/// Pinning a CID again while one of its blocks is missing would make Kubo remove the existing pin and then
/// fail, so the connector must leave the pin alone.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pin_whose_graph_has_a_hole_stays_with_its_name() {
    let daemon = daemon();
    let kubo = connector(&daemon, |c| c.pin_timeout = Duration::from_secs(2));
    let cid = add_random(&daemon, 1 << 20);
    let text = cid.to_string();
    let named = format!("{cid} recursive keep");
    daemon.ipfs(&["pin", "add", "--name", "keep", &text]).unwrap();
    let list =
        || daemon.ipfs(&["pin", "ls", "--names", "--type=recursive", &text]).unwrap().trim().to_owned();
    assert_eq!(list(), named);
    lose_a_block(&daemon);
    pin(&kubo, cid, PinDepth::RECURSIVE).await.unwrap();
    kubo.pin(IpfsPinRequest { update_from: Some(cid), ..request(cid, PinDepth::RECURSIVE) }, ignore())
        .await
        .unwrap();
    assert_eq!(list(), named);
}

/// Simulates disk corruption by deleting one block file from the daemon's repository.
fn lose_a_block(daemon: &Daemon) {
    let files = |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let folders = files(&daemon.repo_path().join("blocks")).filter(|path| path.is_dir());
    let content = |path: &std::path::PathBuf| fs::metadata(path).unwrap().len() > 16_000;
    let block = folders.flat_map(|folder| files(&folder).collect::<Vec<_>>()).find(content).unwrap();
    fs::remove_file(block).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_pins_are_looked_up_although_some_are_missing() {
    let daemon = daemon();
    let kubo = connector(&daemon, |_| {});
    let mut asked = Vec::new();
    let mut held = Vec::new();
    for number in 0..150_u8 {
        let cid = Cid::try_from([1, 0x55, 0, 1, number].as_slice()).unwrap();
        let status = if number % 10 == 0 { Direct } else { Recursive };
        let wanted = cluster_core::ports::ipfs_connector::IpfsPin { cid, status };
        match number {
            1 | 20 | 100 => {}
            101 => pin(&kubo, cid, PinDepth::DIRECT).await.unwrap(),
            _ => {
                pin(&kubo, cid, status.depth()).await.unwrap();
                held.push(wanted.clone());
            }
        }
        asked.push(wanted);
    }
    let mut found = kubo.held(asked).await.unwrap();
    found.sort_by_key(|pin| pin.cid);
    assert_eq!(found, held);
}
