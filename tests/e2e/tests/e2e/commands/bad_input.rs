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
async fn the_error_for_a_malformed_cid_says_what_a_cid_looks_like() {
    let (one, cid) = one_with_a_pin().await;
    let cut = &cid.to_string()[..20];
    for (method, path, text) in [
        ("POST", format!("/pins/{cut}"), format!("error decoding Cid: {cut:?} ")),
        ("DELETE", format!("/pins/{cut}"), format!("error decoding Cid: {cut:?} ")),
        ("GET", format!("/pins/{cut}"), format!("error decoding Cid: {cut:?} ")),
        ("GET", format!("/pins?cids={cid},{cut}"), format!("error decoding Cid: {cut:?} ")),
        ("GET", format!("/allocations/{cut}"), format!("error decoding Cid: {cut:?} ")),
        ("POST", format!("/pins/{cut}/recover"), format!("error decoding Cid: {cut:?} ")),
        ("POST", format!("/pins/ipfs/{cut}"), format!("error parsing path: invalid path \"/ipfs/{cut}\": ")),
        (
            "DELETE",
            format!("/pins/ipfs/{cut}/a"),
            format!("error parsing path: invalid path \"/ipfs/{cut}/a\": "),
        ),
    ] {
        let answer = one.rest(method, &path).unwrap();
        let body: serde_json::Value = serde_json::from_slice(&answer.body).unwrap();
        assert_eq!((answer.status, &body["code"]), (400, &400.into()), "{method} {path}: {body}");
        let message = body["message"].as_str().unwrap();
        assert!(message.starts_with(&text), "{method} {path}: {message}");
        assert!(message.contains("bafy"), "{method} {path} does not say what a CID looks like: {message}");
    }
    for (arguments, doing) in [
        (["pin", "add", cut], "error parsing path: "),
        (["pin", "rm", cut], "error parsing path: "),
        (["pin", "ls", cut], "error parsing cid: "),
        (["status", cut, "--local"], "error parsing cid: "),
        (["recover", cut, "--local"], "error parsing cid: "),
    ] {
        let output = one.ctl_output(&arguments).unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{arguments:?}: {error}");
        assert!(error.starts_with(doing) && error.contains(cut), "{arguments:?}: {error}");
        assert!(error.contains("bafy"), "{arguments:?} does not say what a CID looks like: {error}");
        assert_eq!(error.lines().count(), 1, "{error}");
    }
    expect_kept(&one, &cid).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_mistakes_in_the_configuration_are_reported_together() {
    let (mut one, cid) = one_with_a_pin().await;
    one.peer.stop().unwrap();
    let path = one.peer.base().join("service.toml");
    let good = fs::read_to_string(&path).unwrap();
    let secret = good.lines().find_map(|line| line.strip_prefix("secret = \"")).unwrap();
    let (line_of_secret, secret) = (format!("secret = \"{secret}"), secret.trim_matches('"'));
    let short = &secret[..30];
    let line = |text: &str, key: &str| 1 + text.lines().position(|line| line.starts_with(key)).unwrap();

    let broken = good.replace(&line_of_secret, &format!("secret = \"{short}\""));
    fs::write(&path, &broken).unwrap();
    let said = String::from_utf8_lossy(&one.peer.command(&["daemon"]).unwrap().stderr).into_owned();
    let wrong_secret = format!(
        "cluster.secret: found a text that is not a valid secret (found 30 characters, but a cluster secret is 64 \
         hexadecimal digits (32 bytes)); expected 64 hexadecimal digits (32 bytes) (line {})",
        line(&broken, "secret = ")
    );
    assert!(said.contains(&wrong_secret), "{said}");

    let broken = broken
        .replace("concurrent_pins = 10", "concurrent_pins = \"ten\"")
        .replace("pin_recover_interval = \"12m0s\"", "pin_recover_interval = \"soon\"");
    fs::write(&path, &broken).unwrap();
    let output = one.peer.command(&["daemon"]).unwrap();
    let three = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1));
    let head = format!("error loading configurations: 3 mistakes in {}", path.display());
    assert!(three.starts_with(&head), "{three}");
    for (key, found, right) in [
        ("cluster.secret: ", "found 30 characters", "expected 64 hexadecimal digits"),
        ("cluster.pin_recover_interval: ", "found \"soon\"", "expected a duration"),
        ("pin_tracker.stateless.concurrent_pins: ", "found \"ten\"", "expected a whole number"),
    ] {
        let line =
            three.lines().find(|line| line.contains(key)).unwrap_or_else(|| panic!("{key} in {three}"));
        assert!(line.contains(found) && line.contains(right), "{line}");
        assert!(line.contains("(line "), "{line}");
    }
    assert!(!three.contains(short), "a part of the secret is shown: {three}");

    fs::write(&path, good).unwrap();
    one.start_again().unwrap();
    expect_kept(&one, &cid).await;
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
