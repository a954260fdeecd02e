//! A root is one pin wherever pins are counted (reference/shards.md#counts).

use super::{ADD, Archive};
use crate::membership::collaborative::{open, volunteer};
use cluster_e2e::{
    metrics::scrape,
    operator::{PINNING, json, script_of, tenant},
};
use cluster_testkit::{
    cluster::WATCHFUL,
    http::Connection,
    peer::{Holder::Node, port_in},
    ports::{free_ports, loopback},
};
use serde_json::Value;

/// Makes two pins that are allocated to both of two peers: the root, and a whole file.
fn root_and_file(environment: &[(&str, &str)]) -> Archive {
    let archive = Archive::empty("crdt", &[Node; 2], environment).added(2);
    archive.run("echo whole >file; ctl add -Q --replication 2 --wait file");
    archive
}

#[test]
fn health_counts_a_root_once_for_each_holder() {
    let mut archive = root_and_file(&WATCHFUL);
    archive.until("ctl health content");
    let health = json(archive.peer(), "/health/content");
    let peers = health["peers"].as_array().unwrap();
    assert!(peers.len() == 2 && peers.iter().all(|peer| peer["pins"] == 2), "{health}");

    archive.cluster.members[1].peer.kill().unwrap();
    archive.until("ctl health content >health || true; grep '> 2 pins: .* is silent' health");
}

#[test]
fn the_metrics_of_health_follow_roots_that_were_at_rest() {
    let [port] = free_ports::<1>().unwrap();
    let address = loopback(port);
    let scraped = [
        ("CLUSTER_METRICS_ENABLESTATS", "true"),
        ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &address),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
    ];
    let mut archive = Archive::empty("crdt", &[Node], &[&WATCHFUL[..], &scraped].concat());
    archive.cluster.add_peer(Node, &WATCHFUL).unwrap();
    let mut archive = archive.added(2);
    let rounds = || scrape(port)["ipfscluster_background_job_rounds{name=\"content health\"}"];
    // Later rounds take the count of an earlier one, and must not show the shards instead.
    let until_steady = |archive: &Archive, figure: &str, pins: f64| {
        let has_it = || scrape(port).get(&format!("ipfscluster_content_pins_{figure}")) == Some(&pins);
        archive.peer().until(figure, || Ok(has_it())).unwrap();
        let later = rounds() + 3.0;
        archive.peer().until(figure, || Ok(rounds() >= later && has_it())).unwrap();
    };
    until_steady(&archive, "at_factor", 1.0);

    archive.run("head -c 1MB /dev/urandom >more; ctl add -Q --shard --replication 2 --wait more");
    until_steady(&archive, "at_factor", 2.0);

    archive.cluster.members[1].peer.kill().unwrap();
    until_steady(&archive, "single_copy", 2.0);
}

#[test]
fn totals_metrics_and_backups_agree() {
    let [port] = free_ports::<1>().unwrap();
    let address = loopback(port);
    let environment =
        [("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", address.as_str())];
    let archive = Archive::empty("crdt", &[Node], &environment).added(1);
    let until_counted = |pins: u32| {
        let agree = || {
            Ok(json(archive.peer(), "/totals")["pins"] == pins
                && scrape(port)["ipfscluster_pins"] == f64::from(pins))
        };
        archive.peer().until("the totals and the metric agree", agree).unwrap();
    };
    until_counted(1);
    archive.run("echo whole >file; ctl add -Q --wait file");
    until_counted(2);

    let listed = format!("pins: 2, shards: {}", archive.shards().len());
    let said = archive.run("ctl backup cluster.age 2>&1");
    assert!(said.contains(&listed), "{said}");

    assert!(archive.run("ctl totals").contains("statuses on this peer (whole pins and shards):"));

    archive.run("ctl pin rm $ROOT");
    until_counted(1);
    assert!(archive.run("ctl totals").contains("statuses on this peer:"));
    archive.until("ctl backup verify cluster.age | grep 'sharded roots: 1 removed'");
}

#[test]
fn a_drain_counts_and_names_the_root() {
    let archive = root_and_file(&[]);
    let peer = archive.cluster.id(1).to_owned();
    let drain = format!("ctl peers drain {peer}");
    archive
        .script(&drain)
        .fails_with(&format!("2 pins with a replication factor of up to 2, such as {}", archive.root));

    let report = json(archive.peer(), &format!("/peers/{peer}/drain"));
    assert!(report["pins_left"] == 2 && report["shards_left"] == archive.shards().len(), "{report}");
}

#[test]
fn the_pinning_service_lists_and_removes_the_root() {
    let archive = root_and_file(&[]);
    let port = port_in(&archive.peer().peer, PINNING).unwrap();
    let request = |method: &str, path: &str| Connection::open(port).unwrap().request(method, path).unwrap();
    let get = |path: &str| serde_json::from_slice::<Value>(&request("GET", path).body).unwrap();
    let path = format!("/pins/{}", archive.root);
    archive.peer().until("the root is pinned", || Ok(get(&path)["status"] == "pinned")).unwrap();

    let all = get("/pins");
    assert!(all["count"] == 2 && all["results"].as_array().unwrap().len() == 2, "{all}");
    assert_eq!(get("/pins?limit=1")["count"], 2);
    assert_eq!(get("/pins?name=archive")["results"][0]["requestid"], archive.root);

    assert_eq!(request("DELETE", &path).status, 202);
    assert_eq!(get("/pins")["count"], 1);
    archive.until_pins(1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volunteer_sees_how_much_of_a_root_it_holds() {
    let archive = Archive::empty("crdt", &[Node], &[]).added(1);
    let total = archive.shards().len();
    let token = open(archive.peer());
    let (mut running, follower) = volunteer(&token, 2_000_000);
    let says_its_share = |list: &str| {
        let held = list.lines().filter(|line| line.starts_with("pinned")).count();
        (1..total).contains(&held) && list.contains(&format!("shard of archive ({held} of {total} here)"))
    };
    follower.until_listed(&mut running, "it says how many shards it holds", says_its_share).await.unwrap();
}

#[test]
fn a_shard_that_is_pinned_by_its_own_cid_is_a_pin_besides() {
    let archive = Archive::small();
    archive.run(&format!("ctl pin add --replication 1 --wait {}", archive.shards()[0].cid));
    archive.until("test $(ctl pin ls | wc -l) = 2; ctl totals | grep -x 'pins: 2'; ctl health content | grep -x 'pins: 2'");
}

#[test]
fn a_removed_root_counts_no_more_beside_a_whole_pin_while_a_writer_is_off() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &WATCHFUL);
    let token = tenant(archive.peer(), "acme", "--replication 2");
    archive.root = script_of(archive.peer(), &token, ADD).ok();
    archive.run("ctl publish site /ipfs/$ROOT");
    archive.until("ctl health content");
    archive.cluster.members[1].peer.stop().unwrap();
    archive.until(&format!("CLUSTER_TOKEN={token} ctl pin rm --no-status $ROOT"));
    archive.until("ctl health content >health; grep -x 'pins: 1' health");
}

#[test]
fn the_shards_of_a_removed_root_go_beside_a_whole_pin_while_a_writer_is_off() {
    let mut archive = Archive::empty("crdt", &[Node; 2], &WATCHFUL);
    let token = tenant(archive.peer(), "acme", "--replication 1");
    archive.until("ctl health content");
    archive.cluster.members[1].peer.stop().unwrap();
    archive.until("test $(ctl health metrics freespace | wc -l) = 1");
    archive.root = script_of(archive.peer(), &token, ADD).ok();
    archive.run("ctl pin ls --tenant acme | grep META-PIN");
    script_of(archive.peer(), &token, "ctl totals | grep meta-pin").ok();

    archive.run("ctl publish --replication 1 site /ipfs/$ROOT");
    archive.until("ctl pin ls | grep '| PIN |'; ctl totals >totals; ! grep meta-pin totals");
    archive.until(&format!("CLUSTER_TOKEN={token} ctl pin rm --no-status $ROOT"));
    archive.until("test $(service state export | wc -l) = 1");
    archive.assert_readable();
}

#[test]
fn the_shards_of_a_removed_root_are_no_pins_while_they_wait_for_a_writer() {
    let mut archive = root_and_file(&WATCHFUL);
    archive.cluster.members.iter_mut().for_each(|member| member.peer.stop().unwrap());
    archive.cluster.members[0].peer.start().unwrap();
    archive.until("ctl pin rm --no-status $ROOT");
    for _ in 0..20 {
        archive.run("test $(ctl pin ls | wc -l) = 1; ctl totals | grep -x 'pins: 1'; sleep 0.1");
    }
}

#[test]
fn a_root_that_a_tenant_keeps_whole_is_one_pin() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    let token = tenant(archive.peer(), "acme", "--replication 2");
    archive.run("ctl add -Qr --shard --shard-size 600KB --replication 1 --wait archive");
    archive.run(&format!("CLUSTER_TOKEN={token} ctl add -Qr --wait archive"));
    archive.until(
        "test $(ctl pin ls | wc -l) = 1; ctl totals | grep -x 'pins: 1'; ctl health content >health
        grep -x 'pins: 1' health; grep 'at their factor *: 1' health; grep 'single copy *: 0' health",
    );
}

#[test]
fn a_conversion_prefers_the_peers_that_it_names() {
    let archive = Archive::empty("crdt", &[Node; 2], &[]);
    let ids = [0, 1].map(|member| archive.cluster.id(member));
    for (holder, other) in [(ids[0], ids[1]), (ids[1], ids[0])] {
        let root = archive
            .run(&format!("head -c 2M /dev/urandom | ctl add -Q --replication 1 --allocs {other} --wait -"));
        archive.run(&format!("ctl pin add --wait --shard --shard-size 600KB -r 1 --allocs {holder} {root}"));
        let shards = archive.run(&format!("ctl pin ls --shards {root}"));
        assert!(shards.contains(holder) && !shards.contains(other), "{shards}");
    }
}
