//! Tests that the stores of earlier releases open whole, and go on working. `tests/fixtures/stores/README.md` describes them.
//! Those with tenants are opened by the tests `operator::upgrading` of the tier e2e.

use cluster_client::api_types::PinOptions;
use cluster_testkit::{
    cids::{ipfs_path, made_up_cid},
    http::Connection,
    mock_kubo::{Endpoint, PinnedAs},
    old_stores::{copy_store, owner},
    peer::{Mock, TestPeer, port_in},
    service::Service,
    waiting::eventually,
};
use std::{fs, path::Path};

/// Returns the sorted names of the pins that `path` lists.
fn names(peer: &Service, path: &str) -> Vec<String> {
    let port = port_in(peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let body = Connection::open(port).unwrap().request("GET", path).unwrap().body;
    let lines = serde_json::Deserializer::from_slice(&body).into_iter::<serde_json::Value>();
    let mut names: Vec<_> =
        lines.map(|line| line.unwrap()["name"].as_str().unwrap_or("?").to_owned()).collect();
    names.sort();
    names
}

async fn upgrade(format: &str, consensus: &'static str) {
    let old = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/stores").join(format).join(consensus);
    let TestPeer { peer, ipfs, client, folder, .. } = &mut TestPeer::new(consensus, Mock, &[]).unwrap();
    peer.set_identity(&owner().unwrap()).unwrap();
    copy_store(&old.join("store"), &peer.base().join("store")).unwrap();
    let export = fs::read_to_string(old.join("export.json")).unwrap();
    assert_eq!(peer.run(&["state", "export"]).unwrap(), export);
    let pinned = export.lines().filter(|line| line.contains("pinned-"));
    let cid_in =
        |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["cid"].as_str().unwrap().parse();
    ipfs.seed(pinned.map(|line| cid_in(line).unwrap()), PinnedAs::Recursive);

    peer.start().unwrap();
    let new = ipfs_path(&made_up_cid(1).unwrap()).unwrap();
    client.pin(&new, &PinOptions { name: "new".into(), ..PinOptions::default() }).await.unwrap();
    eventually("all nine pins are pinned", || names(peer, "/pins?local=true&filter=pinned").len() == 9).await;
    assert_eq!(ipfs.calls(Endpoint::PinAdd), 4, "the new pin, and the three that were queued");
    assert_eq!(names(peer, "/allocations?name-prefix=queued"), ["queued-10", "queued-8", "queued-9"]);
    assert_eq!(names(peer, "/allocations?meta-n=3"), ["pinned-3"]);
    assert_eq!(names(peer, "/tokens"), Vec::from_iter((format == "format-8").then_some("living")));
    peer.stop().unwrap();
    peer.run(&["state", "check"]).unwrap();

    // A restore writes the rows anew, in the present form.
    let pins = peer.run(&["state", "export"]).unwrap();
    let backup = folder.path().join("backup");
    peer.run(&["state", "backup", backup.to_str().unwrap()]).unwrap();
    peer.run(&["state", "restore", "--force", backup.to_str().unwrap()]).unwrap();
    peer.run(&["state", "check"]).unwrap();
    assert_eq!((pins.lines().count(), peer.run(&["state", "export"]).unwrap()), (9, pins));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_4_with_the_merkle_crdt() {
    upgrade("format-4", "crdt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_4_with_raft() {
    upgrade("format-4", "raft").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_5_with_the_merkle_crdt() {
    upgrade("format-5", "crdt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_5_with_raft() {
    upgrade("format-5", "raft").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_6_with_the_merkle_crdt() {
    upgrade("format-6", "crdt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_6_with_raft() {
    upgrade("format-6", "raft").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_7_with_the_merkle_crdt() {
    upgrade("format-7", "crdt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_7_with_raft() {
    upgrade("format-7", "raft").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_8_with_the_merkle_crdt() {
    upgrade("format-8", "crdt").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn format_8_with_raft() {
    upgrade("format-8", "raft").await;
}
