//! Strangers who flood a peer, lie to it and never read, while its cluster works.

use super::{add, fetch, provide_folder};
use cluster_client::Cid;
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, address_of, gauge, public_address, until},
    hostile::RawPeer,
    metrics::memory,
    protobuf::{field, framed, missing_block},
};
use cluster_testkit::{content::random_bytes, peer::Holder};
use std::{net::TcpStream, time::Duration};
use tokio::task::JoinSet;

/// A list of wants for these blocks.
fn wants(cids: impl Iterator<Item = Vec<u8>>) -> Vec<u8> {
    framed(&field(1, &cids.flat_map(|cid| field(1, &field(1, &cid))).collect::<Vec<_>>()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs namespaces"]
async fn strangers_cannot_stall_the_cluster() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else { return };
    let peer = network.peer(None, &[("CLUSTER_EMBEDDED_PUBLICMAXCONNECTIONS", "32")]);
    let other = peer.add_peer(Holder::Node, &[]).unwrap();
    let address = public_address(&peer);
    let (file, _) = add(&peer, 1);
    let stored = file.parse::<Cid>().unwrap().to_bytes();
    let mut attacks = JoinSet::new();
    let mut origins = Vec::new();
    for message in [
        wants((0..4000).map(missing_block)),
        // These ask for a block again and again, and none of them reads.
        wants([stored].into_iter()),
        framed(&field(3, &[field(1, &[1, 0x55, 0x12, 32]), field(2, &random_bytes(0, 100_000))].concat())),
    ] {
        let stranger = RawPeer::meet_as_stranger(&address).await.unwrap();
        assert!(stranger.open(RawPeer::CALLS).await.is_err());
        origins.push(format!("/ip6/3fff::1/tcp/1/p2p/{}", stranger.id()));
        attacks.spawn(async move {
            let mut stream = stranger.open(RawPeer::BLOCKS).await.unwrap();
            while stream.say(&message).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
    }
    // The liars are named first, and never send what they are asked for.
    let (folder, _) = provide_folder(&network.servers[0]);
    origins.push(address_of(&network.servers[0]));
    let pinned = peer.rest("POST", &format!("/pins/{folder}?origins={}", origins.join(","))).unwrap();
    assert_eq!(pinned.status, 200);
    other.until_pinned(&folder).unwrap();

    let mut crowd = Vec::new();
    for _ in 0..40 {
        crowd.extend(RawPeer::meet_as_stranger(&address).await.ok());
    }
    until("the crowd is cut", || gauge(&peer, "peers") <= 32);
    // They never finish a handshake. Only the last few hundred stay open, to stay below any limit on open files.
    let ip = address.split('/').nth(2).unwrap();
    let mut silent: Vec<_> = (0..500).map(|_| None).collect();
    for number in 0..3000 {
        silent[number % 500] = TcpStream::connect((ip, 4001)).ok();
    }
    let (during, _) = add(&peer, 2);
    other.until_pinned(&during).unwrap();
    assert!(memory(peer.peer.pid().unwrap(), "RssAnon:") < 200);

    drop((silent, crowd, attacks));
    until("a stranger is welcome again", || network.servers[0].ipfs(&["swarm", "connect", &address]).is_ok());
    fetch(&network.servers[0], &during);
}
