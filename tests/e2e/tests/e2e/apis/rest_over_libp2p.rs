//! The REST API over libp2p. It has its own libp2p host and identity, and `cluster-ctl` connects to its `/p2p/`
//! address.

use cluster_testkit::{
    cids::made_up_cid,
    mock_kubo::{Endpoint, MockKubo, Script},
    peer::{LIMIT, TestPeer},
    ports::{free_ports, loopback},
    programs::Programs,
};
use std::{
    fs,
    path::Path,
    process::{Command, Output, Stdio},
    time::Duration,
};

/// Makes an identity, and returns its ID and private key.
fn identity(folder: &Path) -> (String, String) {
    let init = Command::new(Programs::build().unwrap().service)
        .arg("--config")
        .arg(folder)
        .arg("init")
        .output()
        .unwrap();
    assert!(init.status.success(), "{init:?}");
    let text = fs::read_to_string(folder.join("identity.json")).unwrap();
    let identity: serde_json::Value = serde_json::from_str(&text).unwrap();
    let part = |name: &str| identity[name].as_str().unwrap().to_owned();
    (part("id"), part("private_key"))
}

fn ctl(program: &Path, host: &str, arguments: &[&str]) -> Output {
    Command::new(program).args(["--host", host]).args(arguments).output().unwrap()
}

fn with<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    [&["--basic-auth", "alice:pa55word"], arguments].concat()
}

fn printed(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout.clone()).unwrap()
}

#[tokio::test]
async fn ctl_reaches_a_peer_by_the_id_of_its_api() {
    let folder = tempfile::tempdir().unwrap();
    let (id, key) = identity(&folder.path().join("of the api"));
    let [address] = free_ports::<1>().unwrap().map(loopback);
    let host = format!("{address}/p2p/{id}");
    let one = TestPeer::with_mock(&[
        ("CLUSTER_RESTAPI_LIBP2PLISTENMULTIADDRESS", &address),
        ("CLUSTER_RESTAPI_ID", &id),
        ("CLUSTER_RESTAPI_PRIVATEKEY", &key),
        ("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "alice:pa55word"),
    ])
    .await
    .unwrap();
    let ours = Programs::build().unwrap().ctl;
    let refused = ctl(&ours, &host, &["id"]);
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    let shown = printed(&ctl(&ours, &host, &with(&["id"])));
    assert!(shown.starts_with(one.peer.id()), "{shown}");
    for number in 0..3 {
        let cid = made_up_cid(number).unwrap().to_string();
        printed(&ctl(&ours, &host, &with(&["pin", "add", "--no-status", &cid])));
    }
    assert_eq!(printed(&ctl(&ours, &host, &with(&["pin", "ls"]))).lines().count(), 3);

    // Connecting must fail with a wrong peer ID, and with an address where nothing listens.
    let other = format!("{address}/p2p/{}", one.peer.id());
    for host in
        [other.as_str(), "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWEzimCSQfZVrDWeSuz9ybdt3L8G4ioYfsXeRRhN3cwsQW"]
    {
        let failed = ctl(&ours, host, &with(&["id"]));
        assert_eq!(failed.status.code(), Some(1), "{failed:?}");
        assert!(String::from_utf8_lossy(&failed.stdout).contains("cannot connect"), "{failed:?}");
    }
    // Connecting with the wrong secret must fail rather than hang, and the error must not reveal the secret.
    let secret = "5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5ec5";
    let file = folder.path().join("secret");
    fs::write(&file, format!("{secret}\n")).unwrap();
    for flags in [["--secret", secret], ["--secret-file", file.to_str().unwrap()]] {
        let failed = ctl(&ours, &host, &with(&[&flags[..], &["id"]].concat()));
        assert_eq!(failed.status.code(), Some(1), "{failed:?}");
        assert!(!String::from_utf8_lossy(&failed.stdout).contains("5ec5"), "{failed:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_peer_still_answers_open_requests() {
    let folder = tempfile::tempdir().unwrap();
    let (id, key) = identity(&folder.path().join("of the api"));
    let [address] = free_ports::<1>().unwrap().map(loopback);
    let mut one = TestPeer::with_mock(&[
        ("CLUSTER_RESTAPI_LIBP2PLISTENMULTIADDRESS", &address),
        ("CLUSTER_RESTAPI_ID", &id),
        ("CLUSTER_RESTAPI_PRIVATEKEY", &key),
    ])
    .await
    .unwrap();
    one.ipfs.script(Endpoint::RepoGc, Script::after(Duration::from_secs(2)));
    let collecting = Command::new(Programs::build().unwrap().ctl)
        .args(["--host", &format!("{address}/p2p/{id}"), "ipfs", "gc", "--local"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let is_collecting = |ipfs: &MockKubo| ipfs.open_calls(Endpoint::RepoGc) == 1;
    assert!(
        one.ipfs.wait_until(LIMIT, is_collecting).await,
        "the IPFS daemon got no request to collect garbage"
    );
    tokio::task::block_in_place(|| one.peer.stop()).unwrap();
    printed(&collecting.wait_with_output().unwrap());
}

#[test]
fn libp2p_listen_multiaddress_needs_an_identity() {
    let folder = tempfile::tempdir().unwrap();
    let base = folder.path().join("peer");
    identity(&base);
    let output = Command::new(Programs::build().unwrap().service)
        .arg("--config")
        .arg(&base)
        .args(["config", "check"])
        .env("CLUSTER_RESTAPI_LIBP2PLISTENMULTIADDRESS", "/ip4/127.0.0.1/tcp/0")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(
        text.contains("api.restapi.libp2p_listen_multiaddress") && text.contains("id and private_key"),
        "{text}"
    );
}
