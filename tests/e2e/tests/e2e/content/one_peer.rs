//! One peer with one IPFS daemon, in most tests a real Kubo: the basic operations.

use cluster_client::{PinMode, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{
    cids::made_up_cid,
    mock_kubo::{Endpoint, MockKubo},
    peer::{LIMIT, TestPeer},
};
use std::{
    fs,
    time::{Duration, Instant},
};

#[tokio::test]
async fn a_direct_pin_is_direct() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let cid = one.add_random(1 << 20).unwrap();
    one.pin(&cid, &PinOptions { mode: PinMode::Direct, ..PinOptions::default() }).await.unwrap();
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
    assert!(one.pinned("direct").unwrap().contains(&cid.to_string()));
    assert!(!one.pinned("recursive").unwrap().contains(&cid.to_string()));
    assert_eq!(one.client.allocation(&cid).await.unwrap().max_depth, 0);
}

#[tokio::test]
async fn a_pin_is_retried_after_the_daemon_was_down() {
    let mut one = TestPeer::with_kubo(&[("CLUSTER_PINRECOVERINTERVAL", "1s")]).unwrap();
    let cid = one.add_random(1 << 20).unwrap();
    one.ipfs.kill().unwrap();
    one.pin(&cid, &PinOptions::default()).await.unwrap();
    let status = one.until_tracked(&cid, TrackerStatus::PinError).await.unwrap();
    assert!(status.error.contains(one.ipfs.api()), "{}", status.error);
    assert!(status.attempt_count >= 1);
    one.ipfs.run().unwrap();
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
}

#[tokio::test]
async fn a_hanging_daemon_does_not_delay_statuses() {
    let one =
        TestPeer::with_kubo(&[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s"), ("CLUSTER_PINRECOVERINTERVAL", "1s")])
            .unwrap();
    let pinned = one.add_random(1 << 16).unwrap();
    one.pin(&pinned, &PinOptions::default()).await.unwrap();
    one.until_tracked(&pinned, TrackerStatus::Pinned).await.unwrap();
    let cid = one.add_random(1 << 16).unwrap();
    one.ipfs.pause().unwrap();
    one.pin(&cid, &PinOptions::default()).await.unwrap();
    // A status that asked the daemon would hang for the five minutes of `ipfs_request_timeout`.
    let status =
        tokio::time::timeout(LIMIT, one.status(&pinned)).await.expect("a status waited for the daemon");
    assert_eq!(status.unwrap().status, TrackerStatus::Pinned);
    let error = one.until_tracked(&cid, TrackerStatus::PinError).await.unwrap().error;
    assert!(error.contains("no progress") && error.contains(one.ipfs.api()), "{error}");
    one.ipfs.resume().unwrap();
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
}

#[tokio::test]
async fn a_peer_raises_its_limit_of_open_files() {
    let mut one = TestPeer::with_mock(&[]).await.unwrap();
    one.peer.stop().unwrap();
    one.peer.launch_by(&["sh", "-c", "ulimit -S -n 256 && exec \"$@\"", "sh"].map(str::to_owned));
    one.start_again().unwrap();
    let limits = fs::read_to_string(format!("/proc/{}/limits", one.peer.pid().unwrap())).unwrap();
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    let mut numbers = line.split_whitespace();
    let soft = numbers.next().unwrap();
    let hard = numbers.next().unwrap();
    assert_ne!(soft, "256");
    assert_eq!(soft, hard);
}

#[tokio::test]
async fn free_space_is_measured_again_after_informer_trigger_interval_pins() {
    let variables = [("CLUSTER_IPFSHTTP_INFORMERTRIGGERINTERVAL", "10"), ("CLUSTER_DISK_METRICTTL", "1h")];
    let one = TestPeer::with_mock(&variables).await.unwrap();
    let is_measured = |mock: &MockKubo| mock.calls(Endpoint::RepoStat) > 0;
    assert!(one.ipfs.wait_until(LIMIT, is_measured).await);
    // Let the `repo/stat` calls made at startup finish.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let before = one.ipfs.calls(Endpoint::RepoStat);
    for number in 0..5 {
        let cid = made_up_cid(number).unwrap();
        one.pin(&cid, &PinOptions::default()).await.unwrap();
        one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
    }
    // Five pins reach the trigger interval of 10, because each counts once when it starts and once when it ends.
    let is_measured = |mock: &MockKubo| mock.calls(Endpoint::RepoStat) > before;
    assert!(one.ipfs.wait_until(LIMIT, is_measured).await, "the space was not measured again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_status_never_returns_from_pinning_to_queued() {
    let one = TestPeer::with_mock(&[]).await.unwrap();
    for number in 0..200 {
        let cid = made_up_cid(number).unwrap();
        one.pin(&cid, &PinOptions::default()).await.unwrap();
        let look = async || {
            let mut seen = Vec::new();
            let deadline = Instant::now() + LIMIT;
            while seen.last() != Some(&TrackerStatus::Pinned) {
                assert!(Instant::now() < deadline, "{seen:?}");
                let status = one.status(&cid).await.unwrap().status;
                if seen.last() != Some(&status) {
                    seen.push(status);
                }
            }
            assert!(seen.is_sorted_by_key(|status| *status != TrackerStatus::PinQueued), "{seen:?}");
        };
        tokio::join!(look(), look(), look(), look());
    }
}
