//! A real Kubo uses a peer as its remote pinning service, through the commands of `ipfs pin remote`.

use cluster_client::{TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, LIMIT, TestPeer, port_in},
};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    fs,
    time::{Duration, Instant},
};

/// Runs a command of `ipfs pin remote` with the cluster as its service.
fn remote(person: &Kubo, arguments: &[&str]) -> anyhow::Result<String> {
    person.ipfs(&[&["pin", "remote"], arguments, &["--service=cluster"]].concat())
}

#[tokio::test]
async fn ipfs_pin_remote_works_with_the_cluster() {
    let password = [("CLUSTER_PINSVCAPI_BASICAUTHCREDENTIALS", "ann:secret")];
    let one = TestPeer::with_kubo(&password).unwrap();
    let port = port_in(&one.peer, "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let url = format!("http://127.0.0.1:{port}");
    let ann = [("Authorization", "Basic YW5uOnNlY3JldA==".to_owned())];
    let token = Connection::open(port).unwrap().request_with_headers("POST", "/token", &ann, b"").unwrap();
    let token: serde_json::Value = serde_json::from_slice(&token.body).unwrap();

    let person = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    person
        .ipfs(&["pin", "remote", "service", "add", "cluster", &url, token["token"].as_str().unwrap()])
        .unwrap();
    let mut cids = Vec::new();
    // Kubo asks for pages of ten.
    for number in 0..12 {
        let file = one.path("content");
        fs::write(&file, format!("content {number}")).unwrap();
        cids.push(person.add(&file).unwrap());
    }

    // The cluster's IPFS daemon can find the content only by dialing the user's Kubo, named in the request's `origins`.
    let added = remote(&person, &["add", "--name=first", &cids[0]]).unwrap();
    assert!(added.contains("pinned"), "{added}");
    assert!(one.pinned("recursive").unwrap().contains(&cids[0]));
    for cid in &cids[1..] {
        remote(&person, &["add", "--background", "--name=other", cid]).unwrap();
        // The pin must be listed at once.
        let listed = remote(&person, &["ls", "--status=queued,pinning,pinned", "--cid", cid]).unwrap();
        assert!(listed.contains(cid), "{listed}");
    }
    // Pagination must return each pin exactly once, even though all were created within seconds.
    let deadline = Instant::now() + LIMIT;
    loop {
        let listed = remote(&person, &["ls"]).unwrap();
        let found: Vec<&str> = listed.lines().map(|line| line.split_whitespace().next().unwrap()).collect();
        assert_eq!(found.iter().collect::<BTreeSet<_>>().len(), found.len(), "{listed}");
        if found.len() == cids.len() {
            break;
        }
        assert!(Instant::now() < deadline, "{listed}\n{}", one.peer.log_text());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let stat = person.ipfs(&["pin", "remote", "service", "ls", "--stat"]).unwrap();
    assert!(stat.contains("0/0/12/0"), "{stat}");

    // A pin that was made through the REST API is listed too. Nobody has its content, so its status stays `pinning`.
    let lost = made_up_cid(1).unwrap();
    one.pin(&lost, &PinOptions { name: "lost".to_owned(), ..PinOptions::default() }).await.unwrap();
    one.until_tracked(&lost, TrackerStatus::Pinning).await.unwrap();
    let listed = remote(&person, &["ls", "--status=queued,pinning"]).unwrap();
    assert!(listed.contains(&lost.to_string()) && listed.lines().count() == 1, "{listed}");

    remote(&person, &["rm", "--name=first"]).unwrap();
    remote(&person, &["rm", "--name=other", "--force"]).unwrap();
    remote(&person, &["rm", "--name=lost", "--status=queued,pinning"]).unwrap();
    let left = remote(&person, &["ls", "--status=queued,pinning,pinned,failed"]).unwrap();
    assert_eq!(left.trim(), "");
}

#[test]
fn created_orders_the_pins_for_good_and_a_pin_that_is_retried_has_not_failed() {
    for consensus in ["crdt", "raft"] {
        let hasty = [("CLUSTER_IPFSHTTP_PINTIMEOUT", "100ms")];
        let first = TestPeer::start_with_consensus(consensus, Holder::Node, &hasty).unwrap();
        let second = first.add_peer(Holder::Node, &hasty).unwrap();
        for peer in [&first, &second] {
            let has_both = || Ok(peer.ctl(&["health", "metrics", "ping"])?.lines().count() == 2);
            peer.until("the peers have each other's pings", has_both).unwrap();
        }
        let call = |peer: &TestPeer, method: &str, path: &str, body: Value| -> Value {
            let port = port_in(&peer.peer, "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS").unwrap();
            let answer =
                Connection::open(port).unwrap().request_with_body(method, path, body.to_string().as_bytes());
            serde_json::from_slice(&answer.unwrap().body).unwrap()
        };
        let listed = |query: &str| -> Vec<Value> {
            let page = call(&first, "GET", &format!("/pins?limit=100&{query}"), json!({}));
            page["results"].as_array().unwrap().iter().rev().map(|pin| pin["created"].clone()).collect()
        };
        let cids: Vec<_> = (0..12).map(|number| made_up_cid(number).unwrap().to_string()).collect();
        let pin = |(cid, peer)| call(peer, "POST", "/pins", json!({ "cid": cid }))["created"].clone();
        let created: Vec<_> = cids.iter().zip([&first, &second].into_iter().cycle()).map(pin).collect();
        first.until("all pins have arrived", || Ok(listed("").len() == cids.len())).unwrap();
        // This waits until the pins are a second old, so the edits below have another timestamp.
        assert_eq!(listed(&format!("after={}", created[4].as_str().unwrap())), created[5..]);

        call(&first, "POST", "/pins", json!({ "cid": cids[0], "name": "again" }));
        call(&first, "POST", &format!("/pins/{}", cids[1]), json!({ "cid": cids[1], "name": "replaced" }));
        first.ctl(&["pin", "add", "--no-status", "--name", "edited", &cids[2]]).unwrap();
        first.ctl(&["pin", "update", "--no-status", &cids[0], &cids[3]]).unwrap();
        assert_eq!(listed(""), created);
        assert_eq!(listed(&format!("before={}", created[5].as_str().unwrap())), created[..5]);
        assert_eq!(first.ctl(&["pin", "ls"]).unwrap().lines().count(), cids.len());

        let status = || call(&first, "GET", &format!("/pins/{}", cids[11]), json!({}));
        first
            .until("a peer has failed to pin", || Ok(status()["info"]["status_details"].is_string()))
            .unwrap();
        assert_ne!(status()["status"], "failed");
        assert!(listed("status=failed").is_empty() && listed("status=pinned").is_empty());
    }
}
