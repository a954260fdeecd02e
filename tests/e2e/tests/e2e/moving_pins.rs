//! Tests that moving many pins costs confirmations in batches.

use cluster_testkit::{
    cluster::random_secret,
    http::Connection,
    mock_kubo::{Endpoint, MockKubo, PinnedAs},
    one_peer::{client_of, made_up_cid, port_in},
    service::{Programs, Service},
    waiting::holds_within,
};
use serde_json::json;
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_mins(10);

/// Allocates the pins `0..count` to `holders`, with requests to the first of them.
fn allocate(count: usize, holders: &[&Service]) {
    let ids = Vec::from_iter(holders.iter().map(|peer| peer.id()));
    let line = |number: &usize| {
        let (cid, factor) = (made_up_cid(*number as u64).unwrap().to_string(), ids.len());
        let change = json!({
            "cid": cid, "replication_factor_min": factor, "replication_factor_max": factor, "user_allocations": ids
        });
        format!("{change}\n")
    };
    let port = port_in(holders[0], "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    for numbers in Vec::from_iter(0..count).chunks(500) {
        let body: String = numbers.iter().map(line).collect();
        let answer =
            Connection::open(port).unwrap().request_with_body("POST", "/pins", body.as_bytes()).unwrap();
        let outcomes = String::from_utf8(answer.body).unwrap();
        assert_eq!(outcomes.matches("\"code\":200").count(), numbers.len(), "{outcomes}");
    }
}

async fn move_pins(count: usize) {
    let (folder, secret) = (tempfile::tempdir().unwrap(), random_secret().unwrap());
    let (from_ipfs, to_ipfs) = (MockKubo::start().await.unwrap(), MockKubo::start().await.unwrap());
    let start = |name: &str, ipfs: &MockKubo, joins: &[&str]| {
        let (program, base) = (Programs::build().unwrap().service, folder.path().join(name));
        let mut peer = Service::init(&program, &base, &ipfs.api(), &[("CLUSTER_SECRET", &secret)]).unwrap();
        peer.join(joins);
        peer.start().unwrap();
        peer
    };
    let from = start("from", &from_ipfs, &[]);
    let to = start("to", &to_ipfs, &[from.swarm_address()]);
    for peer in [&from, &to] {
        let client = client_of(peer).await.unwrap();
        for metric in ["ping", "freespace", "tag:group"] {
            assert!(holds_within(LIMIT, async || client.metrics(metric).await.unwrap().len() == 2).await);
        }
    }
    let until_held = async |ipfs: &MockKubo, pins| {
        assert!(holds_within(LIMIT, async || ipfs.pin_count(PinnedAs::Recursive) == pins).await);
    };
    allocate(count, &[&from]);
    until_held(&from_ipfs, count).await;

    let began = Instant::now();
    allocate(count, &[&from, &to]);
    until_held(&to_ipfs, count).await;
    allocate(count, &[&to]);
    until_held(&from_ipfs, 0).await;
    assert_eq!(to_ipfs.pin_count(PinnedAs::Recursive), count);

    // Each call for confirmations asks the daemon for its ID, as the peer also does once a second.
    let calls = to_ipfs.calls(Endpoint::Id).saturating_sub(began.elapsed().as_secs());
    let batches =
        to_ipfs.log().into_iter().filter(|(call, cids)| *call == Endpoint::PinLs && cids.contains(' '));
    let (batches, cids) =
        batches.fold((0, 0), |(batches, all), (_, cids)| (batches + 1, all + cids.split(' ').count()));
    println!(
        "{count} pins moved in {:?}: about {calls} calls, and {batches} times pin/ls for {cids} CIDs",
        began.elapsed()
    );
    assert!(calls as usize <= count / 10 && batches <= count / 10 && cids >= count * 9 / 10);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_thousand_pins_are_confirmed_in_batches() {
    move_pins(2000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "soak"]
async fn a_hundred_thousand_pins_are_confirmed_in_batches() {
    move_pins(100_000).await;
}
