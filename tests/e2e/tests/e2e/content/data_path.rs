//! Content on its way between real peers: the cache, crowds, frozen and lost peers, and a thin link.

use cluster_e2e::{far_apart::FarApart, metrics::scrape};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::{Cluster, WATCHFUL, health},
    files::fill,
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{
        Holder::{self, Node},
        TestPeer,
    },
    ports::{free_ports, loopback},
    programs::Programs,
};
use std::{fs, time::Duration};

#[test]
fn a_cached_block_is_no_copy_obeys_denylists_and_goes_with_the_garbage() {
    let mut holder = TestPeer::start(Holder::Kubo, &WATCHFUL).unwrap();
    let [metrics] = free_ports().unwrap();
    let scraped =
        [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &loopback(metrics))];
    let other = holder.add_peer(Node, &scraped).unwrap();
    let get = |cid: &str, headers| other.get(&format!("/ipfs/{cid}"), headers).unwrap();
    let [kept, denied] = [3 << 20, 1000].map(|size| {
        let path = holder.path("file");
        fill(&path, 1, size).unwrap();
        let cid = holder.add(&path, &["--rmin=1", "--rmax=1", "--wait"]).unwrap();
        assert!(get(&cid, &[]).body == fs::read(path).unwrap());
        cid
    });
    holder.peer.stop().unwrap();
    assert_eq!(get(&kept, &[]).body.len(), 3 << 20);
    let figure = |name| {
        scrape(metrics)[&format!("ipfscluster_source_{name}_total{{source=\"{}\"}}", holder.peer.id())]
    };
    assert!(
        figure("bytes") as u64 >> 20 == 3 && figure("cache_hits") >= 13.0 && figure("latency_seconds") > 0.0
    );

    assert_eq!(get(&kept, &[("Cache-Control", "only-if-cached")]).status, 412);
    other.until("no copy is counted", || Ok(health(&other)?.no_copy == 2)).unwrap();
    let failed = other.ctl_output(&["get", "-o", "-", &made_up_cid(1).unwrap().to_string()]).unwrap();
    assert!(
        failed.stdout.is_empty() && String::from_utf8_lossy(&failed.stderr).contains("no running peer has")
    );
    let lists = other.peer.base().join("denylists");
    fs::create_dir_all(&lists)
        .and_then(|()| fs::write(lists.join("own.deny"), format!("/ipfs/{denied}\n")))
        .unwrap();
    other.until("it is denied", || Ok(get(&denied, &[]).status == 410)).unwrap();
    holder.peer.start().unwrap();
    other
        .until("garbage is collected", || {
            Ok(other.ctl(&["ipfs", "gc", "--local"]).is_ok()
                && scrape(metrics)["ipfscluster_cache_bytes"] == 0.0)
        })
        .unwrap();
}

#[test]
fn the_gateway_refuses_beyond_its_limit_and_the_api_still_answers() {
    let peer = TestPeer::start(Node, &[("CLUSTER_GATEWAY_MAXCONNECTIONSPERADDRESS", "600")]).unwrap();
    fill(&peer.path("film"), 1, 300 << 10).unwrap();
    let path = format!("/ipfs/{}", peer.add(&peer.path("film"), &[]).unwrap());
    let visit = |_| {
        let mut connection = Connection::open(peer.ipfs.gateway).unwrap();
        connection.send("GET", &path).unwrap();
        connection
    };
    let mut visitors = Vec::from_iter((0..601).map(visit));
    assert_eq!(visitors.pop().unwrap().read_status().unwrap(), 429);
    assert_eq!(peer.rest("GET", "/id").unwrap().status, 200);
    let film = fs::read(peer.path("film")).unwrap();
    for mut visitor in visitors {
        assert!(visitor.read_status().and_then(|status| visitor.read_rest(status)).unwrap().body == film);
    }
    assert_eq!(peer.get(&path, &[]).unwrap().status, 200);
}

#[test]
fn a_frozen_peer_is_named_and_its_content_comes_from_the_other_holder() {
    let mut fleet = Cluster::start("crdt", &[Node; 3], &[]).unwrap();
    let cids = fleet.add(4, 2, &[1, 2]);
    fleet.until_whole("");
    let first = &fleet.members[0];
    let frozen = &fleet.members[2].peer;
    frozen.freeze(true).unwrap();
    for cid in &cids {
        assert!(first.get(&format!("/ipfs/{cid}"), &[]).unwrap().body == fleet.files[cid]);
    }
    fill(&first.path("site"), 2, 100).unwrap();
    let site = first.path("site").display().to_string();
    // The limits of the calls themselves have other words.
    for (command, words) in [
        (&["status", &cids[0]][..], "does not respond"),
        (&["recover", &cids[0]], "does not respond"),
        (&["peers", "ls"], "does not respond"),
        (&["health", "content"], frozen.id()),
        (&["publish", "site", &site], "no response from"),
    ] {
        let output = first.ctl_output(command).unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(words), "{command:?}: {text}");
    }
    frozen.freeze(false).unwrap();
    first
        .until("it responds again", || Ok(first.ctl(&["status", &cids[0]])?.matches("PINNED").count() == 2))
        .unwrap();
}

#[test]
fn an_upload_fails_over_from_a_receiver_that_has_just_frozen_or_died() {
    // One waits for room in its window, and the other for the acknowledgement.
    for (size, dies) in [(12 << 20, false), (1000, false), (12 << 20, true), (1000, true)] {
        let space = |max| {
            [
                ("CLUSTER_EMBEDDED_STORAGEMAX", max),
                ("CLUSTER_MONITORPINGINTERVAL", "15s"),
                ("CLUSTER_DISK_METRICTTL", "5m"),
                ("CLUSTER_TAGS_METRICTTL", "5m"),
            ]
        };
        let spare = TestPeer::start(Node, &space("100MB")).unwrap();
        let mut chosen = spare.add_peer(Node, &space("500MB")).unwrap();
        spare.until_offers(2).unwrap();
        fill(&spare.path("file"), 1, size).unwrap();
        if dies { chosen.peer.kill() } else { chosen.peer.freeze(true) }.unwrap();
        // Offers would find out about the peer before it is chosen.
        let add = ["add", "-Q", "--full", "--retry-for=0", "--rmin=1", "--rmax=1"];
        let cid = spare.ctl(&[&add[..], &[spare.path("file").to_str().unwrap()]].concat()).unwrap();
        spare.own_blocks(cid.trim()).unwrap();
        assert!(spare.ctl(&["pin", "ls", cid.trim()]).unwrap().contains(spare.peer.id()));
        assert!(
            spare.peer.log_with("sending the upload to another").contains("sending the upload to another"),
            "{size} bytes, dies: {dies}"
        );
    }
}

#[test]
fn an_upload_fails_over_from_a_peer_whose_kubo_has_frozen_or_died() {
    for dies in [false, true] {
        let mut chosen = TestPeer::start(Holder::Kubo, &[("CLUSTER_DISK_METRICTTL", "5m")]).unwrap();
        let spare = chosen.add_peer(Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "100MB")]).unwrap();
        spare.until_offers(2).unwrap();
        fill(&spare.path("file"), 1, 1000).unwrap();
        let kubo = chosen.ipfs.kubo.as_mut().unwrap();
        if dies { kubo.kill() } else { kubo.pause() }.unwrap();
        let cid =
            spare.ctl(&["add", "-Q", "--rmin=1", "--rmax=1", spare.path("file").to_str().unwrap()]).unwrap();
        spare.own_blocks(cid.trim()).unwrap();
    }
}

#[test]
fn the_pin_of_a_lost_holder_is_fetched_from_outside_or_else_stays_allocated() {
    let outside = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let settings = [WATCHFUL[0], ("CLUSTER_REPINGRACEPERIOD", "1s"), ("CLUSTER_IPFSHTTP_PINTIMEOUT", "2s")];
    let mut fleet = Cluster::start("crdt", &[Node; 2], &settings).unwrap();
    let gateway = [("CLUSTER_EMBEDDED_GATEWAYS", &*outside.gateway().unwrap())];
    let rescuer = fleet.members[0].add_peer(Node, &[&settings[..], &gateway].concat()).unwrap();
    let cids = fleet.add(2, 1, &[1]);
    fleet.until_whole("");
    fs::write(rescuer.path("file"), &fleet.files[&cids[0]]).unwrap();
    assert_eq!(outside.add(&rescuer.path("file")).unwrap(), cids[0]);

    fleet.members[1].peer.kill().unwrap();
    let is_on = |pin: usize, peers: &[&str]| {
        fleet.allocations()[&cids[pin]] == peers.iter().map(ToString::to_string).collect()
    };
    rescuer
        .until("both are tried", || {
            Ok(is_on(0, &[rescuer.peer.id()]) && is_on(1, &[fleet.id(1), rescuer.peer.id()]))
        })
        .unwrap();
    rescuer.own_blocks(&cids[0]).unwrap();
    assert_eq!(health(&rescuer).unwrap().no_copy, 1);

    fleet.members[1].peer.start().unwrap();
    rescuer
        .until("the holder has it again", || Ok(fleet.allocations()[&cids[1]].iter().eq([fleet.id(1)])))
        .unwrap();
}

#[test]
fn a_peer_that_has_joined_needs_the_bootstrap_peer_no_more() {
    let mut fleet = Cluster::start("crdt", &[Node; 2], &[]).unwrap();
    let mut last = fleet.members[0].add_peer(Node, &[]).unwrap();
    fleet.members[0].peer.kill().and_then(|()| last.peer.kill()).unwrap();
    assert!(fs::read_to_string(last.peer.base().join("peerstore")).unwrap().contains(fleet.id(1)));
    last.peer.start().unwrap();
    let cid = made_up_cid(1).unwrap().to_string();
    fleet.members[1].ctl(&["pin", "add", "--no-status", &cid]).unwrap();
    last.until("the pin arrives", || Ok(last.ctl(&["pin", "ls", &cid]).is_ok())).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn a_repair_that_fills_a_thin_link_causes_no_alert_and_no_election() {
    let far = FarApart::build(Duration::from_millis(100), 20);
    let settings = [("CLUSTER_MONITORPINGINTERVAL", "3s"), ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s")];
    let [leader, other] = far.cluster(&Programs::build().unwrap().service, "raft", &settings);
    let cids = [0, 1, 2, 3, 4, 5, 6, 7].map(|number| {
        fill(&leader.path("file"), 1, (4 << 20) + number).unwrap();
        leader.add(&leader.path("file"), &["--rmin=1", "--rmax=1"]).unwrap()
    });
    let term = other.client.raft_health().await.unwrap().term;
    cids.iter()
        .for_each(|cid| _ = leader.ctl(&["pin", "add", "--no-status", "--replication=2", cid]).unwrap());
    cids.iter().for_each(|cid| other.until_pinned(cid).unwrap());
    for peer in [&leader, &other] {
        assert_eq!(
            (peer.client.raft_health().await.unwrap().term, peer.client.alerts().await.unwrap().len()),
            (term, 0)
        );
    }
}
