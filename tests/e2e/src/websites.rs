//! Publishes websites and their names, and reads them from a gateway.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    http::Connection,
    kubo::{Kubo, KuboBinary},
    name_server::NameServer,
    own_network::OwnNetwork,
    peer::TestPeer,
    programs::Programs,
};
use std::process::Command;

/// Works as [`OwnNetwork::enter`], and starts the network's DNS server.
pub async fn name_server() -> Option<NameServer> {
    // Nothing can be built in the test's own network.
    Programs::build().unwrap();
    let network = OwnNetwork::enter().unwrap()?;
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    Some(NameServer::start().await.unwrap())
}

/// Returns a new key and its record for `cid`.
pub fn signed_by_kubo(cid: &str) -> (String, Vec<u8>) {
    let binary = KuboBinary::find_or_build(None).unwrap();
    let kubo = Kubo::start(&binary).unwrap();
    let key = kubo.ipfs(&["name", "publish", "-Q", "--allow-offline", "--resolve=false", cid]).unwrap();
    let record =
        Command::new(binary.path()).env("IPFS_PATH", kubo.repo_path()).args(["name", "get", &key]).output();
    (key, record.unwrap().stdout)
}

/// Uploads an IPNS record to the gateway, and returns the HTTP status.
pub fn put_record(peer: &TestPeer, name: &str, record: &[u8]) -> u16 {
    let headers = [("Content-Type", "application/vnd.ipfs.ipns-record".to_owned())];
    let mut connection = Connection::open(peer.ipfs.gateway).unwrap();
    connection
        .request_with_headers("PUT", &format!("/routing/v1/ipns/{name}"), &headers, record)
        .unwrap()
        .status
}

/// Returns a script that publishes a site with this text.
pub fn publish(text: &str, arguments: &str) -> String {
    format!("mkdir -p public; printf {text} >public/index.html; ctl publish blog public {arguments}")
}

/// Returns the index page of a site.
pub fn page(peer: &TestPeer, address: &str) -> String {
    String::from_utf8(peer.get(&format!("{address}/"), &[]).unwrap().body).unwrap()
}

/// Waits until the page at `path` is `text`.
pub fn until_served(peer: &TestPeer, path: &str, text: &str) {
    peer.until(text, || Ok(page(peer, path) == text)).unwrap();
}
