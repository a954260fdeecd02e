//! Tests that moving many pins costs confirmations in batches.

use cluster_testkit::{
    cids::identity_cid,
    cluster::Cluster,
    http::Connection,
    mock_kubo::{Endpoint, MockKubo, PinnedAs},
    peer::Mock,
    service::Service,
    waiting::holds_within,
};
use serde_json::json;
use std::time::{Duration, Instant};

const LIMIT: Duration = Duration::from_mins(10);

/// Allocates the pins `0..count` to `holders`, with requests to the first of them.
fn allocate(count: usize, holders: &[&Service]) {
    let ids = Vec::from_iter(holders.iter().map(|peer| peer.id()));
    let line = |number: &usize| {
        // The last copy is read before the other goes, and the mock has no blocks.
        let cid = identity_cid(&number.to_string()).unwrap().to_string();
        let factor = ids.len();
        let change = json!({
            "cid": cid, "replication_factor_min": factor, "replication_factor_max": factor, "user_allocations": ids
        });
        format!("{change}\n")
    };
    for numbers in Vec::from_iter(0..count).chunks(500) {
        let body: String = numbers.iter().map(line).collect();
        let answer = Connection::open_to(holders[0].socket().unwrap())
            .unwrap()
            .request_with_body("POST", "/pins", body.as_bytes())
            .unwrap();
        let outcomes = String::from_utf8(answer.body).unwrap();
        assert_eq!(outcomes.matches("\"code\":200").count(), numbers.len(), "{outcomes}");
    }
}

async fn move_pins(count: usize) {
    let cluster = Cluster::new(&[]).unwrap().with_members([Mock; 2]).unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let [(from, from_ipfs), (to, to_ipfs)] =
        [0, 1].map(|number| (&cluster.members[number].peer, &cluster.members[number].ipfs));
    let until_held = async |ipfs: &MockKubo, pins| {
        assert!(holds_within(LIMIT, async || ipfs.pin_count(PinnedAs::Recursive) == pins).await);
    };
    allocate(count, &[from]);
    until_held(from_ipfs, count).await;

    let began = Instant::now();
    allocate(count, &[from, to]);
    until_held(to_ipfs, count).await;
    allocate(count, &[to]);
    until_held(from_ipfs, 0).await;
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
async fn a_thousand_pins_are_confirmed_in_batches() {
    move_pins(1000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "soak"]
async fn a_hundred_thousand_pins_are_confirmed_in_batches() {
    move_pins(100_000).await;
}
