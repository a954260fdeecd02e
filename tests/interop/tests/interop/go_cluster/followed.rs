//! Tests Go's `ipfs-cluster-follow` against a cluster made of one Go peer and one Rust peer.

use crate::go_cluster::plan::{LIMIT, Member, Plan, ctls};
use cluster_client::api_types::PinOptions;
use cluster_testkit::{
    file_server::FileServer,
    follower::{Follower, NAME, published_by_go},
    kept_logs::create_log,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, Program, TestPeer},
    process::KillOnDrop,
    programs::GoPrograms,
    waiting::holds_within,
};
use std::{
    collections::BTreeMap,
    process::{Command, Stdio},
};

#[tokio::test]
#[ignore = "needs go-cluster, root"]
async fn a_go_follower_follows_a_peer_of_ours() {
    let mut cluster = Plan::new(1, 1).start().await.unwrap();
    let follow = GoPrograms::given().unwrap().follow;
    let ours = cluster.of(Program::Ours)[0];
    let machine = u8::try_from(cluster.members.len()).unwrap();
    let own = cluster.template.network.namespace(machine).unwrap();
    let kubo = Holder::Kubo.start_kubo(Some(&own)).unwrap();

    // Publish the Go peer's configuration for followers, changed to trust only our peer.
    let theirs = cluster.members[cluster.of(Program::Go)[0]].peer.base().join("service.json");
    let mut template: serde_json::Value = serde_json::from_slice(&std::fs::read(theirs).unwrap()).unwrap();
    let settings = &mut template["cluster"];
    settings["secret"] = cluster.secret().into();
    settings["listen_multiaddress"] = format!("/ip4/{}/tcp/9096", own.address).into();
    settings["follower_mode"] = true.into();
    settings["peer_addresses"] = vec![cluster.members[ours].peer.swarm_address()].into();
    settings["peername"] = "follower".into();
    template["consensus"]["crdt"]["trusted_peers"] = vec![cluster.id(ours)].into();
    let server = FileServer::start_on(own.host, &template.to_string()).unwrap();

    let folder = tempfile::tempdir().unwrap();
    let command = |arguments: &[&str]| {
        let mut command = Command::new(&own.launcher[0]);
        command.args(&own.launcher[1..]).arg(&follow).arg("--config").arg(folder.path()).arg("followed");
        // Point the follower at its own IPFS daemon, overriding the address in the published configuration.
        command.env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", kubo.api());
        command.args(arguments).stdin(Stdio::null());
        command
    };
    let said = |arguments: &[&str]| {
        let output = command(arguments).output().unwrap();
        let text = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8_lossy(&text).into_owned())
    };
    let (done, text) = said(&["init", &server.url("/service.json")]);
    assert!(done, "{text}");
    let log = create_log(&folder.path().join("log"), "follower").unwrap();
    let mut run = command(&["run"]);
    run.stdout(log.try_clone().unwrap()).stderr(log);
    let _follower = KillOnDrop(run.spawn().unwrap());

    // Both peers see the follower as a member.
    let log = || std::fs::read_to_string(folder.path().join("log")).unwrap();
    let met = cluster.until_all_see(3).await;
    met.unwrap_or_else(|error| panic!("{error:#}\n--- the follower\n{}", log()));
    let mut contents = BTreeMap::new();
    for peer in &cluster.members {
        let cid = peer.add_random(1 << 16).unwrap();
        let options = PinOptions { name: format!("of {}", peer.name()), ..PinOptions::default() };
        peer.pin(&cid, &options).await.unwrap();
        contents.insert(cid.to_string(), peer.program());
    }
    cluster.until_equal(LIMIT, |pins| pins.len() == 2).await.unwrap();

    // The follower's Kubo gets both pins. The follower does not trust the Go peer, but learns of its pin through our
    // peer's blocks.
    let pinned = async |_: &Member| kubo.pins("recursive");
    let all = |pins: &Vec<String>| contents.keys().all(|cid| pins.contains(cid));
    let seen =
        cluster.until_views("the follower's Kubo pins it", LIMIT, pinned, |seen| seen.iter().all(all)).await;
    seen.unwrap_or_else(|error| panic!("{error:#}\n{}", log()));
    let is_complete = async || {
        let (done, text) = said(&["list"]);
        done && contents.keys().all(|cid| text.contains(cid)) && !text.contains("PINNING")
    };
    assert!(holds_within(LIMIT, is_complete).await, "{:?}\n{}", said(&["list"]), log());

    // Both peers report the follower's statuses. An unpin through our peer reaches the follower.
    for peer in &cluster.members {
        let peers = peer.rest_text("/peers").unwrap();
        assert_eq!(peers.lines().count(), 3, "{}: {peers}", peer.name());
        for ctl in &ctls() {
            let status = peer.ctl_with(ctl, &["status"]).unwrap();
            assert!(!status.contains("ERROR"), "{}: {status}", peer.name());
        }
    }
    let gone = contents.keys().next().unwrap().parse().unwrap();
    cluster.members[ours].unpin(&gone).await.unwrap();
    cluster.until_equal(LIMIT, |pins| pins.len() == 1).await.unwrap();
    let left = |pins: &Vec<String>| !pins.contains(&gone.to_string());
    let pinned = async |_: &Member| kubo.pins("recursive");
    cluster
        .until_views("the follower's Kubo unpins it", LIMIT, pinned, |seen| seen.iter().all(left))
        .await
        .unwrap();
    drop(_follower);
    cluster.stop_and_compare().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs go-cluster"]
async fn a_go_follower_takes_the_published_configuration_and_is_listed_as_unchecked() {
    let host = TestPeer::with_kubo(&[("CLUSTER_CRDT_REBROADCASTINTERVAL", "2s")]).unwrap();
    let server = FileServer::start(&host.client.open_to_followers().await.unwrap().config).unwrap();
    let kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    kubo.connect(&host.ipfs).unwrap();
    let mut follower = Follower::beside_kubo(kubo).unwrap();
    follower.program = GoPrograms::given().unwrap().follow;
    let cid = host.add_random(1000).unwrap().to_string();
    host.ctl(&["pin", "add", "--no-status", &cid]).unwrap();
    let running = follower.start(&[NAME, "run", "--init", &server.url("/follow.json")]).unwrap();
    let follows = || {
        Ok(follower.ipfs.pins("recursive")?.contains(&cid)
            && host.ctl(&["followers", "ls"])?.contains("UNCHECKED: it runs Go"))
    };
    host.until("it follows", follows).unwrap_or_else(|error| panic!("{}\n{error}", running.log().unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs go-cluster"]
async fn a_go_follower_that_is_known_at_the_opening_is_named_because_it_would_stay_trusted() {
    let host = TestPeer::with_kubo(&[("CLUSTER_CRDT_REBROADCASTINTERVAL", "2s")]).unwrap();
    let server = FileServer::start(&published_by_go(&host).unwrap()).unwrap();
    let mut follower =
        Follower::beside_kubo(Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap()).unwrap();
    follower.program = GoPrograms::given().unwrap().follow;
    let _running = follower.start(&[NAME, "run", "--init", &server.url("/follow.json")]).unwrap();
    let has_pinged = || Ok(host.ctl(&["health", "metrics", "ping"])?.lines().count() == 2);
    host.until("it is known", has_pinged).unwrap();

    let refusal = host.ctl(&["followers", "open"]).unwrap_err().to_string();
    assert!(refusal.contains("even if it only follows") && refusal.contains("--force"), "{refusal}");
    host.ctl(&["followers", "open", "--force"]).unwrap();
    assert!(host.rest_text("/trust").unwrap().contains("known-at-opening"));
}
