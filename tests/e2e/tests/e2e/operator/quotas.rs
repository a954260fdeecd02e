//! The limits of a tenant, and its share of the queue.

use cluster_e2e::{
    metrics::scrape,
    operator::{PINNING, PROXY, REST, answer, script, script_of, send, tenant, until_charged},
};
use cluster_testkit::{
    cids::made_up_cid,
    peer::{
        Holder::{self, Kubo, Node},
        TestPeer,
    },
    ports::{free_ports, loopback},
};
use std::time::Instant;

const MIB: u64 = 1 << 20;

#[test]
fn sixteen_uploads_at_once_do_not_pass_a_nearly_full_quota() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let token = tenant(&peer, "acme", "--max-bytes 8MiB");
    let uploads = "head -c 4M /dev/urandom >first; ctl add -Q --raw-leaves first >/dev/null
        for n in $(seq 16); do head -c 1M /dev/urandom >$n; done
        for n in $(seq 16); do ctl add -Q --raw-leaves $n >$n.out 2>&1 && echo added & done; wait";
    let added = script_of(&peer, &token, uploads).ok().lines().count() as u64;
    let usage: serde_json::Value =
        serde_json::from_str(&answer(&peer, REST, &token, "GET /tenants/acme").1).unwrap();
    assert!((1..=3).contains(&added) && usage["pins"] == added + 1, "{added} were added: {usage}");
    assert!(((4 + added) * MIB..=8 * MIB).contains(&usage["bytes"].as_u64().unwrap()), "{usage}");
    let refusals = script(&peer, "cat *.out | grep -c 'over the quota: the limit is 8388608 bytes'").ok();
    assert_eq!(refusals, (16 - added).to_string());
    // What the refused uploads had reserved is free again.
    script_of(&peer, &token, "head -c 900K /dev/urandom >last; ctl add last").ok();
}

#[test]
fn each_api_refuses_in_its_own_form_with_limit_and_use() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let token = tenant(&peer, "acme", "--max-pins 1 --replication 1");
    let [first, cid] = [1, 2].map(|number| made_up_cid(number).unwrap());
    for query in [
        "replication=2".to_owned(),
        "replication=-1".to_owned(),
        format!("user-allocations={}", peer.peer.id()),
    ] {
        assert_eq!(answer(&peer, REST, &token, &format!("POST /pins/{first}?{query}")).0, 403, "{query}");
    }
    assert_eq!(answer(&peer, REST, &token, &format!("POST /pins/{first}")).0, 200);
    let requests = [
        (REST, format!("POST /pins/{cid}"), 403, "\"message\""),
        (PINNING, format!(r#"POST /pins {{"cid":"{cid}"}}"#), 409, "INSUFFICIENT_FUNDS"),
        (PROXY, format!("POST /api/v0/pin/add?arg={cid}"), 500, "\"Message\""),
    ];
    for (api, request, expected, form) in &requests {
        let (status, body) = answer(&peer, api, &token, request);
        assert!(
            status == *expected
                && body.contains(form)
                && body.contains("the limit is 1 pins, and there are 1"),
            "{status}: {body}"
        );
    }
    assert_eq!(answer(&peer, REST, &token, &format!("POST /pins/{first}?name=edited")).0, 200);

    peer.ctl(&["tenant", "edit", "acme", "--max-requests", "1"]).unwrap();
    for (api, request, ..) in &requests {
        let mut answers = std::iter::repeat_with(|| send(&peer, api, &token, request)).take(1000);
        let refusal = answers.find(|answer| answer.status == 429).expect(request);
        assert!(
            refusal
                .headers
                .iter()
                .any(|(name, value)| name.eq_ignore_ascii_case("retry-after") && value == "1")
        );
    }
    let limited = tenant(&peer, "limited", "--max-requests 1");
    let there_and_back = "ctl pin add --wait bafkqaaa; seq 500 >file
        ctl get -o copy $(ctl add -Q --chunker size-1000 file); cmp file copy";
    script_of(&peer, &limited, there_and_back).ok();
    assert_eq!(peer.rest("GET", "/id").unwrap().status, 200);
}

fn a_fetch_that_passes_the_quota_is_stopped(holder: Holder) {
    let peer = TestPeer::start(holder, &[]).unwrap();
    let source = peer.add_peer(holder, &[]).unwrap();
    let token = tenant(&peer, "acme", "--max-bytes 1MiB");
    let add = |size| {
        script(
            &source,
            &format!("head -c {size} /dev/urandom >file; ctl add -Q --local --no-pin --raw-leaves file"),
        )
        .ok()
    };
    let small = add("200K");
    let large = add("12M");
    for cid in [&small, &large] {
        assert_eq!(answer(&peer, PINNING, &token, &format!(r#"POST /pins {{"cid":"{cid}"}}"#)).0, 202);
    }
    until_charged(&peer, "acme", 1, 200 << 10);
    let failed = answer(&peer, PINNING, &token, "GET /pins?status=failed").1;
    assert!(
        failed.contains(&large) && failed.contains("over the quota: the limit is 1048576 bytes"),
        "{failed}"
    );
    assert!(script_of(&peer, &token, &format!("ctl status {large}")).out.contains("over the quota"));
    peer.until("the large pin is gone", || Ok(!peer.ctl(&["pin", "ls"])?.contains(&large))).unwrap();
    peer.until_pinned(&small).unwrap();
}

#[test]
fn a_fetch_of_the_embedded_node_that_passes_the_quota_fails() {
    a_fetch_that_passes_the_quota_is_stopped(Node);
}

#[test]
fn a_fetch_of_kubo_that_passes_the_quota_fails() {
    a_fetch_that_passes_the_quota_is_stopped(Kubo);
}

/// Adds a file of 12 MiB to the Kubo of `source`, and removes its last block.
fn never_complete(source: &TestPeer) -> String {
    script(source, "head -c 12M /dev/urandom >large").ok();
    let kubo = source.ipfs.kubo.as_ref().unwrap();
    let root = kubo.ipfs(&["add", "-Q", "--pin=false", source.path("large").to_str().unwrap()]).unwrap();
    let refs = kubo.ipfs(&["refs", root.trim()]).unwrap();
    kubo.ipfs(&["block", "rm", refs.lines().last().unwrap()]).unwrap();
    root.trim().to_owned()
}

#[test]
fn a_fetch_that_would_never_end_is_stopped_at_the_quota() {
    let peer = TestPeer::start(Node, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1h")]).unwrap();
    let token = tenant(&peer, "acme", "--max-bytes 1MiB");
    let source = peer.add_peer(Kubo, &[]).unwrap();
    assert_eq!(answer(&peer, REST, &token, &format!("POST /pins/{}", never_complete(&source))).0, 200);
    until_charged(&peer, "acme", 0, 0);
    assert!(answer(&peer, REST, &token, "GET /pins").1.contains("over the quota"));
}

#[test]
fn an_update_that_passes_the_quota_is_stopped_and_the_old_version_comes_back() {
    for consensus in ["crdt", "raft"] {
        let peer = TestPeer::start_with_consensus(consensus, Kubo, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1h")])
            .unwrap();
        peer.until("tenants can be made", || Ok(peer.ctl(&["tenant", "create", "probe"]).is_ok())).unwrap();
        let token = tenant(&peer, "acme", "--max-bytes 1MiB --max-pins 1");
        let large = never_complete(&peer);
        let old =
            script_of(&peer, &token, "echo old >file; ctl add -Q --wait --raw-leaves --name site file").ok();
        let listed: serde_json::Value =
            serde_json::from_str(&answer(&peer, PINNING, &token, "GET /pins").1).unwrap();
        let request = listed["results"][0]["requestid"].as_str().unwrap();
        assert_eq!(
            answer(&peer, PINNING, &token, &format!(r#"POST /pins/{request} {{"cid":"{large}"}}"#)).0,
            202
        );
        let has = |status: &str, cid: &str| {
            answer(&peer, PINNING, &token, &format!("GET /pins?status={status}")).1.contains(cid)
        };
        peer.until("the new one fails, and the old one is back", || {
            Ok(has("failed", &large) && has("pinned", &old))
        })
        .unwrap();
        until_charged(&peer, "acme", 1, 4);
        assert!(answer(&peer, PINNING, &token, &format!("GET /pins/{request}")).1.contains("site"));
    }
}

/// Nobody has the slow content, so each of its pins takes an hour.
fn slow_pins_do_not_hold_up_the_pin_of_another(thousands: u64) {
    let mut peer = TestPeer::start(Kubo, &[("CLUSTER_IPFSHTTP_PINTIMEOUT", "1h")]).unwrap();
    let slow = tenant(&peer, "slow", "");
    let quick = tenant(&peer, "quick", "");
    for first in (0..thousands).map(|thousand| 1000 * thousand) {
        let line = |number| format!("{{\"cid\":\"{}\"}}\n", made_up_cid(number).unwrap());
        let lines: String = (first..first + 1000).map(line).collect();
        let answers = answer(&peer, REST, &slow, &format!("POST /pins {lines}")).1;
        assert_eq!(answers.matches("\"code\":200").count(), 1000);
    }
    // After a restart, the queues are found again in the store.
    for is_restarted in [false, true] {
        if is_restarted {
            peer.peer.kill().unwrap();
            peer.peer.start().unwrap();
        }
        peer.until("some are fetched", || {
            Ok(peer.ctl(&["status", "--filter", "pinning"])?.contains("PINNING"))
        })
        .unwrap();
        for (whose, token) in [("another tenant", &quick[..]), ("the operator", "")] {
            let cid = peer.ipfs.kubo.as_ref().unwrap().add_random(1000).unwrap();
            let began = Instant::now();
            script_of(&peer, token, &format!("ctl pin add --no-status {cid}")).ok();
            peer.until_pinned(&cid).unwrap();
            println!("a pin of {whose} has taken {:.1?}; after a restart: {is_restarted}", began.elapsed());
        }
    }
}

#[test]
fn the_slow_pins_of_one_tenant_do_not_hold_up_the_pin_of_another() {
    slow_pins_do_not_hold_up_the_pin_of_another(2);
}

#[test]
#[ignore = "soak"]
fn a_million_slow_pins_do_not_hold_up_the_pin_of_another() {
    slow_pins_do_not_hold_up_the_pin_of_another(1000);
}

#[test]
fn a_pin_by_cid_is_charged_its_distinct_blocks_and_the_metrics_show_that() {
    for holder in [Node, Kubo] {
        let [port] = free_ports().unwrap();
        let environment = [
            ("CLUSTER_METRICS_ENABLESTATS", "true"),
            ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &loopback(port)),
            ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "200ms"),
        ];
        let peer = TestPeer::start(holder, &environment).unwrap();
        let token = tenant(&peer, "acme", "--max-bytes 1MiB --max-pins 7 --replication 2");
        let add = |file| {
            script(&peer, &format!("{file} >file; ctl add -Q --no-pin --raw-leaves --chunker size-1024 file"))
                .ok()
        };
        let fetched = add("head -c 8K /dev/zero");
        let held = add("yes | head -c 4K");
        // The first is counted by its fetch. The second is pinned already, so its blocks are read.
        script(&peer, &format!("ctl pin add --wait {held}")).ok();
        let mut bytes = 0;
        for (pins, cid) in (1..).zip([fetched, held]) {
            script_of(&peer, &token, &format!("ctl pin add --rmin 1 --no-status {cid}")).ok();
            bytes += 1024 + peer.rest("GET", &format!("/blocks/{cid}")).unwrap().body.len() as u64;
            until_charged(&peer, "acme", pins, bytes);
        }
        let shown = || {
            let all = scrape(port);
            ["pins", "bytes", "bytes_with_copies", "max_pins", "max_bytes"].map(|name| {
                all.get(&format!("ipfscluster_tenant_{name}{{tenant=\"acme\"}}")).map(|value| *value as u64)
            })
        };
        peer.until("the metrics show it", || Ok(shown() == [2, bytes, 2 * bytes, 7, MIB].map(Some))).unwrap();
        peer.ctl(&["tenant", "rm", "--force", "acme"]).unwrap();
        peer.until("the metrics are gone", || Ok(shown() == [None; 5])).unwrap();
    }
}

#[test]
fn a_direct_pin_does_not_keep_what_nobody_is_charged_for() {
    for holder in [Node, Kubo] {
        let peer = TestPeer::start(holder, &[]).unwrap();
        let whole = tenant(&peer, "whole", "");
        let root = tenant(&peer, "root", "--max-bytes 1KB");
        let cid = script_of(&peer, &whole, "head -c 800K /dev/urandom >file; ctl add -Q --wait file").ok();
        script_of(&peer, &root, &format!("ctl pin add --mode direct --wait {cid}")).ok();
        script_of(&peer, &whole, &format!("ctl pin rm --no-status {cid}")).ok();
        peer.until("the pin is direct", || Ok(peer.ctl(&["pin", "ls"])?.contains("Direct"))).unwrap();
        peer.until_pinned(&cid).unwrap();
        let is_whole = || match &peer.ipfs.kubo {
            // Kubo keeps the blocks of a recent upload from its garbage collection.
            Some(kubo) => !kubo.pins("direct").unwrap().contains(&cid),
            None => {
                peer.rest("GET", &format!("/content/{cid}")).is_ok_and(|file| file.body.len() == 800 << 10)
            }
        };
        peer.until("only the root is kept", || Ok(peer.ctl(&["ipfs", "gc"]).is_ok() && !is_whole())).unwrap();
        assert_eq!(peer.rest("GET", &format!("/blocks/{cid}")).unwrap().status, 200);
    }
}
