//! Tests that cluster peers connect their IPFS daemons to each other, so that the daemons can exchange content.

use cluster_testkit::{
    cluster::random_secret,
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::LIMIT,
    programs::Programs,
    service::Service,
};
use std::path::Path;

const FIRST: &str = "12D3KooWRmuMWTCRDPJgU6Lhgovh16Mc6pUAeynoz9uii3NSraDu";
const SECOND: &str = "12D3KooWEzimCSQfZVrDWeSuz9ybdt3L8G4ioYfsXeRRhN3cwsQW";

/// Creates a peer whose mock IPFS daemon reports `id` and `addresses`. `connect_swarms_delay` is an hour, so only
/// joining a cluster makes the peer connect its daemon to the others.
async fn peer(folder: &Path, secret: &str, id: &str, addresses: &[String]) -> (Service, MockKubo) {
    let ipfs = MockKubo::start().await.unwrap();
    let answer = serde_json::json!({ "ID": id, "Addresses": addresses, "AgentVersion": "kubo/mock" });
    ipfs.script(Endpoint::Id, Script::ending(End::Garbage(answer.to_string().into_bytes())));
    let environment = [
        ("CLUSTER_SECRET", secret),
        ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "1h"),
        ("CLUSTER_PEERWATCHINTERVAL", "500ms"),
    ];
    let program = Programs::build().unwrap().service;
    (Service::init(&program, &folder.join(id), &ipfs.api(), &environment).unwrap(), ipfs)
}

#[tokio::test]
async fn a_joining_peer_connects_its_daemon_by_any_address_that_works() {
    let (folder, secret) = (tempfile::tempdir().unwrap(), random_secret().unwrap());
    // List many unreachable, public-looking addresses before the loopback address that works.
    let mut addresses: Vec<String> =
        (1..=40).map(|host| format!("/ip4/198.51.100.{host}/tcp/4001/p2p/{FIRST}")).collect();
    let works = format!("/ip4/127.0.0.1/tcp/4001/p2p/{FIRST}");
    addresses.push(works.clone());
    let (mut first, _ipfs) = peer(folder.path(), &secret, FIRST, &addresses).await;
    first.start().unwrap();

    let own = [format!("/ip4/203.0.113.1/tcp/4001/p2p/{SECOND}")];
    let (mut second, ipfs) = peer(folder.path(), &secret, SECOND, &own).await;
    ipfs.script(Endpoint::SwarmConnect, Script::ending(End::Error("dial failed".to_owned())));
    ipfs.script_for(Endpoint::SwarmConnect, &works, Script::default());
    second.join(&[first.swarm_address()]);
    second.start().unwrap();
    let connected = ipfs.wait_until(LIMIT, |ipfs| ipfs.calls_for(Endpoint::SwarmConnect, &works) > 0).await;
    let tried = ipfs.calls(Endpoint::SwarmConnect);
    assert!(connected, "{tried} addresses were tried, not the one that works:\n{}", second.log_text());
}
