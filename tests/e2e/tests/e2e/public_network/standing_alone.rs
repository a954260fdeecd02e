//! Peers that need no machine of others to stay up (reference/public-network.md#the-dht).

use super::{add, fetch, provide_folder};
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, doctor, gauge, problem, provide, public_address, public_id, until},
    hostile::{Identity, RawPeer},
    protobuf::{field, framed},
};
use std::net::TcpListener;

const BOOTSTRAP: &str = "CLUSTER_EMBEDDED_PUBLICBOOTSTRAP";

#[test]
#[ignore = "needs namespaces"]
fn peers_join_without_a_bootstrap_peer_by_what_they_have_saved_or_are_told() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let gone = format!("/ip6/{}/tcp/1/p2p/{}", network.new_ip(), Identity::random().id());
    let mut first = network.peer(None, &[]);
    until("it has saved the server", || first.peer.base().join("dht-servers").exists());
    first.peer.kill().unwrap();
    first.peer.set_variable(BOOTSTRAP, &gone);
    first.peer.start().unwrap();
    let second = network.peer(Some(&first), &[(BOOTSTRAP, &gone)]);
    for (peer, seed) in [(&first, 1), (&second, 2)] {
        let (file, _) = add(peer, seed);
        let providers = || network.servers[0].ipfs(&["routing", "findprovs", &file]).unwrap_or_default();
        until("the server names the peer as provider", || providers().contains(&public_id(peer)));
    }

    let alone = network.peer(None, &[(BOOTSTRAP, &gone)]);
    let report = doctor(&alone);
    assert!(problem(&report, "public-dht").is_some() && report["strangers"]["can_fetch"] == "no", "{report}");
}

#[test]
#[ignore = "needs namespaces"]
fn a_dead_router_holds_up_no_search() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else {
        return;
    };
    // It takes connections and never answers.
    let dead = TcpListener::bind("127.0.0.1:0").unwrap();
    let peer = network
        .peer(None, &[("CLUSTER_EMBEDDED_PUBLICROUTERS", &format!("http://{}", dead.local_addr().unwrap()))]);
    let (folder, _) = provide_folder(&network.servers[0]);
    let name = network.servers[0].ipfs(&["name", "publish", "-Q", &folder]).unwrap();
    until("it has joined", || gauge(&peer, "dht_servers") > 0);
    // A request to a router ends only after 30 s.
    peer.ctl(&["--timeout=20", "pin", "add", "--no-status", &format!("/ipns/{name}")]).unwrap();
    peer.until_pinned(&folder).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs namespaces"]
async fn one_peer_is_the_whole_network_for_kubos_and_other_clusters() {
    let Some(mut network) = ClosedNetwork::enter(TCP, 0) else { return };
    let mut server = network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICDHTSERVER", "true")]);
    network.bootstrap = vec![public_address(&server)];
    let other = network.peer(None, &[]);
    let hidden =
        network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/4001")]);
    let reader = network.stranger();
    let holder = network.stranger();
    let files =
        [(&server, 1), (&other, 2), (&hidden, 3)].map(|(peer, seed)| (add(peer, seed).0, public_id(peer)));
    let finds = |(file, id): &(String, String)| {
        reader.ipfs(&["routing", "findprovs", file]).unwrap_or_default().contains(id)
    };
    until("Kubo has joined", || finds(&files[0]));
    // Kubo's DHT may have connected before its Bitswap started, which then never asks that peer.
    reader.ipfs(&["swarm", "disconnect", &network.bootstrap[0]]).unwrap();
    for file in &files {
        until("Kubo finds the provider", || finds(file));
        fetch(&reader, &file.0);
    }
    assert!(public_address(&hidden).contains("/p2p-circuit/"));

    let (folder, _) = provide_folder(&holder);
    let name = holder.ipfs(&["name", "publish", "-Q", &folder]).unwrap();
    assert_eq!(reader.ipfs(&["name", "resolve", &name]).unwrap(), format!("/ipfs/{folder}"));
    for peer in [&server, &other] {
        peer.ctl(&["pin", "add", "--no-status", &format!("/ipns/{name}")]).unwrap();
        peer.until_pinned(&folder).unwrap();
    }

    // A request above the limit ends its stream, and a record in another's name is not stored.
    let stranger = RawPeer::meet_as_stranger(&network.bootstrap[0]).await.unwrap();
    let mut stream = stranger.open_dht().await.unwrap();
    let unknown = [&[0x12, 32][..], &[0; 32]].concat();
    let named = [
        field(1, &[&[0x12, 32][..], &[7; 32]].concat()),
        field(2, &[&[0x29, 0x3f, 0xff][..], &[1; 14], &[6, 0, 1]].concat()),
    ];
    stream.say(&framed(&[vec![8, 2], field(2, &unknown), field(9, &named.concat())].concat())).await.unwrap();
    while stream.say(&framed(&[vec![8, 4], field(2, &[0; 20_000])].concat())).await.is_ok() {
        tokio::task::yield_now().await;
    }
    let unknown = cluster_client::Cid::try_from(unknown).unwrap().to_string();
    assert_eq!(reader.ipfs(&["routing", "findprovs", &unknown]).unwrap(), "");

    let only_there = holder.add_random(1000).unwrap();
    provide(&holder, &only_there);
    let of_holder = (only_there, holder.ipfs(&["id", "--format=<id>"]).unwrap());
    until("Kubo finds the other Kubo", || finds(&of_holder));
    server.peer.stop().and_then(|()| server.peer.start()).unwrap();
    reader.ipfs(&["swarm", "connect", &network.bootstrap[0]]).unwrap();
    until("the records have outlasted a restart", || finds(&of_holder));
}
