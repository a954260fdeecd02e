//! Tests that cluster peers connect their IPFS daemons to each other, so that the daemons can exchange content.

use cluster_testkit::{
    cluster::Cluster,
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::LIMIT,
};

const FIRST: &str = "12D3KooWRmuMWTCRDPJgU6Lhgovh16Mc6pUAeynoz9uii3NSraDu";
const SECOND: &str = "12D3KooWEzimCSQfZVrDWeSuz9ybdt3L8G4ioYfsXeRRhN3cwsQW";

/// Starts a mock IPFS daemon that reports `id` and `addresses`.
async fn daemon(id: &str, addresses: &[String]) -> MockKubo {
    let ipfs = MockKubo::start().await.unwrap();
    let answer = serde_json::json!({ "ID": id, "Addresses": addresses, "AgentVersion": "kubo/mock" });
    ipfs.script(Endpoint::Id, Script::ending(End::Garbage(answer.to_string().into_bytes())));
    ipfs
}

#[tokio::test]
async fn a_joining_peer_connects_its_daemon_by_any_address_that_works() {
    // List many unreachable, public-looking addresses before the loopback address that works.
    let mut addresses: Vec<String> =
        (1..=40).map(|host| format!("/ip4/198.51.100.{host}/tcp/4001/p2p/{FIRST}")).collect();
    let works = format!("/ip4/127.0.0.1/tcp/4001/p2p/{FIRST}");
    addresses.push(works.clone());
    let own = [format!("/ip4/203.0.113.1/tcp/4001/p2p/{SECOND}")];
    let ipfs = daemon(SECOND, &own).await;
    ipfs.script(Endpoint::SwarmConnect, Script::ending(End::Error("dial failed".to_owned())));
    ipfs.script_for(Endpoint::SwarmConnect, &works, Script::default());
    // With this delay, only joining a cluster makes a peer connect its daemon to the others.
    let environment = [("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "1h"), ("CLUSTER_PEERWATCHINTERVAL", "500ms")];
    let daemons = [daemon(FIRST, &addresses).await, ipfs];
    let cluster = Cluster::new(&environment).unwrap().with_members(daemons).unwrap();
    let ipfs = &cluster.members[1].ipfs;
    let connected = ipfs.wait_until(LIMIT, |ipfs| ipfs.calls_for(Endpoint::SwarmConnect, &works) > 0).await;
    let tried = ipfs.calls(Endpoint::SwarmConnect);
    assert!(connected, "{tried} addresses were tried, not the one that works:\n{}", cluster.logs());
}
