//! A peer with a mock IPFS daemon that fails in many ways. Other pins must not be affected, errors must say what
//! happened and where, and everything must recover by itself.

use cluster_client::{Cid, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    mock_kubo::{End, Endpoint, MockKubo, PinnedAs, Script},
    peer::{LIMIT, TestPeer},
    waiting::holds_within,
};
use std::time::{Duration, Instant};

/// The shortest possible time-outs and retries.
const QUICK: [(&str, &str); 3] = [
    ("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s"),
    ("CLUSTER_IPFSHTTP_UNPINTIMEOUT", "1s"),
    ("CLUSTER_PINRECOVERINTERVAL", "1s"),
];

/// Returns CIDs that the mock IPFS daemon handles normally, with no scripted failure.
fn healthy() -> Vec<Cid> {
    (1_000..1_020).map(|number| made_up_cid(number).unwrap()).collect()
}

async fn pin_all(one: &TestPeer<MockKubo>, cids: &[Cid]) {
    for cid in cids {
        one.pin(cid, &PinOptions::default()).await.unwrap();
    }
}

/// Index of [`End::HalfObject`] in [`troubles`].
const HALF_OBJECT: usize = 5;

/// Returns the ways in which a call can fail, with the error that the peer reports for each. `NODE` stands for the
/// daemon's address and `CALL` for the call.
fn troubles(hang: &str, early: &str) -> Vec<(End, String)> {
    let unusable = "invalid response from the IPFS daemon at NODE (request CALL): ";
    vec![
        (End::Hang, hang.to_owned()),
        (
            End::Status(500, b"out of order".to_vec()),
            "IPFS request failed (is it running?) (CALL). Code 500: out of order".to_owned(),
        ),
        (
            End::Error("the repository is locked".to_owned()),
            "IPFS error (CALL). Code: 500. Message: the repository is locked".to_owned(),
        ),
        (
            End::Trailer("merkledag: not found".to_owned()),
            "IPFS error (CALL). Code: 200. Message: merkledag: not found".to_owned(),
        ),
        (End::Early, format!("{unusable}{early}")),
        (End::HalfObject, format!("{unusable}EOF while parsing a string at line 1 column 67")),
        (
            End::Break,
            "cannot reach the IPFS daemon at NODE (CALL): the connection was closed before the response was complete"
                .to_owned(),
        ),
    ]
}

/// Returns the number of pin statuses that `GET path` lists.
fn listed(one: &TestPeer<MockKubo>, path: &str) -> usize {
    one.rest("GET", path).unwrap().body.iter().filter(|byte| **byte == b'\n').count()
}

/// Waits until each CID's status shows an error, and asserts the exact error message.
async fn expect_errors(
    one: &TestPeer<MockKubo>,
    cases: &[(Cid, String)],
    wanted: TrackerStatus,
    call: impl Fn(&Cid) -> String,
) {
    for (cid, text) in cases {
        let status = one.until_tracked(cid, wanted).await.unwrap();
        let expected = text.replace("NODE", &one.ipfs.api()).replace("CALL", &call(cid));
        assert_eq!(status.error, expected);
        assert!(status.attempt_count >= 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failing_pins_do_not_delay_others_and_recover() {
    let one = TestPeer::with_mock(&QUICK).await.unwrap();
    let mut cases = Vec::new();
    let hang = "the IPFS daemon at NODE made no progress with CALL for 1s";
    let early = "it ended without saying that the pin is made";
    for (number, (end, text)) in (0..).zip(troubles(hang, early)) {
        let cid = made_up_cid(number).unwrap();
        // Make the mock send some progress lines before failing, if this kind of failure allows it.
        let half = !matches!(end, End::Status(..) | End::Error(_));
        let script = Script::ending(end);
        let script = if half { script.with_progress(3, Duration::from_millis(5), Some(100)) } else { script };
        one.ipfs.script_for(Endpoint::PinAdd, cid, script);
        cases.push((cid, text));
    }
    // A truncated response is no lasting error: the daemon did pin the CID, and the retry finds it pinned.
    let (half_answered, _) = cases.remove(HALF_OBJECT);
    let troubled: Vec<Cid> = cases.iter().map(|(cid, _)| *cid).collect();
    pin_all(&one, &troubled).await;
    pin_all(&one, &[half_answered]).await;
    pin_all(&one, &healthy()).await;
    one.until_all(&healthy(), TrackerStatus::Pinned).await.unwrap();
    let call = |cid: &Cid| format!("pin/add?arg={cid}&recursive=true&progress=true&fast-provide-wait=false");
    expect_errors(&one, &cases, TrackerStatus::PinError, call).await;
    one.until_tracked(&half_answered, TrackerStatus::Pinned).await.unwrap();
    assert_eq!(one.ipfs.calls_for(Endpoint::PinAdd, half_answered), 1, "the pin was made a second time");
    assert_eq!(one.ipfs.pin_count(PinnedAs::Recursive), healthy().len() + 1);

    one.ipfs.behave();
    one.until_all(&troubled, TrackerStatus::Pinned).await.unwrap();
    for cid in troubled {
        assert_eq!(one.ipfs.pinned(&cid), Some(PinnedAs::Recursive), "{cid}");
        assert_eq!(one.status(&cid).await.unwrap().error, "");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failing_unpins_do_not_delay_others_and_recover() {
    let one = TestPeer::with_mock(&QUICK).await.unwrap();
    let mut cases = Vec::new();
    let hang = "the IPFS daemon at NODE did not answer CALL within 1s";
    for (number, (end, text)) in (0..).zip(troubles(hang, "EOF while parsing a value at line 1 column 0")) {
        let cid = made_up_cid(number).unwrap();
        one.ipfs.script_for(Endpoint::PinRm, cid, Script::ending(end));
        cases.push((cid, text));
    }
    // A truncated response is no lasting error: the daemon did unpin the CID, and the retry finds it unpinned.
    let (half_answered, _) = cases.remove(HALF_OBJECT);
    let troubled: Vec<Cid> = cases.iter().map(|(cid, _)| *cid).collect();
    let all: Vec<Cid> = troubled.iter().copied().chain(healthy()).chain([half_answered]).collect();
    pin_all(&one, &all).await;
    one.until_all(&all, TrackerStatus::Pinned).await.unwrap();
    for cid in &all {
        one.unpin(cid).await.unwrap();
    }
    one.until_all(&healthy(), TrackerStatus::Unpinned).await.unwrap();
    one.until_tracked(&half_answered, TrackerStatus::Unpinned).await.unwrap();
    expect_errors(&one, &cases, TrackerStatus::UnpinError, |cid| format!("pin/rm?arg={cid}")).await;

    one.ipfs.behave();
    one.until_all(&troubled, TrackerStatus::Unpinned).await.unwrap();
    assert_eq!(one.ipfs.pin_count(PinnedAs::Recursive), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_daemon_delays_only_the_pinning() {
    let one = TestPeer::with_mock(&[]).await.unwrap();
    let slow = Script::after(Duration::from_secs(2));
    let (hold, held) = tokio::sync::watch::channel(());
    for endpoint in [Endpoint::PinAdd, Endpoint::PinRm, Endpoint::PinLs] {
        one.ipfs.script(endpoint, Script { held: Some(held.clone()), ..slow.clone() });
    }
    one.ipfs.script(Endpoint::Id, slow);
    let cids = healthy();
    pin_all(&one, &cids).await;
    // The peer accepts and lists all pins before the IPFS daemon has answered any call about them.
    assert_eq!(listed(&one, "/pins"), cids.len());
    drop(hold);
    one.until_all(&cids, TrackerStatus::Pinned).await.unwrap();
    assert_eq!(listed(&one, "/pins?filter=pinned"), cids.len());
    // The peer runs ten `pin/add` calls at a time, and only one per CID: a slow call is not retried.
    assert_eq!(one.ipfs.peak_calls(Endpoint::PinAdd), 10);
    assert_eq!(one.ipfs.calls(Endpoint::PinAdd), cids.len() as u64);
    one.unpin(&cids[0]).await.unwrap();
    one.until_tracked(&cids[0], TrackerStatus::Unpinned).await.unwrap();
    assert_eq!(one.ipfs.pinned(&cids[0]), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_check_of_the_daemon_changes_no_status() {
    let one = TestPeer::with_mock(&[]).await.unwrap();
    let ends: Vec<End> = troubles("", "").into_iter().map(|(end, _)| end).collect();
    let cids: Vec<Cid> = (0..).zip(&ends).map(|(number, _)| made_up_cid(number).unwrap()).collect();
    pin_all(&one, &cids).await;
    one.until_all(&cids, TrackerStatus::Pinned).await.unwrap();
    for (cid, end) in cids.iter().zip(ends) {
        one.ipfs.script_for(Endpoint::PinLs, cid, Script::ending(end));
    }
    let before: Vec<usize> = cids.iter().map(|cid| one.ipfs.calls_for(Endpoint::PinLs, cid)).collect();
    let looks = |m: &MockKubo| {
        cids.iter().zip(&before).all(|(cid, before)| m.calls_for(Endpoint::PinLs, cid) > *before)
    };
    // Keep requesting statuses: a request triggers a new `pin/ls` call only if the peer's last check is a few seconds
    // old.
    let deadline = Instant::now() + LIMIT;
    while !looks(&one.ipfs) {
        assert!(Instant::now() < deadline, "{:?}", one.ipfs.log());
        for cid in &cids {
            let status = one.status(cid).await.unwrap();
            assert_eq!(status.status, TrackerStatus::Pinned, "{status:?}");
        }
    }
    assert_eq!(one.ipfs.calls(Endpoint::PinAdd), cids.len() as u64, "something was pinned again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pins_recover_after_the_daemon_was_down() {
    let mut one = TestPeer::with_mock(&QUICK).await.unwrap();
    let before = healthy();
    pin_all(&one, &before).await;
    one.until_all(&before, TrackerStatus::Pinned).await.unwrap();
    one.ipfs.script(
        Endpoint::PinAdd,
        Script::ending(End::Hang).with_progress(1_000, Duration::from_millis(100), Some(1)),
    );
    let during: Vec<Cid> = (0..30).map(|number| made_up_cid(number).unwrap()).collect();
    pin_all(&one, &during).await;
    assert!(one.ipfs.wait_until(LIMIT, |m| m.open_calls(Endpoint::PinAdd) == 10).await);
    one.ipfs.shut();
    for cid in &during {
        let error = one.until_tracked(cid, TrackerStatus::PinError).await.unwrap().error;
        // Interrupted calls and calls that could not connect report the same error.
        let expected = format!("cannot reach the IPFS daemon at {} (pin/", one.ipfs.api());
        assert!(error.starts_with(&expected), "{error}");
    }
    one.until_all(&before, TrackerStatus::Pinned).await.unwrap();

    // A peer can start while its IPFS daemon is down, and logs that it is waiting for the daemon.
    one.peer.stop().unwrap();
    one.start_again().unwrap();
    // Check the log now, before the message scrolls out: the harness keeps only the most recent lines.
    let waits = "the IPFS daemon does not answer; failed pins are retried once the daemon is back";
    let is_logged = async || one.peer.log_text().contains(waits);
    assert!(holds_within(LIMIT, is_logged).await, "{}", one.peer.log_text());
    let id = one.client.id().await.unwrap();
    let id = format!("{:?}", id.ipfs);
    assert!(id.contains(&format!("cannot reach the IPFS daemon at {} (id): ", one.ipfs.api())), "{id}");
    let late = made_up_cid(40).unwrap();
    one.pin(&late, &PinOptions::default()).await.unwrap();
    one.until_tracked(&late, TrackerStatus::PinError).await.unwrap();

    one.ipfs.behave();
    one.ipfs.reopen().await.unwrap();
    one.until_all(&during, TrackerStatus::Pinned).await.unwrap();
    one.until_tracked(&late, TrackerStatus::Pinned).await.unwrap();
    assert_eq!(one.ipfs.pin_count(PinnedAs::Recursive), before.len() + during.len() + 1);
}

/// Other peers consider a peer dead if it takes over 15 s to report its ID, even if only its IPFS daemon hangs.
#[tokio::test]
async fn a_peer_reports_its_id_while_its_daemon_hangs() {
    let one = TestPeer::with_mock(&[]).await.unwrap();
    one.ipfs.script(Endpoint::Id, Script { end: End::Hang, ..Script::default() });
    let id = tokio::time::timeout(Duration::from_secs(10), one.client.id()).await;
    let id = id.expect("the request for the peer's ID waited for the daemon").unwrap();
    assert_eq!((id.id.to_string().as_str(), id.error.as_str()), (one.peer.id(), ""));
    assert_eq!(id.ipfs.error, "the IPFS daemon has not answered for 5s");
}
