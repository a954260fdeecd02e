//! Peers find each other through `dnsaddr` records of a domain. The test has its own network and name server.

use cluster_testkit::{
    mock_kubo::MockKubo,
    name_server::{NameServer, Record},
    own_network::OwnNetwork,
    peer::{LIMIT, Mock, TestPeer},
    programs::Programs,
    waiting::holds_within,
};

const DOMAIN: &str = "/dnsaddr/cluster.example";
const RECORDS: &str = "_dnsaddr.cluster.example";

const SECRET: (&str, &str) =
    ("CLUSTER_SECRET", "5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5");

fn naming(peer: &TestPeer<MockKubo>) -> Record {
    Record::Txt(format!("dnsaddr={}", peer.peer.swarm_address()))
}

/// Waits until `one` lists `other` as a member.
async fn until_it_knows(one: &TestPeer<MockKubo>, other: &TestPeer<MockKubo>) {
    let known = async || one.client.id().await.unwrap().cluster_peers.unwrap_or_default();
    let knows = async || known().await.iter().any(|peer| peer.as_str() == other.peer.id());
    assert!(holds_within(LIMIT, knows).await, "{}", one.peer.log_text());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_domain_stands_for_the_peers_that_it_names() {
    // Build first: the test re-executes itself in a network without internet access, where cargo cannot build.
    Programs::build().unwrap();
    let Some(network) = OwnNetwork::enter().unwrap() else { return };
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    let names = NameServer::start().await.unwrap();
    let first = TestPeer::with_mock(&[SECRET]).await.unwrap();
    names.set(RECORDS, [naming(&first)]);

    let configured = TestPeer::with_mock(&[SECRET, ("CLUSTER_PEERADDRESSES", DOMAIN)]).await.unwrap();
    until_it_knows(&configured, &first).await;

    let mut joining = TestPeer::new("crdt", Mock, &[SECRET]).unwrap();
    joining.peer.join(&[DOMAIN]);
    // The DNS records include the joining peer itself, as they would if the domain listed all peers of a cluster.
    names.set(RECORDS, [naming(&joining), naming(&first)]);
    joining.start_again().unwrap();
    until_it_knows(&joining, &first).await;

    let added = TestPeer::with_mock(&[SECRET]).await.unwrap();
    names.set(RECORDS, [naming(&added)]);
    let output = first.ctl_output(&["peers", "add", DOMAIN]).unwrap();
    assert!(output.status.success(), "{output:?}");
    let said = String::from_utf8(output.stdout).unwrap();
    assert!(said.contains(added.peer.id()), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_domain_can_name_the_tcp_address_of_a_rest_api() {
    let programs = Programs::build().unwrap();
    let Some(network) = OwnNetwork::enter().unwrap() else { return };
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    let names = NameServer::start().await.unwrap();
    let one = TestPeer::with_mock(&[]).await.unwrap();
    let port = one.peer.socket().unwrap().parse::<std::net::SocketAddr>().unwrap().port();
    let id = async |addresses: &[&str]| {
        names.set(RECORDS, addresses.iter().map(|address| Record::Txt(format!("dnsaddr={address}"))));
        let mut ctl = tokio::process::Command::new(&programs.ctl);
        let output = ctl.args(["--host", DOMAIN, "--force-http", "id"]).output().await.unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let direct = format!("/ip4/127.0.0.1/tcp/{port}");
    let named = format!("/dns4/localhost/tcp/{port}");
    names.set("_dnsaddr.more.example", [Record::Txt(format!("dnsaddr={direct}"))]);
    let dead = "/ip4/127.0.0.1/tcp/1";
    let useless = "/ip4/127.0.0.1/udp/9094";
    for addresses in [&[&*direct][..], &[&named], &["/dnsaddr/more.example"], &[dead, &direct, useless]] {
        let said = id(addresses).await;
        assert!(said.contains(one.peer.id()), "{addresses:?}: {said}");
    }
    let said = id(&[useless, "/unix/nothing.sock"]).await;
    assert!(said.contains("has no TXT record") && said.contains("/tcp/<port>"), "{said}");
}
