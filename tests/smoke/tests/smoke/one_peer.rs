//! One peer with a mock Kubo.

use cluster_client::{Cid, TrackerStatus, api_types::PinOptions};
use cluster_testkit::{cids::made_up_cid, mock_kubo::PinnedAs, peer::TestPeer, service::Service};
use std::fs;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pins_and_unpins_reach_kubo_across_a_kill() {
    let mut one = TestPeer::with_mock(&[]).await.unwrap();
    let cid = made_up_cid(1).unwrap();
    one.ctl(&["pin", "add", "--no-status", "--name", "kept", &cid.to_string()]).unwrap();
    one.peer.kill().unwrap();
    one.start_again().unwrap();
    assert!(one.ctl(&["pin", "ls"]).unwrap().starts_with(&format!("{cid} | kept")));
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
    assert_eq!(one.ipfs.pinned(&cid), Some(PinnedAs::Recursive));

    one.ctl(&["pin", "rm", "--no-status", &cid.to_string()]).unwrap();
    one.until("Kubo has unpinned it", || Ok(one.ipfs.pinned(&cid).is_none())).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_and_import_keep_all_pins_and_a_bad_import_changes_nothing() {
    let mut one = TestPeer::with_mock(&[]).await.unwrap();
    let cids: Vec<Cid> = (0..3).map(|number| made_up_cid(number).unwrap()).collect();
    for (n, cid) in cids.iter().enumerate() {
        one.pin(cid, &PinOptions { name: format!("pin {n}"), ..PinOptions::default() }).await.unwrap();
    }
    one.peer.stop().unwrap();
    let export = |name: &str| {
        let file = one.path(name);
        one.peer.run(&["state", "export", "--file", file.to_str().unwrap()]).unwrap();
        fs::read_to_string(file).unwrap()
    };
    let first = export("first");
    assert_eq!(first.lines().count(), 3);
    let import = |text: &str| {
        let file = one.path("import");
        fs::write(&file, text).unwrap();
        one.peer.command(&["state", "import", "--force", file.to_str().unwrap()]).unwrap()
    };
    for bad in [&first[..first.len() - 20], "{\"cid\":\"nonsense\"}", "garbage"] {
        let output = import(bad);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success());
        assert!(error.contains("error importing state") && error.contains("nothing was changed"), "{error}");
        assert_eq!(export("unchanged"), first);
    }
    let line = first.lines().next().unwrap();
    assert!(import(line).status.success());
    assert_eq!(export("second").trim(), line);
    one.start_again().unwrap();
    assert_eq!(generations(&one.peer), 1);
}

/// Counts the generations (complete copies of the state) in a peer's `store` folder.
fn generations(peer: &Service) -> usize {
    let entries = fs::read_dir(peer.base().join("store")).unwrap();
    entries.filter(|e| e.as_ref().unwrap().path().is_dir()).count()
}
