//! The operator of a service for others: takedowns, content that never arrives, and whose a pin is.

use cluster_e2e::operator::{PINNING, answer, json, run, tenant, until_charged, until_prints};
use cluster_testkit::peer::{Holder, TestPeer};
use std::{fs, os::unix::fs::symlink};

const NOWHERE: &str = "QmaQaZayj5nKJK5C9tWcBCAduf4SY4R6vWmwcW8NQbLnnw";

fn until_answers(peer: &TestPeer, path: &str, status: u16) {
    peer.until(&format!("{status} for {path}"), || {
        Ok(peer.get(&format!("/ipfs/{path}"), &[])?.status == status)
    })
    .unwrap();
}

#[test]
fn a_takedown_holds_for_every_way_of_reading_and_can_be_undone() {
    for consensus in ["crdt", "raft"] {
        let first = TestPeer::start_with_consensus(consensus, Holder::Node, &[]).unwrap();
        let mut other = first.add_peer(Holder::Node, &[]).unwrap();
        let token = tenant(&first, "acme", "");
        let ids = run(&first, &token, "mkdir site; head -c 600000 /dev/urandom >site/bad; ctl add -Q --wait site/bad; ctl add -rQ --wait site").ok();
        let (bad, site) = ids.split_once('\n').unwrap();
        until_answers(&other, bad, 200);
        run(&first, &token, &format!("ctl deny add {bad}")).fails_with("may not");
        let denied = run(
            &first,
            "",
            &format!("ctl deny add --reason 'notice 7' https://gateway.example/ipfs/{site}/bad"),
        );
        assert!(denied.out.starts_with(bad) && !denied.err.contains("warning"), "{denied:?}");
        until_answers(&other, bad, 410);

        other.peer.stop().and_then(|()| other.start_again()).unwrap();
        assert_eq!(other.get(&format!("/ipfs/{site}/bad"), &[]).unwrap().status, 410);
        for refused in [
            "ctl get -o one CID",
            "ctl get -o all SITE",
            "ipfs cat CID",
            "ipfs files cp /ipfs/CID /a",
            "ctl add site/bad",
            "ipfs add -r site",
            "ctl pin add CID",
        ] {
            run(&first, &token, &refused.replace("CID", bad).replace("SITE", site)).fails_with("denylist");
        }
        for listing in ["deny ls".to_owned(), format!("audit --cid {bad}")] {
            until_prints(&other, "", &format!("ctl {listing} | grep -o 'notice 7'"), "notice 7");
        }
        assert!(run(&first, "", &format!("ctl pin rm --force {bad}")).err.contains("deny add"));

        run(&other, "", &format!("ctl ipfs gc; ctl deny rm {bad}")).ok();
        until_answers(&first, bad, 200);
        run(&first, &token, &format!("ipfs cat {site}/bad | cmp - site/bad")).ok();
    }
}

#[test]
fn a_kubo_that_links_to_the_file_of_takedowns_follows_it() {
    let mut peer = TestPeer::start(Holder::Kubo, &[]).unwrap();
    let bad = run(&peer, "", "echo bad >bad; ctl add -Q --wait bad").ok();
    assert!(run(&peer, "", &format!("ctl deny add {bad}")).err.contains("takedowns.deny"));
    run(&peer, "", &format!("ipfs cat {bad}")).fails_with("taken it down");

    let file = peer.peer.base().join("takedowns.deny");
    let kubo = peer.ipfs.kubo.as_mut().unwrap();
    let lists = kubo.repo_path().join("denylists");
    fs::create_dir(&lists).and_then(|()| symlink(file, lists.join("cluster.deny"))).unwrap();
    kubo.restart().unwrap();
    peer.ipfs.gateway = kubo.gateway().unwrap().rsplit(':').next().unwrap().parse().unwrap();
    for (status, next) in [(410, "rm"), (200, "add"), (410, "rm")] {
        until_answers(&peer, &bad, status);
        peer.ctl(&["deny", next, &bad]).unwrap();
    }
    until_answers(&peer, &bad, 200);
    peer.ctl(&["deny", "add", &bad]).unwrap();
    until_answers(&peer, &bad, 410);
    peer.until("it counts as a copy", || Ok(peer.ctl(&["health", "content"]).is_ok())).unwrap();
    peer.ctl(&["pin", "rm", "--force", &bad]).unwrap();
    let kubo = peer.ipfs.kubo.as_ref().unwrap();
    peer.until("Kubo has unpinned it", || Ok(!kubo.ipfs(&["pin", "ls", "-t", "recursive"])?.contains(&bad)))
        .unwrap();
    until_answers(&peer, &bad, 410);
}

#[test]
fn content_that_never_arrived_is_told_from_lost_content_and_has_an_owner() {
    let mut peer = TestPeer::start(Holder::Node, &[]).unwrap();
    let [acme, bolt] = ["acme", "bolt"].map(|name| tenant(&peer, name, ""));
    run(&peer, &acme, &format!("ctl pin add --no-status --name typo {NOWHERE}")).ok();
    let kept =
        run(&peer, &bolt, "echo data >file; ctl add -Q --raw-leaves --wait --name Report.pdf file").ok();
    until_charged(&peer, "bolt", 1, 5);
    let health = run(&peer, "", "ctl health content");
    assert!(
        health.code == 0 && health.out.contains("acme") && health.err.contains("--health never-arrived"),
        "{health:?}"
    );
    peer.until("the tenant is told why", || {
        Ok(answer(&peer, PINNING, &acme, "GET /pins?status=pinning")
            .1
            .contains("not on the public IPFS network"))
    })
    .unwrap();

    let listed = |peer: &TestPeer, flags: &str| {
        run(peer, "", &format!("ctl pin ls {flags} | sed 's/ .*Owners://'")).ok()
    };
    let awaited = format!("{NOWHERE} acme \"typo\"");
    let report = format!("{kept} bolt \"Report.pdf\"");
    for flags in ["--health never-arrived", "--tenant acme", "--search ACM", NOWHERE] {
        assert_eq!(listed(&peer, flags), awaited, "{flags}");
    }
    for flags in ["--search report", "--tenant bolt --name Report.pdf"] {
        assert_eq!(listed(&peer, flags), report, "{flags}");
    }
    assert_eq!(listed(&peer, "--name Report.pdf") + &listed(&peer, "--health no-copy"), "");
    assert_eq!(run(&peer, &acme, "ctl pin ls --search bolt").ok(), "");
    run(&peer, &acme, "ctl pin ls --tenant bolt").fails_with("acme");

    peer.peer.kill().unwrap();
    fs::remove_dir_all(peer.peer.base().join("blocks")).unwrap();
    peer.peer.start().unwrap();
    peer.until("the loss is counted", || Ok(json(&peer, "/health/content")["no_copy"] == 1)).unwrap();
    assert_eq!(
        (listed(&peer, "--health below-minimum"), listed(&peer, "--health never-arrived")),
        (report, awaited)
    );
}
