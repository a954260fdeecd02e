//! The embedded node on a closed copy of the public IPFS network, made of real Kubos (reference/public-network.md).
//! Every test runs in a network namespace without a route out.

mod acme;
mod browser;
mod gateway;
mod hostile;
mod hosting_guide;
mod https;
mod named_addresses;
mod pebble;
mod publishing;
mod reach;
mod rpc;
mod shards;
mod standing_alone;

use cluster_e2e::closed_network::{
    ClosedNetwork, QUIC, TCP, address_of, gauge, provide, public_address, public_id, until,
};
use cluster_testkit::{
    content::random_bytes,
    follower::{Follower, NAME, published_by},
    kubo::Kubo,
    peer::{Holder, TestPeer},
};
use serde_json::json;
use std::fs;

/// Adds a file of three blocks, and returns its CID once it is pinned.
fn add(peer: &TestPeer, seed: u64) -> (String, Vec<u8>) {
    let path = peer.path("file");
    let bytes = random_bytes(seed, 600_000);
    fs::write(&path, &bytes).unwrap();
    let cid = peer.add(&path, &[]).unwrap();
    peer.until_pinned(&cid).unwrap();
    (cid, bytes)
}

/// Has a stranger provide a folder with both versions of CID and two codecs. Returns its CID and how many blocks it has.
fn provide_folder(stranger: &Kubo) -> (String, u64) {
    let folder = tempfile::tempdir().unwrap();
    for (name, size) in (0..30).map(|name| (name, if name == 0 { 1_500_000 } else { 100 })) {
        fs::write(folder.path().join(name.to_string()), random_bytes(1000 + name, size)).unwrap();
    }
    let path = folder.path().to_str().unwrap();
    let cid = stranger.ipfs(&["add", "-rQ", "--cid-version=0", "--raw-leaves", path]).unwrap();
    provide(stranger, &cid);
    let blocks = 1 + stranger.ipfs(&["refs", "-ru", &cid]).unwrap().lines().count();
    (cid, blocks as u64)
}

fn fetch(stranger: &Kubo, cid: &str) {
    stranger.ipfs(&["--timeout=60s", "pin", "add", cid]).unwrap();
}

fn content_flows_both_ways(network: &ClosedNetwork) -> (TestPeer, Kubo) {
    let peer = network.peer(None, &[]);
    let reader = network.stranger();
    let mut holder = network.stranger();
    let id = public_id(&peer);
    let (file, bytes) = add(&peer, 1);
    assert_ne!(id, peer.peer.id());
    // Servers that are asked directly prove that the record is with them.
    until("a server names the peer as provider", || network.providers(&file).contains(&id));
    fetch(&reader, &file);
    assert!(reader.read_offline(&file).unwrap() == bytes);

    let (folder, _) = provide_folder(&holder);
    peer.ctl(&["pin", "add", "--no-status", &folder]).unwrap();
    peer.until_pinned(&folder).unwrap();
    holder.kill().unwrap();
    fetch(&reader, &folder);
    (peer, reader)
}

#[test]
#[ignore = "needs namespaces"]
fn strangers_and_the_peer_exchange_content_and_nothing_else() {
    let Some(network) = ClosedNetwork::enter(TCP, 2) else { return };
    let (mut peer, reader) = content_flows_both_ways(&network);
    let id = public_id(&peer);
    let protocols = reader.ipfs(&["id", "--format=<protocols>", &id]).unwrap();
    let allowed = ["/ipfs/bitswap", "/ipfs/id/", "/ipfs/ping/", "/libp2p/"];
    assert!(protocols.contains("/ipfs/bitswap/1.2.0"), "{protocols}");
    assert!(protocols.lines().all(|line| allowed.iter().any(|start| line.starts_with(start))), "{protocols}");

    let (denied, _) = add(&peer, 2);
    peer.peer.stop().unwrap();
    let dot = peer.peer.run(&["state", "crdt", "dot"]).unwrap();
    let of_pinset = dot.split(|c: char| !c.is_ascii_alphanumeric()).find(|word| word.starts_with("bafybei"));
    let of_pinset = of_pinset.unwrap_or_else(|| panic!("{dot}"));
    fs::create_dir_all(peer.peer.base().join("denylists")).unwrap();
    fs::write(peer.peer.base().join("denylists/own.deny"), format!("/ipfs/{denied}\n")).unwrap();
    peer.peer.start().unwrap();
    assert_eq!(public_id(&peer), id);
    assert!(gauge(&peer, "keys") > 40);
    reader.ipfs(&["swarm", "connect", &public_address(&peer)]).unwrap();
    fetch(&reader, &add(&peer, 3).0);
    for hidden in [of_pinset, &denied] {
        assert!(reader.ipfs(&["--timeout=1s", "block", "stat", hidden]).is_err(), "{hidden}");
    }
}

#[test]
#[ignore = "needs namespaces"]
fn content_flows_over_quic_alone() {
    let Some(network) = ClosedNetwork::enter(QUIC, 1) else { return };
    content_flows_both_ways(&network);
}

#[test]
#[ignore = "needs namespaces"]
fn content_flows_over_web_sockets_alone() {
    let Some(network) = ClosedNetwork::enter("tcp/4001/ws", 1) else {
        return;
    };
    content_flows_both_ways(&network);
}

#[test]
#[ignore = "needs namespaces"]
fn content_comes_from_outside_once() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let first = network.peer(None, &[]);
    let second = network.peer(Some(&first), &[]);
    second
        .until("it has the first's ping", || {
            Ok(second.ctl(&["health", "metrics", "ping"])?.contains(first.peer.id()))
        })
        .unwrap();
    let (folder, blocks) = provide_folder(&network.servers[0]);
    first.ctl(&["pin", "add", "--no-status", &folder]).unwrap();
    let mut received = [&first, &second]
        .map(|peer| peer.until_pinned(&folder).map(|()| gauge(peer, "blocks_received")).unwrap());
    received.sort_unstable();
    // A root this small also comes as the answer to whether the stranger has it.
    assert!(received[0] == 0 && (blocks..blocks + 3).contains(&received[1]), "{received:?} of {blocks}");
}

/// Kubo sends them on hundreds of streams at once.
#[test]
#[ignore = "needs namespaces"]
fn no_block_of_many_small_files_is_lost_on_its_way() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else {
        return;
    };
    let peer = network.peer(None, &[]);
    let holder = network.stranger();
    cluster_testkit::files::fill(&peer.path("files"), 1500, 16 << 10).unwrap();
    let cid = holder.ipfs(&["add", "-rQ", peer.path("files").to_str().unwrap()]).unwrap();
    peer.rest("POST", &format!("/pins/{cid}?origins={}", address_of(&holder))).unwrap();
    peer.until_pinned(&cid).unwrap();
    let all_arrived = format!("blocks sent: {}\n", gauge(&peer, "blocks_received"));
    until(&all_arrived, || holder.ipfs(&["bitswap", "stat"]).unwrap().contains(&all_arrived));
}

#[test]
#[ignore = "needs namespaces"]
fn a_folder_comes_from_several_providers_of_which_none_has_all() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let peer = network.peer(None, &[]);
    let holders = [&network.stranger(), &network.servers[0]];
    let files = holders.map(|holder| holder.add_random(2 << 20).unwrap());
    let links = json!(files.each_ref().map(|file| json!({"/": file})));
    fs::write(peer.path("links"), links.to_string()).unwrap();
    let root = holders[0].ipfs(&["dag", "put", peer.path("links").to_str().unwrap()]).unwrap();
    provide(holders[0], &root);
    provide(holders[1], &files[1]);
    peer.ctl(&["pin", "add", "--no-status", &root]).unwrap();
    peer.until_pinned(&root).unwrap();
    for (holder, file) in holders.iter().zip(&files) {
        assert!(peer.get(&format!("/ipfs/{file}"), &[]).unwrap().body == holder.read_offline(file).unwrap());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_follower_needs_no_kubo() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    // Its node is not public, so the follower can get the content only from the stranger.
    let publisher = TestPeer::start(Holder::Node, &[]).unwrap();
    let holder = network.stranger();
    let (folder, _) = provide_folder(&holder);
    publisher.ctl(&["pin", "add", "--no-status", &folder]).unwrap();
    let template = publisher.path("service.toml");
    fs::write(&template, published_by(&publisher.peer).unwrap()).unwrap();
    let published = holder.ipfs(&["add", "-Qw", template.to_str().unwrap()]).unwrap();
    provide(&holder, &published);
    let url = format!("/ipns/{}/service.toml", holder.ipfs(&["name", "publish", "-Q", &published]).unwrap());
    let mut follower = Follower::alone().unwrap();
    network.variables().iter().for_each(|(name, value)| follower.set_variable(name, value));
    assert!(follower.refused(&[NAME, "init", "--public", &url]).await.unwrap().contains("--ipfs embedded"));
    let said = follower.said(&[NAME, "init", "--ipfs", "embedded", "--public", &url]).await.unwrap();
    assert!(said.contains("all its content becomes public"), "{said}");
    let mut running = follower.start(&[NAME, "run"]).unwrap();
    follower.until_listed(&mut running, "the pin", |list| list.starts_with("pinned ")).await.unwrap();
    let info = follower.said(&[NAME, "info"]).await.unwrap();
    assert!(info.contains("IPFS peer online: true") && info.contains("Available (ipns://"), "{info}");
}
