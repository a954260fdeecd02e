//! The same life beside each supported daemon, and old `ipfs` commands at the proxy (reference/kubo-versions.md).

use cluster_e2e::{
    closed_network,
    kubo_rpc::proxy_port,
    operator::{ctl, script, script_of, tenant, until_prints},
};
use cluster_testkit::{
    cluster::Cluster,
    file_server::FileServer,
    follower::{Follower, NAME, published},
    kubo::Kubo,
    mock_kubo::{End, Endpoint, MockKubo, Script},
    peer::{Holder, TestPeer},
};
use serde_json::Value;
use std::fs;

fn start(holder: Holder, environment: &[(&str, &str)]) -> [TestPeer; 2] {
    let peers = Cluster::start("crdt", &[holder; 2], environment).unwrap().members;
    if holder != Holder::Node {
        kubo(&peers[0]).connect(kubo(&peers[1])).unwrap();
    }
    peers.try_into().unwrap()
}

fn kubo(peer: &TestPeer) -> &Kubo {
    peer.ipfs.kubo.as_ref().unwrap()
}

/// Returns the CID of a new file with this name, once all peers have it.
fn add(peer: &TestPeer, name: &str) -> String {
    script(peer, &format!("head -c 600000 /dev/urandom >{name}; ctl add -Q --wait --wait-timeout 2m {name}"))
        .ok()
}

fn assert_no_alarm(peer: &TestPeer) {
    until_prints(peer, "", "ctl health content | grep -o 'loss of 1 peer'", "loss of 1 peer");
    assert_eq!(
        script(peer, "ctl health content >&2; ctl backup --require-complete all.age >&2; ctl health alerts")
            .ok(),
        ""
    );
    let report = closed_network::doctor(peer);
    // The disk of the machine that runs the test may really be full.
    assert!(
        report["problems"].as_array().unwrap().iter().all(|problem| problem["check"] == "disk-full"),
        "{report}"
    );
    let log = peer.peer.log_text();
    assert!(log.contains("INFO") && !log.contains("WARN") && !log.contains("ERROR"), "{log}");
}

async fn follow<D>(follower: &Follower<D>, options: &[&str], trusted: &TestPeer, cid: &str) {
    let server = FileServer::start(&published(trusted).unwrap()).unwrap();
    follower.said(&[&[NAME, "init"], options, &[&server.url("/service.toml")]].concat()).await.unwrap();
    let mut running = follower.start(&[NAME, "run"]).unwrap();
    let has_it = |list: &str| list.lines().any(|line| line.starts_with("pinned") && line.contains(cid));
    follower.until_listed(&mut running, "the follower has the pin", has_it).await.unwrap();
}

async fn whole_life(holder: Holder) {
    let [first, second] = start(holder, &[]);
    let film = add(&first, "film");
    let note = match &second.ipfs.kubo {
        Some(kubo) => kubo.add_random(1000).unwrap(),
        None => script(&second, "echo note | ctl add -Q --local --no-pin -").ok(),
    };
    script(&first, &format!("ctl pin add --wait --wait-timeout 2m {note}")).ok();
    [&first, &second].into_iter().for_each(assert_no_alarm);

    let id = second.peer.id();
    let single = script(
        &second,
        &format!("echo single | ctl add -Q --rmin 1 --rmax 1 --allocs {id} --wait --wait-timeout 2m -"),
    )
    .ok();
    script(
        &first,
        &format!(r#"timeout 3m "$CTL" --host "$REST" peers drain --wait {id}; ctl peers rm --forget {id}"#),
    )
    .ok();
    drop(second);
    script(&first, &format!("ctl pin rm {note}; ctl ipfs gc --local; ctl get -o copy {film}; cmp copy film; ctl get -o single {single}; grep single single")).ok();

    if holder == Holder::Node {
        return follow(&Follower::alone().unwrap(), &["--ipfs", "embedded"], &first, &film).await;
    }
    first.until("the note is unpinned", || Ok(!kubo(&first).pins("recursive")?.contains(&note))).unwrap();
    // A name that somebody has published is something to lose.
    kubo(&first).ipfs(&["name", "publish", "--offline", "--allow-offline", &film]).unwrap();
    script(&first, "ctl backup --require-complete later.age").fails_with("\"self\"");

    let follower = Follower::beside_kubo(holder.start_kubo(None).unwrap()).unwrap();
    follower.ipfs.connect(kubo(&first)).unwrap();
    follow(&follower, &[], &first, &film).await;
    assert!(follower.ipfs.read_offline(&film).unwrap() == fs::read(first.path("film")).unwrap());
}

#[tokio::test]
async fn a_whole_life_with_embedded_nodes() {
    whole_life(Holder::Node).await;
}

#[tokio::test]
async fn a_whole_life_with_the_current_kubo() {
    whole_life(Holder::Kubo).await;
}

#[tokio::test]
#[ignore = "needs kubo-0.40"]
async fn a_whole_life_with_kubo_0_40() {
    whole_life(Holder::Kubo0_40).await;
}

#[tokio::test]
#[ignore = "needs go-ipfs-0.12"]
async fn a_whole_life_with_go_ipfs_0_12() {
    whole_life(Holder::GoIpfs0_12).await;
}

#[test]
#[ignore = "needs go-ipfs-0.12"]
fn go_ipfs_0_12_announces_names_gets_its_rot_mended_and_is_stopped_at_a_quota() {
    let [first, second] = start(Holder::GoIpfs0_12, &[("CLUSTER_IPFSHTTP_VERIFYINTERVAL", "2s")]);
    let film = add(&first, "film");
    let daemon = kubo(&second);
    let name: Value = serde_json::from_str(
        &first.ctl(&["--enc=json", "publish", "site", &format!("/ipfs/{film}")]).unwrap(),
    )
    .unwrap();
    let resolve = ["name", "resolve", "--nocache", name["address"].as_str().unwrap()];
    first
        .until("the DHT has the record", || Ok(daemon.ipfs(&resolve).is_ok_and(|path| path.ends_with(&film))))
        .unwrap();

    script(&second, "echo new | ctl add -Q --local --hash blake3 -").fails_with("older than Kubo 0.15");
    daemon.ipfs(&["repo", "gc"]).unwrap();

    let leaves = daemon.ipfs(&["refs", &film]).unwrap();
    let command = "cid format -b base32upper -f %M.data";
    let file = daemon.ipfs(&Vec::from_iter(command.split(' ').chain(leaves.lines().next()))).unwrap();
    let file = script(&second, &format!("find {:?} -name {file}", daemon.repo_path().join("blocks"))).ok();
    let intact = fs::read(&file).unwrap();
    let until_mended = || {
        second
            .until("the block is repaired", || {
                _ = second.ctl(&["recover", "--local", &film]);
                Ok(fs::read(&file).is_ok_and(|bytes| bytes == intact))
            })
            .unwrap();
        second.until_pinned(&film).unwrap();
    };
    script(&second, &format!("printf rottenness | dd of={file} bs=1 seek=1000 conv=notrunc")).ok();
    until_mended();
    fs::write(&file, "undecodable").unwrap();
    second.until_logged(command).unwrap();
    fs::remove_file(&file).unwrap();
    until_mended();

    // Without its last block, only the quota can end this fetch.
    let large = daemon.add_random(2 << 20).unwrap();
    let token = tenant(&second, "acme", "--max-bytes 1MiB");
    daemon.ipfs(&["block", "rm", daemon.ipfs(&["refs", &large]).unwrap().lines().last().unwrap()]).unwrap();
    script_of(&second, &token, &format!("ctl pin add --no-status {large}")).ok();
    until_prints(&second, &token, "ctl status | grep -o 'over the quota' | uniq", "over the quota");
}

#[test]
#[ignore = "needs kubo-0.40, go-ipfs-0.12"]
fn old_commands_print_the_same_through_the_proxy() {
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let proxy = |peer: &TestPeer| format!("/ip4/127.0.0.1/tcp/{}", proxy_port(peer));
    let run = |holder: Holder, api: &str, text: &str| {
        let binary = holder.binary().unwrap();
        script(
            &node,
            &format!("ipfs() {{ IPFS_PATH=nowhere {:?} --api {api} \"$@\"; }}\n{text}", binary.path()),
        )
    };
    for holder in [Holder::GoIpfs0_12, Holder::Kubo0_40] {
        let plain = holder.start_kubo(None).unwrap();
        let beside = TestPeer::start(holder, &[]).unwrap();
        // Otherwise go-ipfs 0.12 fails to publish.
        plain.connect(kubo(&beside)).unwrap();
        let printed = |api: &str| run(holder, api, include_str!("kubo_versions.sh")).ok();
        let expected = printed(plain.api());
        for peer in [&node, &beside] {
            assert_eq!(printed(&proxy(peer)), expected, "{holder:?}");
        }
    }
    // This token may not change the name's settings, and the command's defaults are no attempt at that.
    let token = script(&node, "ctl token create ci --scope publish:site").ok();
    let publish = format!("ipfs --api-auth=bearer:{token} name publish -k site {}", add(&node, "film"));
    run(Holder::Kubo0_40, &proxy(&node), &publish).ok();
    run(Holder::Kubo0_40, &proxy(&node), &format!("{publish} --ttl 5m")).fails_with("settings");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_daemon_that_is_too_old_is_named_once_and_gets_uploads_after_its_upgrade() {
    let mock = MockKubo::start().await.unwrap();
    let message = "go-ipfs 0.11.0-rc1 is too old";
    mock.script(Endpoint::Version, Script::ending(End::Garbage(br#"{"Version":"0.11.0-rc1"}"#.to_vec())));
    let one = TestPeer::new("crdt", mock, &[]).unwrap().started().unwrap();
    one.until_logged(message).unwrap();
    let doctor = || String::from_utf8(one.peer.command(&["doctor"]).unwrap().stdout).unwrap();
    assert_eq!([doctor(), one.peer.log_text()].map(|text| text.matches(message).count()), [1, 1]);
    let file = one.path("file");
    fs::write(&file, "content").unwrap();
    let add = || ctl(&one.peer, &["add", file.to_str().unwrap()]);
    add().fails_with(message);
    one.ipfs.behave();
    add().ok();
    assert!(!doctor().contains(message));
}
