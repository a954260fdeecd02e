//! `cluster-service doctor` finds seeded mistakes, and none on a sound cluster.

use cluster_e2e::operator::Ran;
use cluster_testkit::{
    peer::{
        Holder::{Kubo, Node},
        TestPeer, port_in,
    },
    programs::Programs,
    service::shifted_clock,
};
use serde_json::Value;
use std::{
    io::{Read, Write},
    net::TcpListener,
    process::Command,
};

/// Runs `script` in a shell, in which `"$@"` is the doctor of `peer` and `$BASE` its folder. Returns the failed checks.
fn findings(peer: &TestPeer, script: &str) -> String {
    let mut shell = Command::new("unshare");
    let base = peer.peer.base();
    shell
        .args(["-rm", "sh", "-c", script, "sh"])
        .arg(Programs::build().unwrap().service)
        .args(["doctor", "--json"]);
    let ran =
        Ran::of(shell.envs(peer.peer.variables().to_vec()).env("BASE", base).env("IPFS_CLUSTER_PATH", base));
    let report: Value = serde_json::from_str(&ran.out).unwrap_or_else(|_| panic!("{ran:?}"));
    let problems = report["problems"].as_array().unwrap();
    assert_eq!(ran.code, if problems.is_empty() { 0 } else { 3 });
    assert!(problems.iter().all(|problem| problem["cause"] != "" && problem["remedy"] != ""));
    // The disk of the machine that runs the test may really be that full.
    let checks = problems.iter().map(|problem| problem["check"].as_str().unwrap());
    Vec::from_iter(checks.filter(|check| *check != "disk-full" || script.contains("tmpfs"))).join(",")
}

/// Answers like a Kubo of 2021, and returns its address.
fn old_kubo() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("/ip4/127.0.0.1/tcp/{}", listener.local_addr().unwrap().port());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().take(2) {
            assert!(stream.read(&mut [0; 4096]).unwrap() > 0);
            let body = r#"{"Version":"0.10.0","RepoSize":1,"StorageMax":1000}"#;
            write!(
                stream,
                "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });
    address
}

#[test]
#[ignore = "needs namespaces, faketime"]
fn each_seeded_mistake_is_found_and_nothing_else() {
    let mut first = TestPeer::start(Kubo, &[]).unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let peerstore = first.peer.base().join("peerstore");
    first
        .until("it knows the other", || Ok(std::fs::read_to_string(&peerstore)?.contains(second.peer.id())))
        .unwrap();
    for peer in [&first, &second] {
        assert_eq!(findings(peer, r#""$@""#), "");
    }
    // This one gets its wrong secret and its only address from the command that starts it.
    let mut stranger = TestPeer::start(Node, &[]).unwrap();
    stranger.peer.stop().unwrap();
    stranger.peer.join(&[first.peer.swarm_address()]);
    stranger.peer.start().unwrap();
    assert_eq!(findings(&stranger, r#""$@""#), "secret");
    first.peer.stop().unwrap();
    let secret = format!("CLUSTER_SECRET={}", "1".repeat(64));
    let old = format!("CLUSTER_IPFSHTTP_NODEMULTIADDRESS={}", old_kubo());
    let port = |peer: &TestPeer| port_in(&peer.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let taken = format!("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS=/ip4/127.0.0.1/tcp/{}", port(&second));
    let open = format!("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS=/ip4/0.0.0.0/tcp/{}", port(&first));
    let copy = "mkdir $BASE.copy && mount -t tmpfs -o size=20m none $BASE.copy && cp -p $BASE/*.* $BASE.copy && IPFS_CLUSTER_PATH=$BASE.copy";
    let ahead = format!("'{}'", shifted_clock("+90s").join("' '"));
    for (before, expected) in [
        ("", ""),
        (&*secret, "secret"),
        (&ahead, "clock"),
        (&taken, "port"),
        ("CLUSTER_IPFSHTTP_NODEMULTIADDRESS=/ip4/127.0.0.1/tcp/1", "kubo-absent"),
        (&old, "kubo-old"),
        (copy, "disk-full"),
        ("ulimit -n 256 &&", "open-files"),
        (&open, "open-api"),
        ("CLUSTER_CRDT_CLUSTERNAME=other", "settings"),
        ("CLUSTER_REPLICATIONFACTORMIN=1 CLUSTER_REPLICATIONFACTORMAX=2", "settings"),
        ("CLUSTER_REPLICATIONFACTORMIN=3 CLUSTER_REPLICATIONFACTORMAX=3", "settings,factors"),
        ("CLUSTER_DISABLEREPINNING=true", "healing-off"),
        ("CLUSTER_MONITORPINGINTERVAL=often", "configuration"),
        ("trap 'chmod 600 $BASE/identity.json' EXIT; chmod 644 $BASE/identity.json;", "file-mode"),
    ] {
        assert_eq!(findings(&first, &format!(r#"{before} "$@""#)), expected, "{before}");
    }

    let kubo = first.ipfs.kubo.as_ref().unwrap();
    kubo.ipfs(&["config", "Datastore.StorageMax", "1kB"]).unwrap();
    second.peer.stop().unwrap();
    second.peer.join(&[]);
    let itself = second.peer.id().to_owned();
    second.peer.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", &itself);
    assert_eq!(findings(&first, r#""$@""#), "kubo-full,unreachable");
    second.peer.start().unwrap();
    assert_eq!(findings(&first, r#""$@""#), "kubo-full,trust");
}

#[test]
#[ignore = "needs namespaces"]
fn whatever_stops_a_start_is_found() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    peer.peer.stop().unwrap();
    let stranger = "rm identity.json; $1 -c other init --ipfs embedded; mv other/identity.json .;";
    for (mistake, expected) in [
        ("chmod a-w .;", "not-writable"),
        ("chmod -R a-w store;", "not-writable"),
        ("chmod -R a-w blocks;", "not-writable"),
        ("rm -r blocks; ln -s unmounted blocks;", "not-writable"),
        (": >cluster.lock; chmod 0 cluster.lock;", "not-writable"),
        ("export CLUSTER_RESTAPI_SSLCERTFILE=cert.pem CLUSTER_RESTAPI_SSLKEYFILE=key.pem;", "start"),
        ("export CLUSTER_IPFSPROXY_LOGFILE=missing/log;", "start"),
        ("export CLUSTER_LISTENMULTIADDRESS=/ip4/127.0.0.1/udp/1/quic;", "start"),
        ("export IPFS_NS_MAP=nonsense;", "start"),
        ("mkdir denylists; : >denylists/own.deny; chmod 0 denylists/own.deny;", "start"),
        ("echo nobody >forgotten_peers;", "start"),
        ("echo nowhere >join-through;", "start"),
        ("echo 99 >store/CURRENT;", "store"),
        (stranger, "store"),
    ] {
        // Without capabilities, permissions hold for root too. A start that succeeds is ended, and fails the test.
        let script = format!(
            r#"copy=$(mktemp -d $BASE.XXXX); trap 'chmod -R u+w $copy' EXIT; cp -a $BASE/. $copy; cd $copy; export IPFS_CLUSTER_PATH=$copy
            {mistake} user='setpriv --bounding-set=-all --inh-caps=-all'
            $user "$@"; found=$?; $user timeout 60 $1 daemon >&2; [ $? = 1 ] && exit $found; exit 9"#
        );
        assert_eq!(findings(&peer, &script), expected, "{mistake}");
    }
    assert_eq!(findings(&peer, r#""$@""#), "");
}
