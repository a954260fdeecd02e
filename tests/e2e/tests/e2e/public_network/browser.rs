//! Chromium as the reader, with no server but the peer.

use super::pebble::{Pebble, peer_at};
use cluster_e2e::closed_network::{ClosedNetwork, TCP, gauge, public_addresses, until};
use cluster_testkit::content::random_bytes;
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};
use std::{fs, process::Command};

#[test]
#[ignore = "needs namespaces, pebble, node, browser"]
fn chromium_loads_a_site_by_web_socket_and_by_https() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else {
        return;
    };
    let pebble = Pebble::start(&network, 3600);
    let ip = network.new_ip();
    let name = "ipfs.example.org";
    pebble.point(name, &ip);
    let peer = peer_at(&network, None, &ip, &[("CLUSTER_HTTPS_DOMAINS", name)]);
    let site = peer.path("site");
    let large = random_bytes(1, 3 << 20);
    fs::create_dir(&site).unwrap();
    fs::write(site.join("index.html"), "<h1>Welcome</h1>").unwrap();
    fs::write(site.join("large"), &large).unwrap();
    let cid = peer.add(&site, &["--cid-version=1"]).unwrap();
    until("both addresses are announced", || {
        public_addresses(&peer).iter().filter(|one| one.contains("/tls/")).count() == 2
    });

    for way in ["https", "websocket"] {
        let mut node = Command::new("node");
        node.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../ui/verified-fetch.js")).env("PEER_IP", &ip);
        let output = node.args([&format!("https://{name}"), &cid, way, &pebble.issuer()]).output().unwrap();
        let expected = format!("Welcome {}\n", HEXLOWER.encode(&Sha256::digest(&large)));
        assert_eq!(
            String::from_utf8_lossy(&output.stdout),
            expected,
            "{way}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        assert_eq!(gauge(&peer, "blocks_sent") > 0, way == "websocket");
    }
}
