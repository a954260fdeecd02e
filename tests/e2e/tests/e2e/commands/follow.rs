//! End-to-end tests of the `cluster-follow` command line (reference/cluster-follow.md), against a cluster peer that
//! publishes a configuration for followers.

use cluster_client::api_types::PinOptions;
use cluster_testkit::{
    cids::made_up_cid,
    file_server::FileServer,
    follower::{COLUMNS, Follower, NAME, published},
    mock_kubo::{Endpoint, Script},
    peer::TestPeer,
};
use std::{fs, time::Duration};

#[tokio::test]
async fn run_waits_for_the_ipfs_daemon_and_uses_the_gateway_for_names() {
    let program = Follower::beside_mock().await.unwrap();
    let server = FileServer::start("").unwrap();
    server.answer("500 Internal Server Error", &[], "no link");
    program.ipfs.shut();
    let gateway = server.url("");
    let mut running = program
        .start(&[NAME, "run", "--init", "example.org", "--gateway", &gateway["http://".len()..]])
        .unwrap();
    running.until_logged("Checking if IPFS is online").await.unwrap();
    assert_eq!(server.request_count(), 0);
    program.ipfs.reopen().await.unwrap();
    assert_eq!(running.until_ended().await.unwrap(), Some(1));
    assert!(
        running.log().unwrap().contains("unsuccessful request (500): no link"),
        "{}",
        running.log().unwrap()
    );
    assert!(server.last_request().starts_with("GET /ipns/example.org "), "{}", server.last_request());

    // `stop` also stops a follower that is still waiting for its IPFS daemon.
    program.ipfs.shut();
    let mut running = program.start(&[NAME, "run"]).unwrap();
    running.until_logged("Checking if IPFS is online").await.unwrap();
    assert!(program.said(&[NAME, "stop"]).await.unwrap().contains("has stopped"));
    assert_eq!(running.child.0.wait().unwrap().code(), Some(1), "{}", running.log().unwrap());
}

#[tokio::test]
async fn under_the_name_of_gos_program_it_writes_service_json() {
    let mut program = Follower::beside_mock().await.unwrap();
    let link = program.folder().join("ipfs-cluster-follow");
    std::os::unix::fs::symlink(&program.program, &link).unwrap();
    program.program = link;
    let said = program.said(&[NAME, "init", "example.org"]).await.unwrap();
    assert!(said.contains("http://127.0.0.1:8080/ipns/example.org"), "{said}");
    assert!(said.contains("ipfs-cluster-follow \"friends\" run"), "{said}");
    let written = fs::read_to_string(program.base().join("service.json")).unwrap();
    assert_eq!(written, "{\n  \"source\": \"http://127.0.0.1:8080/ipns/example.org\"\n}");
    assert!(program.said(&["--version"]).await.unwrap().starts_with("ipfs-cluster-follow version "));
    program.ipfs.shut();
    let mut running = program.start(&[NAME, "run"]).unwrap();
    running.until_logged("Checking if IPFS is online").await.unwrap();
    let error = program.refused(&[NAME, "remove", "--force"]).await.unwrap();
    assert!(error.ends_with("To stop the follower, run: ipfs-cluster-follow friends stop\n"), "{error}");
    let output = program.run(&[NAME, "nonsense"]).await.unwrap();
    assert_eq!(output.status.code(), Some(3));
    assert!(program.refused(&["../friends", "info"]).await.unwrap().contains("is not a valid cluster name"));
}

/// Number of pins in the test of the first sync's progress line.
const WATCHED: u64 = 80;
/// How long the mock IPFS daemon takes per pin. With ten concurrent pins, the sync lasts several seconds.
const EACH: Duration = Duration::from_millis(800);

#[tokio::test]
async fn a_terminal_shows_the_progress_of_the_first_sync() {
    let trusted = TestPeer::with_mock(&[]).await.unwrap();
    let program = Follower::beside_mock().await.unwrap();
    let server = FileServer::start(&published(&trusted).unwrap()).unwrap();
    program.ipfs.script(Endpoint::PinAdd, Script::after(EACH));
    for number in 0..WATCHED {
        trusted.pin(&made_up_cid(number).unwrap(), &PinOptions::default()).await.unwrap();
    }
    let mut running = program.start_on_terminal(&[NAME, "run", "--init", &server.url("")]).unwrap();
    let end = "s: 80 pins: 80 pinned, 0 pinning, 0 errors | 80 blocks: 80 merged, 0 missing\r\n";
    running.until_logged(end).await.unwrap();
    let shown = running.log().unwrap();
    let statuses = statuses(&shown);
    let counted = |status: &str| {
        let (before, _) = status.split_once(" pinned, ")?;
        before.rsplit(' ').next()?.parse::<u64>().ok()
    };
    let pinned: Vec<u64> = statuses.iter().filter_map(|status| counted(status)).collect();
    assert!(pinned.is_sorted() && pinned.iter().any(|count| (1..WATCHED).contains(count)), "{statuses:?}");
    let estimated =
        |status: &&&str| status.starts_with("First sync: about ") && status.contains("s left | 80 pins: ");
    assert!(statuses.iter().any(|status| estimated(&status)), "{statuses:?}");
    let widest = statuses.iter().map(|status| status.chars().count()).max();
    assert!(widest < Some(usize::from(COLUMNS)), "{widest:?}: {statuses:?}");
    assert!(shown.contains("First sync finished after "), "{shown}");

    // Pins that arrive after the first sync must not bring the progress line back.
    let length = running.log().unwrap().matches("First sync: ").count();
    trusted.pin(&made_up_cid(WATCHED).unwrap(), &PinOptions::default()).await.unwrap();
    let listed = |list: &str| list.lines().filter(|line| line.starts_with("pinned ")).count() == 81;
    program.until_listed(&mut running, "one more", listed).await.unwrap();
    assert!(program.said(&[NAME, "stop"]).await.unwrap().contains("has stopped"));
    assert_eq!(running.log().unwrap().matches("First sync: ").count(), length);
}

/// Extracts each redraw of the progress line from captured terminal output.
fn statuses(shown: &str) -> Vec<&str> {
    let lines = shown.split("\r\x1b[K").filter_map(|part| part.split("\r\n").last());
    lines.filter(|line| line.starts_with("First sync: ")).collect()
}
