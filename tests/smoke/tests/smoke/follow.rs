//! `cluster-follow` from `init` to `remove`, against a peer that publishes a configuration (reference/cluster-follow.md).

use cluster_client::api_types::PinOptions;
use cluster_testkit::{
    cids::made_up_cid,
    file_server::FileServer,
    follower::{Follower, NAME, published, text},
    mock_kubo::MockKubo,
    peer::{LIMIT, TestPeer},
};
use std::{fs, os::unix::net::UnixListener};

#[tokio::test]
async fn a_follower_follows_a_published_cluster() {
    let trusted = TestPeer::with_mock(&[]).await.unwrap();
    let program = Follower::beside_mock().await.unwrap();
    let mut server = FileServer::start(&published(&trusted).unwrap()).unwrap();
    let url = server.url("/friends");

    // First there is no configuration. `init` then writes only two files and does not fetch anything.
    assert!(program.said(&[]).await.unwrap().contains("\nNo clusters configured yet!"));
    for command in ["info", "run", "list", "stop", "remove"] {
        let output = program.run(&[NAME, command]).await.unwrap();
        assert_eq!(output.status.code(), Some(1), "{command}");
        let said = text(&output.stdout);
        assert!(said.starts_with("\nThis cluster peer has not been initialized."), "{command}: {said}");
    }
    assert_eq!(program.refused(&[NAME, "init"]).await.unwrap(), "configuration URL not provided\n");
    let said = program.said(&[NAME, "init", &url]).await.unwrap();
    assert!(said.contains("Cluster \"friends\" follower peer initialized.\n\n"), "{said}");
    assert_eq!(server.request_count(), 0);
    let mut files: Vec<_> = fs::read_dir(program.base()).unwrap().map(|e| e.unwrap().file_name()).collect();
    files.sort();
    assert_eq!(files, ["follower.toml", "identity.json", "service.toml"]);
    let again = program.refused(&[NAME, "init", &url]).await.unwrap();
    assert!(again.starts_with("Configuration for this cluster already exists.\nPlease delete "), "{again}");
    assert!(program.said(&[]).await.unwrap().contains("Configurations found for 1 follower peers."));
    let info = |cluster: bool| {
        format!(
            "Information about follower peer for Cluster \"friends\":\n\nConfig folder: {}\n\
             Config source URL: Available ({url})\nCluster Peer online: {cluster}\nIPFS peer online: true\n{}",
            program.base().display(),
            if cluster {
                "Sync: 2 pins: 2 pinned, 0 pinning, 0 errors | 4 blocks: 4 merged, 0 missing\n"
            } else {
                ""
            }
        )
    };
    assert_eq!(program.said(&[NAME, "info"]).await.unwrap(), info(false));
    assert!(program.said(&[NAME]).await.unwrap().starts_with(&(info(false) + "\nAdditional help:\n\n")));
    assert_eq!(program.said(&[NAME, "list"]).await.unwrap(), "");
    assert!(!program.base().join("store").exists(), "a list made a store");

    // The follower applies pins and unpins. A stale socket file from a crash does not keep it from starting.
    let pins: Vec<_> = (1..=3).map(|number| made_up_cid(number).unwrap()).collect();
    for (number, cid) in pins.iter().enumerate() {
        let options = PinOptions { name: format!("pin {number}"), ..PinOptions::default() };
        trusted.pin(cid, &options).await.unwrap();
    }
    drop(UnixListener::bind(program.socket()).unwrap());
    let mut running = program.start(&[NAME, "run"]).unwrap();
    let lines = |status: &str, all: &[usize]| {
        let line = |number: &usize| format!("{status:<20} {} pin {number}\n", pins[*number]);
        let mut lines: Vec<String> = all.iter().map(line).collect();
        lines.sort();
        lines.concat()
    };
    program
        .until_listed(&mut running, "all pins", |list| sorted(list) == lines("pinned", &[0, 1, 2]))
        .await
        .unwrap();
    trusted.unpin(&pins[1]).await.unwrap();
    program
        .until_listed(&mut running, "the unpin", |list| sorted(list) == lines("pinned", &[0, 2]))
        .await
        .unwrap();
    let gone = |ipfs: &MockKubo| ipfs.pinned(&pins[1]).is_none();
    assert!(program.ipfs.wait_until(LIMIT, gone).await, "the IPFS daemon still has it");
    let said = program.said(&[NAME, "info"]).await.unwrap();
    assert!(said.starts_with(&(info(true) + "Connections: 1, to trusted peers: 1\n")), "{said}");
    assert!(
        running
            .log()
            .unwrap()
            .starts_with("Starting the IPFS Cluster follower peer for \"friends\".\nCTRL-C")
    );
    // Without a terminal, there are no progress lines.
    assert!(!running.log().unwrap().contains(['\r', '\x1b']), "{}", running.log().unwrap());

    // While the follower is running, both `remove` and a second `run` are refused.
    for command in [&["run"][..], &["remove", "--force"]] {
        let error = program.refused(&[&[NAME], command].concat()).await.unwrap();
        let remedy =
            "or another command uses its folder. To stop the follower, run: cluster-follow friends stop\n";
        assert!(error.contains("someone else has the lock. ") && error.ends_with(remedy), "{error}");
    }
    assert!(program.said(&[NAME, "stop"]).await.unwrap().contains("has stopped"));
    assert!(running.child.0.wait().unwrap().success(), "{}", running.log().unwrap());
    assert!(!program.socket().exists(), "the socket still exists");
    assert!(program.said(&[NAME, "stop"]).await.unwrap().contains("is not running"));
    assert_eq!(sorted(&program.said(&[NAME, "list"]).await.unwrap()), lines("offline", &[0, 2]));

    // If the URL is unreachable, the follower uses its cached configuration. It also restarts after a crash.
    server.shut();
    let failed = format!("Config source URL: failed retrieving configuration source ({url})\n");
    assert!(program.said(&[NAME, "info"]).await.unwrap().contains(&failed));
    for _ in 0..2 {
        let mut running = program.start(&[NAME, "run", "--init", &url]).unwrap();
        running.until_logged("peer started").await.unwrap();
        assert!(running.log().unwrap().contains("ignoring --init"), "{}", running.log().unwrap());
        assert!(running.log().unwrap().contains("using the cached copy"), "{}", running.log().unwrap());
        running.child.0.kill().unwrap();
        running.child.0.wait().unwrap();
        assert!(program.socket().exists(), "a crash leaves the socket");
    }
    assert_eq!(sorted(&program.said(&[NAME, "list"]).await.unwrap()), lines("offline", &[0, 2]));

    assert!(program.refused(&[NAME, "remove"]).await.unwrap().contains("use --force"));
    let identity = std::fs::read(program.base().join("identity.json")).unwrap();
    program.said(&[NAME, "remove", "--force"]).await.unwrap();
    let kept = program.base().with_file_name(".removed").join(NAME);
    assert_eq!(std::fs::read(kept.join("identity.json.old")).unwrap(), identity);
    assert!(!program.base().exists());
}

fn sorted(list: &str) -> String {
    let mut lines: Vec<&str> = list.split_inclusive('\n').collect();
    lines.sort_unstable();
    lines.concat()
}
