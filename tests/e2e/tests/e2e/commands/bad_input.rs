//! Tests bad input. The error must say what is wrong and what was expected. The peer must keep running if it can, or
//! else exit with a clear message. No acknowledged pin may be lost.

use cluster_client::{Cid, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    mock_kubo::MockKubo,
    peer::{LIMIT, Mock, TestPeer},
    waiting::holds_within,
};
use std::{fs, process::Output};

async fn one_with_a_pin() -> (TestPeer<MockKubo>, Cid) {
    let one = TestPeer::with_mock(&[]).await.unwrap();
    let cid = made_up_cid(1).unwrap();
    one.pin(&cid, &PinOptions { name: "kept".into(), ..PinOptions::default() }).await.unwrap();
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
    (one, cid)
}

async fn expect_kept(one: &TestPeer<MockKubo>, cid: &Cid) {
    assert_eq!(one.client.allocation(cid).await.unwrap().options.name, "kept");
    one.until_tracked(cid, TrackerStatus::Pinned).await.unwrap();
}

/// Returns the last line that a failed command wrote to stderr.
fn last_line(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{text}");
    let last = text.lines().last().unwrap_or_default();
    assert!(last.starts_with("error "), "the last line is not an error: {text}");
    last.to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_process_with_the_same_folder_or_port_is_refused() {
    let (one, cid) = one_with_a_pin().await;
    let lock = one.peer.base().join("cluster.lock").display().to_string();
    let file = one.path("import");
    fs::write(&file, "").unwrap();
    for arguments in [
        &["daemon"][..],
        &["state", "cleanup", "--force"],
        &["state", "import", "--force", file.to_str().unwrap()],
        &["init", "--force"],
    ] {
        let second = last_line(&one.peer.command(arguments).unwrap());
        assert!(second.contains("someone else has the lock") && second.contains(&lock), "{second}");
    }

    let TestPeer { peer: other, ipfs, .. } = &mut TestPeer::new("crdt", Mock, &[]).unwrap();
    other.set_variable("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", one.peer.rest());
    let taken = last_line(&other.command(&["daemon"]).unwrap());
    assert!(taken.contains("taken by another process") && taken.contains(one.peer.rest()), "{taken}");
    assert!(
        taken.contains("api.restapi.http_listen_multiaddress"),
        "the error does not name the remedy: {taken}"
    );
    assert!(ipfs.log().is_empty(), "a peer that cannot have its port called the IPFS daemon");
    expect_kept(&one, &cid).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_names_a_missing_metric_of_allocate_by() {
    let environment =
        [("CLUSTER_BALANCED_ALLOCATEBY", "tag:group,reposize"), ("CLUSTER_TAGS_TAGS", "group:one")];
    let one = TestPeer::with_mock(&environment).await.unwrap();
    let cid = made_up_cid(2).unwrap();
    let once = PinOptions { replication_factor_min: 1, replication_factor_max: 1, ..PinOptions::default() };
    let error = one.pin(&cid, &once).await.unwrap_err().to_string();
    assert!(error.contains("not enough peers") && error.contains("See logs"), "{error}");
    // The log is collected on another thread, so the log line may appear after the HTTP response.
    let is_logged = holds_within(LIMIT, async || one.peer.log_text().contains("refused a pin")).await;
    let log = one.peer.log_text();
    assert!(is_logged, "the log does not say why the pin was refused:\n{log}");
    let line = log.lines().find(|line| line.contains("refused a pin")).unwrap();
    assert!(line.contains(&cid.to_string()) && line.contains("reposize: nobody"), "{line}");
}
