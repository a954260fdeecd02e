//! `pin edit` and `pin rm` with filters. The tier e2e tries them on real peers.

use super::run;
use cluster_testkit::fake_rest::{
    Answer, FakeServer, error, ok,
    samples::{CID, pin},
};

/// Like a Go peer, it lists its pin, which is called `n`, whatever the search.
async fn server(deletes: Vec<Answer>) -> FakeServer {
    const DELETE: &str = "DELETE /pins/ipfs/bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
    FakeServer::start([("GET /allocations", vec![ok(pin())]), (DELETE, deletes)]).await
}

#[tokio::test]
async fn a_peer_that_ignores_the_filters_loses_no_pin() {
    let server = server(vec![ok(pin())]).await;
    for filter in
        ["--name other", "--name-prefix other", "--metadata a=b", "--search other", "--tenant other"]
    {
        let run = run(&format!("--host {} pin rm {filter} --yes", server.host)).await;
        assert!(server.requests().iter().all(|request| request.starts_with("GET")), "{filter}: {run:?}");
    }
}

#[tokio::test]
async fn an_unclear_selection_sends_no_request() {
    let server = server(vec![ok(pin())]).await;
    for line in [
        "rm --yes",
        "rm --name-prefix= --yes",
        "rm --filter= --yes",
        "rm --filter , --yes",
        "rm --filter pin,typo --yes",
        "rm --metadata =nightly --yes",
        "rm --metadata a=b --metadata a=c --yes",
        "rm --filter all --force --yes",
        "rm --follow --tenant t --yes",
        "rm --filter all --wait --yes",
        "rm --health stuck --name n --yes",
        &format!("rm {CID} --dry-run"),
        &format!("rm {CID} --name n"),
        &format!("rm {CID} --tenant t"),
        "edit --name n -r 2 --yes",
        "edit --name-prefix n --name m --yes",
        "edit --name-prefix n --yes",
        &format!("edit {CID} -r 2 --dry-run"),
    ] {
        let run = run(&format!("--host {} pin {line}", server.host)).await;
        assert_eq!((run.code, server.requests().len()), (1, 0), "{line}: {run:?}");
    }
}

#[tokio::test]
async fn a_busy_peer_is_asked_again_and_a_refusal_ends_the_batch() {
    let server = server(vec![error(429, "busy"), ok(pin()), error(403, "no scope")]).await;
    let line = format!("--host {} pin rm --name n --yes", server.host);
    assert_eq!(run(&line).await.out, "unpinned 1, failed 0\n");
    let refused = run(&line).await;
    assert!(refused.code == 2 && refused.err.contains("stopped early: unpinned 0 of 1"), "{refused:?}");
}

#[tokio::test]
async fn a_peer_that_fails_every_request_ends_the_batch() {
    let server = FakeServer::start([("GET /allocations", vec![ok(pin().repeat(1000))])]).await;
    let run = run(&format!("--host {} pin rm --name n --yes", server.host)).await;
    assert!(run.code == 2 && server.requests().len() < 200, "{run:?}");
}
