//! Replays traffic recorded from a Go peer against a fresh Rust peer.

use cluster_e2e::{
    hostile::{Requests, Session},
    replay::{recorded, replay},
};

// Use a multi-threaded runtime, because some calls block the test's thread.
#[tokio::test(flavor = "multi_thread")]
async fn our_peer_arrives_at_the_pinset_of_the_go_peer() {
    let session = Session::read(&recorded()).unwrap();
    let requests = replay(&session).await.unwrap();
    let nothing_else =
        Requests { answered: requests.answered, served: requests.served, ..Requests::default() };
    assert_eq!(requests, nothing_else);
    assert!(requests.served >= session.blocks.len() && requests.answered > 0, "{requests:?}");
}
