//! Published names as Kubo and Helia find them in the DHT, and their domains with Pebble.

use super::pebble::{Pebble, peer_at};
use cluster_e2e::closed_network::{ClosedNetwork, TCP, until};
use cluster_testkit::{
    kubo::Kubo,
    peer::{Holder, TestPeer},
};
use serde_json::Value;
use std::{
    fs,
    process::Command,
    time::{Duration, Instant},
};

const LIFETIME: Duration = Duration::from_secs(30);

fn publish(peer: &TestPeer, text: &str) -> Value {
    fs::write(peer.path("page"), text).unwrap();
    let page = peer.path("page");
    let lifetime = format!("--lifetime={}s", LIFETIME.as_secs());
    serde_json::from_str(
        &peer.ctl(&["--enc=json", "publish", "blog", page.to_str().unwrap(), &lifetime, "--ttl=1s"]).unwrap(),
    )
    .unwrap()
}

fn until_read(kubo: &Kubo, name: &Value, text: &str) {
    until(text, || {
        kubo.ipfs(&["cat", "--timeout=5s", name["address"].as_str().unwrap()]).is_ok_and(|read| read == text)
    });
}

#[test]
#[ignore = "needs namespaces, node, browser"]
fn kubo_and_helia_resolve_a_name_also_when_its_peer_is_gone() {
    let Some(network) = ClosedNetwork::enter(TCP, 2) else {
        return;
    };
    let first = network.peer(None, &[]);
    let _second = network.peer(Some(&first), &[]);
    let stranger = network.kubo_with("client", |config| config["Gateway"]["ExposeRoutingAPI"] = true.into());
    let check = |name: &Value, text: &str| {
        until_read(&stranger, name, text);
        let mut helia = Command::new("node");
        helia.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../ui/resolve-name.js"));
        let output =
            helia.args([&stranger.gateway().unwrap(), name["address"].as_str().unwrap()]).output().unwrap();
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).trim(),
            text,
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    };
    check(&publish(&first, "one"), "one");
    let name = publish(&first, "two");
    drop(first);
    let destroyed = Instant::now();
    until_read(&stranger, &name, "two");
    until("all records of the first peer have expired", || destroyed.elapsed() > LIFETIME);
    check(&name, "two");
}

#[test]
#[ignore = "needs namespaces"]
fn a_key_from_kubo_goes_on_and_a_peer_with_kubo_announces_it() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else {
        return;
    };
    let old = network.stranger();
    let own = network.stranger();
    // The peer that takes the commands is not on the network.
    let peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let _with_kubo =
        peer.add_peer(Holder::Kubo, &[("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", own.api())]).unwrap();
    let cid = old.add_random(1000).unwrap();
    let key = peer.path("key").display().to_string();
    let address = format!("/ipns/{}", old.ipfs(&["key", "gen", "blog"]).unwrap());
    until("Kubo is on the network", || old.ipfs(&["routing", "provide", &cid]).is_ok());
    old.ipfs(&["name", "publish", "--key=blog", "--sequence=50", "--ttl=1s", &cid]).unwrap();
    old.ipfs(&["key", "export", "blog", "-o", &key]).unwrap();
    until("the record is found", || own.ipfs(&["name", "resolve", "--nocache", &address]).is_ok());

    peer.ctl(&["name", "import", "blog", &key]).unwrap();
    peer.until("the site is taken over", || Ok(peer.get(&address, &[])?.body == old.read_offline(&cid)?))
        .unwrap();
    drop(old);
    let name = publish(&peer, "moved");
    assert_eq!([0, 1].map(|place| name["versions"][place]["version"].as_u64()), [Some(51), Some(50)]);
    until_read(&network.servers[0], &name, "moved");
}

#[test]
#[ignore = "needs namespaces"]
fn a_followed_record_stays_in_the_dht_without_its_author() {
    let Some(mut network) = ClosedNetwork::enter(TCP, 1) else {
        return;
    };
    let author = network.stranger();
    let mut peer = network.peer(None, &[]);
    let cid = author.add_random(1000).unwrap();
    until("Kubo is on the network", || author.ipfs(&["routing", "provide", &cid]).is_ok());
    let address = format!("/ipns/{}", author.ipfs(&["name", "publish", "-Q", &cid]).unwrap());
    until("it is followed", || peer.ctl(&["pin", "add", "--follow", "--wait", &address]).is_ok());

    // A new DHT has never seen the record.
    peer.peer.kill().unwrap();
    drop((author, network.servers.pop(), network.bootstrap.pop()));
    let server = network.kubo_with("server", |_| ());
    peer.peer
        .set_variable("CLUSTER_EMBEDDED_PUBLICBOOTSTRAP", &cluster_e2e::closed_network::address_of(&server));
    peer.peer.start().unwrap();
    until("it is announced again", || {
        server.ipfs(&["name", "resolve", "--nocache", &address]).is_ok_and(|path| path.ends_with(&cid))
    });
}

#[test]
#[ignore = "needs namespaces, pebble"]
fn a_domain_gets_its_certificate_without_a_restart() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else {
        return;
    };
    let pebble = Pebble::start(&network, 3600);
    let ip = network.new_ip();
    pebble.point("ipfs.example.org", &ip);
    pebble.point("www.example.org", &ip);
    let front = peer_at(&network, None, &ip, &[("CLUSTER_HTTPS_DOMAINS", "ipfs.example.org")]);
    let peer = front.add_peer(Holder::Node, &[]).unwrap();
    publish(&peer, "home");
    let [set, unset] = ["www.example.org", "new.example.org"]
        .map(|domain| peer.ctl(&["name", "domain", "add", "blog", domain]).unwrap());
    assert!(
        set.contains(&ip) && set.contains("_dnslink.www.example.org. TXT") && !set.contains(". A "),
        "{set}"
    );
    assert!(unset.contains("new.example.org. A "), "{unset}");
    front
        .until("the site is served", || {
            Ok(pebble.curl(&["https://www.example.org/"]).is_ok_and(|page| page == b"home"))
        })
        .unwrap();
}
