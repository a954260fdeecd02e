//! Sites that the cluster publishes (reference/names.md#publishing).

use cluster_e2e::{
    operator::{PINNING, PROXY, REST, Ran, answer, json, script, script_of, tenant, until_charged},
    site_traffic::change_one_file,
    websites::{page, publish},
};
use cluster_testkit::{
    content::random_bytes,
    peer::{
        Holder::{Kubo, Node},
        TestPeer,
    },
};
use serde_json::Value;
use std::{collections::BTreeMap, fs, sync::Barrier, thread};

/// The CID of the text `two`.
pub(super) const TWO: &str = "bafkreib7ytgp45cyodrmbwm7ohzq74dfnsg63va4yhl5hu3wwdn6nbpc6m";

pub(super) fn versions(peer: &TestPeer, name: &str) -> Vec<(u64, String)> {
    let of =
        |version: &Value| (version["version"].as_u64().unwrap(), version["cid"].as_str().unwrap().to_owned());
    json(peer, &format!("/names/{name}"))["versions"].as_array().unwrap().iter().map(of).collect()
}

pub(super) fn until_pins(peer: &TestPeer, count: u64) {
    peer.until(&format!("{count} pins"), || Ok(json(peer, "/totals")["pins"] == count)).unwrap();
}

fn sent(ran: &Ran) -> u64 {
    ran.err.split_once("sent ").unwrap().1.split(' ').next().unwrap().parse().unwrap()
}

fn a_site_changes_on_all_gateways_and_outlives_its_peer(consensus: &'static str) {
    let mut first = TestPeer::start_with_consensus(consensus, Node, &[]).unwrap();
    let [second, third] = [(); 2].map(|()| first.add_peer(Node, &[]).unwrap());
    let large = random_bytes(1, 2 << 20);
    script(&first, "mkdir -p public/.well-known public/.git; echo a >public/.well-known/a; echo b | tee public/.env public/.git/b").ok();
    fs::write(first.path("public/large"), &large).unwrap();
    let address = script(&first, &publish("one", "--keep 2 --rmin 2 --rmax 2")).ok();
    assert!(address.starts_with("/ipns/k51") && address.lines().count() == 1, "{address}");
    let statuses = [".well-known/a", ".env", ".git/b"]
        .map(|path| third.get(&format!("{address}/{path}"), &[]).unwrap().status);
    assert_eq!(statuses, [200, 404, 404]);

    for text in ["two", "three", "three"] {
        let ran = script(&first, &publish(text, ""));
        assert!(sent(&ran) < 2000, "{ran:?}");
        assert_eq!(ran.ok(), address);
        assert_eq!([&third, &second, &first].map(|peer| page(peer, &address)), [text; 3]);
    }
    let kept = versions(&first, "blog");
    assert_eq!(Vec::from_iter(kept.iter().map(|(number, _)| *number)), [3, 2]);
    script(&second, &format!("ctl pin rm {}", kept[1].1)).fails_with("a version of the name blog");
    until_pins(&second, 2);
    script(&second, "ctl ipfs gc; ctl name rollback blog").ok();
    assert_eq!([&first, &third].map(|peer| page(peer, &address)), ["two"; 2]);
    assert_eq!(versions(&second, "blog")[0], (4, kept[1].1.clone()));
    script(&third, "ctl name rollback blog 1").fails_with("has no version 1");

    first.peer.kill().unwrap();
    assert!(third.get(&format!("{address}/large"), &[]).unwrap().body == large);
}

#[test]
fn a_site_changes_on_all_gateways_with_the_crdt() {
    a_site_changes_on_all_gateways_and_outlives_its_peer("crdt");
}

#[test]
fn a_site_changes_on_all_gateways_with_raft() {
    a_site_changes_on_all_gateways_and_outlives_its_peer("raft");
}

/// Publishes `cid` once all have reached `start`, and returns the number in the answer.
fn told_number(peer: &TestPeer, cid: &str, start: &Barrier) -> u64 {
    start.wait();
    let response = peer.rest("POST", &format!("/names/blog/publish?path=/ipfs/{cid}")).unwrap();
    let name: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!(response.status, 200, "{name}");
    let own = name["versions"].as_array().unwrap().iter().find(|version| version["cid"] == cid);
    own.unwrap_or_else(|| panic!("no {cid} in {name}"))["version"].as_u64().unwrap()
}

fn simultaneous_publishers_are_told_different_numbers(consensus: &'static str) {
    const ROUNDS: usize = 30;
    let first = TestPeer::start_with_consensus(consensus, Node, &[]).unwrap();
    let second = first.add_peer(Node, &[]).unwrap();
    let peers = [&first, &second];
    for peer in peers {
        peer.until_offers(2).unwrap();
    }
    script(&first, &publish("one", "")).ok();
    let mut told = BTreeMap::new();
    for round in 0..ROUNDS {
        // Both peers have the content beforehand, so that the publications reach the name at the same moment.
        let cids = ["a", "b"].map(|side| {
            script(&first, &format!("printf {side}{round} >page; ctl add -Q --cid-version 1 page")).ok()
        });
        for peer in peers {
            cids.iter().for_each(|cid| peer.until_pinned(cid).unwrap());
        }
        let start = &Barrier::new(2);
        let numbers = thread::scope(|threads| {
            let publishers = [(&first, &cids[0]), (&second, &cids[1])]
                .map(|(peer, cid)| threads.spawn(move || told_number(peer, cid, start)));
            publishers.map(|publisher| publisher.join().unwrap())
        });
        for (number, cid) in numbers.into_iter().zip(cids) {
            assert_eq!(told.insert(number, cid), None, "number {number} was told again in round {round}");
        }
    }
}

#[test]
fn simultaneous_publishers_are_told_different_numbers_with_the_crdt() {
    simultaneous_publishers_are_told_different_numbers("crdt");
}

#[test]
fn simultaneous_publishers_are_told_different_numbers_with_raft() {
    simultaneous_publishers_are_told_different_numbers("raft");
}

#[test]
fn a_script_can_unpin_what_it_has_added_and_published() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let deploy = "printf one >page; cid=$(ctl add -Q page); ctl publish blog /ipfs/$cid; (ctl pin rm --no-status $cid; ctl ipfs gc) >&2";
    assert_eq!(page(&peer, &script(&peer, deploy).ok()), "one");
    script(&peer, &publish("two", "--keep 1")).ok();
    until_pins(&peer, 1);
}

#[test]
fn a_version_that_is_not_whole_is_never_served() {
    let peer = TestPeer::start(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1s")]).unwrap();
    let address = script(&peer, &publish("one", "")).ok();
    script(&peer, &format!("ctl publish blog /ipfs/{TWO}")).fails_with("0 of 1 copies");
    assert_eq!(page(&peer, &address), "one");
    until_pins(&peer, 1);
}

#[test]
fn a_publication_that_was_left_waiting_can_be_cancelled_and_undoes_no_later_one() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let mut left =
        cluster_testkit::http::Connection::open(cluster_testkit::peer::port_in(&peer.peer, REST).unwrap())
            .unwrap();
    for (text, pins) in [(format!("ctl pin rm --no-status {TWO}"), 0), (publish("one", ""), 1)] {
        left.send("POST", &format!("/names/blog/publish?path=/ipfs/{TWO}")).unwrap();
        until_pins(&peer, 1);
        script(&peer, &text).ok();
        let status = left.read_status().unwrap();
        assert_eq!(left.read_rest(status).unwrap().status, 412);
        until_pins(&peer, pins);
    }
}

#[test]
fn publishing_the_same_site_again_applies_its_factors_and_replaces_a_dead_holder() {
    let stays = TestPeer::start(Node, &[]).unwrap();
    let dies = stays
        .add_peer(Node, &[("CLUSTER_MONITORPINGINTERVAL", "5s"), ("CLUSTER_DISK_METRICTTL", "10s")])
        .unwrap();
    script(&stays, &publish("one", "-r 1; ctl name edit blog -r 2; ctl publish blog public")).ok();
    let cid = versions(&stays, "blog").remove(0).1;
    let dead = dies.peer.id().to_owned();
    assert_eq!(json(&stays, &format!("/allocations/{cid}"))["replication_factor_min"], 2);
    drop(dies);
    let new = stays.add_peer(Node, &[]).unwrap();
    for metric in ["ping", "freespace"] {
        let has = |peer| json(&stays, &format!("/monitor/metrics/{metric}")).to_string().contains(peer);
        stays.until("only the new peer is heard", || Ok(has(new.peer.id()) && !has(&dead))).unwrap();
    }
    script(&stays, &publish("one", "")).ok();
    new.until_pinned(&cid).unwrap();
}

#[test]
fn a_new_version_passes_over_a_holder_that_has_just_died() {
    let stays = TestPeer::start(Node, &[]).unwrap();
    let dies = stays.add_peer(Node, &[]).unwrap();
    script(&stays, &publish("one", "-r 2")).ok();
    drop(dies);
    let spare = stays.add_peer(Node, &[]).unwrap();
    assert_eq!(page(&spare, &script(&stays, &publish("two", "")).ok()), "two");
}

#[test]
fn the_commands_of_the_manual_work_and_a_build_job_can_do_nothing_else() {
    let peer = TestPeer::start(
        Node,
        &[("CLUSTER_GATEWAY_WEBSITES", "false"), ("IPFS_NS_MAP", "www.example.org:/ipfs/bafkqaaa")],
    )
    .unwrap();
    let address = script(&peer, &publish("one", "")).ok();
    let blocks = include_str!("../../../../../docs/guides/website.md")
        .split("```sh\n")
        .skip(1)
        .map(|block| block.split_once("```").unwrap().0)
        // `hosting_guide` runs the others, which set up machines.
        .filter(|block| block.starts_with("cluster-ctl"));
    let ran = script(
        &peer,
        &format!(
            "printf two >public/index.html\n{}",
            String::from_iter(blocks).replace("cluster-ctl", "ctl")
        ),
    );
    assert!(
        ran.code == 0 && ran.out.contains(&format!("_dnslink.www.example.org. TXT \"dnslink={address}\"")),
        "{ran:?}"
    );
    let at_domain = || peer.get("/", &[("Host", "www.example.org")]).unwrap();
    assert_eq!(at_domain().body, b"one");

    let token = fs::read_to_string(peer.path("ci.token")).unwrap().trim().to_owned();
    assert_eq!(script_of(&peer, &token, &publish("three", "")).ok(), address);
    assert_eq!(at_domain().body, b"three");
    assert_eq!(json(&peer, "/names/blog")["versions"][0]["by"], "ci");
    tenant(&peer, "acme", "");
    for request in [
        "POST /names/other/publish?path=/ipfs/bafkqaaa",
        "POST /names/blog/publish?path=/ipfs/bafkqaaa&tenant=acme",
        "POST /names/blog/publish?path=/ipfs/bafkqaaa&keep=1",
        "POST /names/blog/export",
        "DELETE /names/blog?force=true",
        "POST /names/blog/domains/other.example",
        "GET /names",
        "POST /pins/bafkqaaa",
        "POST /token",
    ] {
        assert_eq!(answer(&peer, REST, &token, request).0, 403, "{request}");
    }
    assert_eq!(answer(&peer, PINNING, &token, "GET /pins").0, 403);
    assert_eq!(answer(&peer, PROXY, &token, "POST /api/v0/pin/ls").0, 403);

    assert_eq!(peer.rest("DELETE", "/names/blog").unwrap().status, 412);
    script(&peer, "ctl name rm blog").fails_with("--force");
    script(&peer, "ctl name rm --force blog").ok();
    assert_eq!(at_domain().status, 404);
    assert!(page(&peer, &address).contains("no valid record"));
    until_pins(&peer, 0);
}

#[test]
fn a_tenants_site_counts_against_its_quota_and_goes_with_it() {
    let mut peer = TestPeer::start(Kubo, &[("IPFS_NS_MAP", "acme.example:/ipfs/bafkqaaa")]).unwrap();
    let acme = tenant(&peer, "acme", "--max-bytes 250000");
    let other = tenant(&peer, "other", "");
    let version = |token, size| {
        script_of(&peer, token, &format!("head -c {size} /dev/urandom >file; ctl publish blog file"))
    };
    let address = version(&acme, 100_000).ok();
    assert_ne!(version(&other, 10).ok(), address);
    version(&acme, 100_000).ok();
    until_charged(&peer, "acme", 2, 200_000);
    version(&acme, 100_000).fails_with("over the quota");
    let foreign = peer.ipfs.kubo.as_ref().unwrap().add_random(100_000).unwrap();
    script_of(&peer, &acme, &format!("ctl publish blog /ipfs/{foreign}")).fails_with("over the quota");
    let kept = versions(&peer, "blog?tenant=acme");
    assert_eq!(kept.len(), 2);
    script_of(&peer, &acme, &format!("ctl pin rm {}", kept[0].1)).fails_with("a version of the name blog");
    assert!(answer(&peer, PINNING, &acme, "GET /pins").1.contains("\"count\":0"));
    script_of(&peer, &acme, "ctl name rollback blog; ctl name edit blog --keep 1").ok();
    until_charged(&peer, "acme", 1, 100_000);

    script_of(&peer, &acme, "ctl name domain add blog acme.example")
        .fails_with(&format!("dnslink={address}"));
    peer.peer.kill().unwrap();
    peer.peer.set_variable("IPFS_NS_MAP", &format!("acme.example:{address}"));
    peer.peer.start().unwrap();
    script_of(&peer, &acme, "ctl name domain add blog acme.example").ok();
    script_of(&peer, &other, "ctl name domain add blog acme.example").fails_with("prove that it is yours");

    script(&peer, &format!("ctl pin rm --force --no-status {}", kept[1].1)).ok();
    peer.until("it is withdrawn", || {
        Ok(json(&peer, "/names/blog?tenant=acme")["versions"][0]["withdrawn"] == true)
    })
    .unwrap();
    until_pins(&peer, 1);
    script(&peer, "ctl tenant rm acme").fails_with("keys would be deleted");
    script(&peer, "ctl tenant rm --force acme").ok();
    peer.until("its name is gone", || Ok(peer.rest("GET", "/names/blog?tenant=acme")?.status == 404))
        .unwrap();
}

#[test]
fn a_peer_that_may_be_behind_renews_nothing_and_says_so() {
    let [metrics] = cluster_testkit::ports::free_ports().unwrap();
    let endpoint = format!("/ip4/127.0.0.1/tcp/{metrics}");
    let mut first = TestPeer::start(
        Node,
        &[("CLUSTER_METRICS_ENABLESTATS", "true"), ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &endpoint)],
    )
    .unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let address = script(&first, &publish("one", "--lifetime 20s")).ok();
    first.peer.stop().unwrap();
    second.peer.stop().unwrap();
    first.peer.start().unwrap();
    let lapses = || script(&first, "ctl health content").out.contains("a name is about to lapse, blog");
    first
        .until("the name lapses", || Ok(json(&first, "/names/blog")["notes"][0].is_string() && lapses()))
        .unwrap();
    let figures =
        cluster_testkit::http::Connection::open(metrics).unwrap().request("GET", "/metrics").unwrap().body;
    assert!(String::from_utf8(figures).unwrap().contains("\nipfscluster_names_lapsing 1\n"));
    second.peer.start().unwrap();
    first.until("it is renewed", || Ok(!lapses() && page(&first, &address) == "one")).unwrap();
}

#[test]
fn a_changed_file_goes_to_the_holders_of_the_site() {
    change_one_file(100);
}
