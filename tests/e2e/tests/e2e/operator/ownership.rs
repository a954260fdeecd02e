//! An owner is an ID, works on its own claims, and keeps what was admitted (ADR 0030).

use cluster_e2e::operator::{PINNING, PROXY, answer, script, script_of, tenant, until_charged};
use cluster_testkit::{
    cids::made_up_cid,
    peer::{Holder::Node, TestPeer},
};
use serde_json::Value;

const ONE_COPY: [(&str, &str); 2] =
    [("CLUSTER_REPLICATIONFACTORMIN", "1"), ("CLUSTER_REPLICATIONFACTORMAX", "1")];

/// Uploads random bytes, which stay in the file `name`. An empty token is the operator's.
fn upload(peer: &TestPeer, token: &str, name: &str, bytes: u64, flags: &str) -> String {
    script_of(
        peer,
        token,
        &format!("head -c {bytes} /dev/urandom >{name}; ctl add -Q --raw-leaves {flags} {name}"),
    )
    .ok()
}

fn assert_readable(peer: &TestPeer, cid: &str, name: &str) {
    script(peer, &format!("ctl ipfs gc --local; ctl get --force -o copy {cid}; cmp copy {name}")).ok();
}

fn pin_of(peer: &TestPeer, cid: &str) -> Value {
    serde_json::from_slice(&peer.rest("GET", &format!("/allocations/{cid}")).unwrap().body).unwrap()
}

fn until_gone(peer: &TestPeer, cid: &str) {
    peer.until("the pin is gone", || Ok(pin_of(peer, cid)["code"] == 404)).unwrap();
}

/// Makes a folder in the MFS, and returns the new root once it is claimed.
fn mkdir(peer: &TestPeer, token: &str, name: &str) -> String {
    assert_eq!(answer(peer, PROXY, token, &format!("POST /api/v0/files/mkdir?arg=/{name}")).0, 200);
    let stat: Value =
        serde_json::from_str(&answer(peer, PROXY, token, "POST /api/v0/files/stat?arg=/").1).unwrap();
    let root = stat["Hash"].as_str().unwrap().to_owned();
    peer.until("the root is claimed", || Ok(peer.ctl(&["files", "ls"])?.contains(&root))).unwrap();
    root
}

fn with_each_consensus(test: impl Fn(TestPeer)) {
    for consensus in ["crdt", "raft"] {
        let peer = TestPeer::start_with_consensus(consensus, Node, &ONE_COPY).unwrap();
        peer.until("tenants can be made", || Ok(peer.ctl(&["tenant", "create", "probe"]).is_ok())).unwrap();
        test(peer);
    }
}

#[test]
fn a_reused_name_inherits_nothing_and_the_operator_shows_in_the_audit_log() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let old = tenant(&peer, "acme", "");
    let cid = upload(&peer, &old, "payroll", 100, "--name payroll");
    let root = mkdir(&peer, &old, "payroll");
    script(&peer, "ctl publish --tenant acme payroll ./payroll").ok();
    script_of(&peer, &old, "ctl audit | grep publish | grep 'by the operator'").ok();
    peer.ctl(&["tenant", "rm", "--force", "acme"]).unwrap();
    let new = tenant(&peer, "acme", "");
    script_of(&peer, &new, "ctl name export -o key payroll").fails_with("no name");
    [&cid, &root].into_iter().for_each(|cid| until_gone(&peer, cid));
    let seen =
        "ctl pin ls; ctl pin ls --removed; ctl name ls; ctl audit; ctl watch --cursor oldest --no-follow";
    let seen =
        script_of(&peer, &new, seen).ok() + &answer(&peer, PROXY, &new, "POST /api/v0/files/ls?arg=/").1;
    assert!(!seen.contains("payroll") && !seen.contains(&cid), "{seen}");
    assert!(peer.ctl(&["tenant", "usage"]).unwrap().contains("acme@@"), "the old tenant can still be billed");
}

#[test]
fn dropped_versions_and_removed_tenants_are_listed_and_come_back() {
    with_each_consensus(|peer| {
        let publish = |token: &str, text: &str| {
            let current = "ctl name history blog | awk '/CURRENT/ { print $3 }'";
            script_of(&peer, token, &format!("echo {text} >{text}; ctl publish blog {text} >&2; {current}"))
                .ok()
        };
        let removed = || script(&peer, "ctl pin ls --removed").ok();
        let versions = ["one", "two", "three"].map(|text| publish("", text));
        script(&peer, "ctl name edit blog --keep 2; ctl name rm --force blog").ok();
        for cid in &versions {
            assert_eq!(removed().matches(cid).count(), 1);
            script(&peer, &format!("ctl audit --cid {cid} | grep unpin")).ok();
        }
        script(&peer, "ctl pin restore --since 10m").ok();
        assert_readable(&peer, &versions[0], "one");
        assert_eq!(removed(), "");

        let acme = tenant(&peer, "acme", "");
        let [kept, unpinned, forced] =
            ["kept", "unpinned", "forced"].map(|name| upload(&peer, &acme, name, 100, "--wait"));
        script(
            &peer,
            &format!("ctl pin rm --force --no-status {forced}; ctl pin ls --removed | grep {forced}"),
        )
        .ok();
        script_of(&peer, &acme, &format!("ctl pin rm --no-status {unpinned}")).ok();
        assert!(script(&peer, "ctl pin ls --removed --tenant acme").ok().contains(&unpinned));
        let site = publish(&acme, "site");
        let root = mkdir(&peer, &acme, "folder");
        let names = "ctl name ls --tenant acme | cut -d '|' -f 1-2";
        let address = script(&peer, names).ok();
        script(&peer, "ctl tenant rm --force acme").ok();
        [&kept, &site, &root].into_iter().for_each(|cid| until_gone(&peer, cid));
        assert!([&kept, &site, &root].into_iter().all(|cid| removed().contains(cid)), "{}", removed());

        script(&peer, "ctl tenant restore acme").ok();
        let pins = script(&peer, "ctl pin ls --tenant acme").ok();
        assert!([&kept, &site, &root].into_iter().all(|cid| pins.contains(cid)), "{pins}");
        assert!(!pins.contains(&unpinned), "{pins}");
        assert_eq!(pin_of(&peer, &forced)["code"], 404);
        assert_eq!(script(&peer, names).ok(), address);
        script(&peer, &format!("ctl name history --tenant acme blog | grep '{site}.*CURRENT'")).ok();
        let token = script(&peer, "ctl token create --tenant acme --scope read new").ok();
        let files = || answer(&peer, PROXY, &token, "POST /api/v0/files/ls?arg=/").1;
        peer.until("its files are back", || Ok(files().contains("folder"))).unwrap();
    });
}

#[test]
fn tenant_rm_loses_no_request_that_begins_meanwhile() {
    let peer = TestPeer::start(Node, &ONE_COPY).unwrap();
    for round in 0..8 {
        let name = format!("racer{round}");
        let token = tenant(&peer, &name, "");
        let pin = format!("CLUSTER_TOKEN={token} ctl pin add --no-status {}", made_up_cid(round).unwrap());
        let race = format!("(ctl tenant rm {name} >&2 && echo removed) & ({pin} >&2 && echo pinned) & wait");
        let outcome = script(&peer, &race).ok();
        assert!(outcome.lines().count() < 2, "{name} was removed with an acknowledged pin: {outcome}");
    }
    assert!(!peer.ctl(&["tenant", "ls"]).unwrap().contains("SUSPENDED"));
}

#[test]
fn edit_export_undo_and_billing_work_on_the_own_claim() {
    with_each_consensus(|peer| {
        let [acme, beta] = ["acme", "beta"].map(|name| tenant(&peer, name, ""));
        let shared = upload(&peer, "", "shared", 100, "--expire-in 24h");
        let expiry = pin_of(&peer, &shared)["expire_at"].clone();
        script_of(&peer, &acme, &format!("ctl pin add --wait {shared}")).ok();
        peer.ctl(&["pin", "edit", "--name", "renamed", &shared]).unwrap();
        let gone = upload(&peer, &acme, "gone", 100, "");
        let passing = mkdir(&peer, &acme, "one");
        for (file, query) in [("export", "?at-once=true"), ("listing", "")] {
            std::fs::write(peer.path(file), peer.rest("GET", &format!("/allocations{query}")).unwrap().body)
                .unwrap();
        }
        mkdir(&peer, &acme, "two");
        script_of(&peer, &acme, &format!("ctl pin rm --no-status {gone}")).ok();
        [&gone, &passing].into_iter().for_each(|cid| until_gone(&peer, cid));
        for file in ["export", "listing"] {
            assert_eq!(script(&peer, &format!("ctl pin add --from {file}")).ok(), "pinned 1, failed 0");
        }
        assert_eq!(script(&peer, "ctl pin ls --removed").ok(), "");
        let restored = script_of(&peer, &acme, "ctl pin restore --since 10m; ctl pin ls").ok();
        assert!(restored.contains(&gone) && !restored.contains(&passing), "{restored}");
        script_of(&peer, &acme, &format!("ctl pin rm --no-status {shared}")).ok();
        peer.until("the operator's expiry is back", || Ok(pin_of(&peer, &shared)["expire_at"] == expiry))
            .unwrap();

        // The upload is charged its one repeated block 8 times.
        let zeros =
            script_of(&peer, &acme, "head -c 2M /dev/zero >zeros; ctl add -Q --wait --raw-leaves zeros").ok();
        script_of(&peer, &beta, &format!("ctl pin add --wait {zeros}")).ok();
        let root =
            cluster_e2e::operator::send(&peer, PROXY, &beta, &format!("POST /api/v0/block/get?arg={zeros}"))
                .body;
        until_charged(&peer, "beta", 1, (256 << 10) + root.len() as u64);
    });
}

#[test]
fn a_replaced_pin_stays_until_its_successor_is_complete() {
    with_each_consensus(|peer| {
        let acme = tenant(&peer, "acme", "--max-bytes 1000 --max-pins 1");
        let old = upload(&peer, &acme, "old", 800, "--wait");
        let [large, fitting] =
            [("large", 1200), ("fitting", 900)].map(|(name, size)| upload(&peer, "", name, size, ""));
        let replace = |id: &str, cid: &str| {
            let (status, body) =
                answer(&peer, PINNING, &acme, &format!(r#"POST /pins/{id} {{"cid":"{cid}"}}"#));
            assert_eq!(status, 202, "{body}");
            serde_json::from_str::<Value>(&body).unwrap()["requestid"].as_str().unwrap().to_owned()
        };
        let lists_old = || script_of(&peer, &acme, "ctl pin ls").ok().contains(&old);
        let never = replace(&old, &made_up_cid(1).unwrap().to_string());
        assert!(!lists_old());
        peer.ctl(&["tenant", "edit", "acme", "--max-bytes", "700"]).unwrap();
        let failed = replace(&never, &large);
        let is_back = || answer(&peer, PINNING, &acme, &format!("GET /pins/{never}")).0 == 200;
        peer.until("the version before the failed one is back", || Ok(is_back())).unwrap();
        assert!(answer(&peer, PINNING, &acme, &format!("GET /pins/{failed}")).1.contains("over the quota"));
        assert_readable(&peer, &old, "old");
        peer.ctl(&["tenant", "edit", "acme", "--max-bytes", "1000"]).unwrap();
        replace(&never, &fitting);
        until_gone(&peer, &old);
        until_charged(&peer, "acme", 1, 900);
    });
}

#[test]
fn a_direct_pin_stays_if_it_cannot_be_made_recursive() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let acme = tenant(&peer, "acme", "--max-bytes 1000");
    let cid = upload(&peer, "", "large", 600_000, "");
    script_of(
        &peer,
        &acme,
        &format!("ctl pin add --wait --mode direct {cid}; ctl pin add --no-status {cid}"),
    )
    .ok();
    let is_direct = || script_of(&peer, &acme, "ctl --enc json pin ls").ok().contains("\"direct\"");
    peer.until("the direct pin is back", || Ok(is_direct())).unwrap();
}

#[test]
fn a_new_replication_applies_to_existing_pins_and_mfs_gets_the_copies_that_it_can() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let other = peer.add_peer(Node, &[]).unwrap();
    let acme = tenant(&peer, "acme", "--replication 1");
    let early = upload(&peer, &acme, "early", 100, "");
    let until_copies = |cid: &str, copies| {
        peer.until("the copies are there", || {
            Ok(peer.ctl(&["status", cid])?.matches(": PINNED").count() == copies)
        })
        .unwrap();
    };
    peer.ctl(&["tenant", "edit", "acme", "--replication", "2"]).unwrap();
    let cheap = upload(&peer, &acme, "cheap", 100, "--replication 1");
    until_copies(&early, 2);
    peer.ctl(&["tenant", "edit", "acme", "--replication", "3"]).unwrap();
    let first = mkdir(&peer, &acme, "one");
    let second = mkdir(&peer, &acme, "two");
    until_copies(&second, 2);
    until_gone(&peer, &first);
    peer.until("the factor is raised", || Ok(pin_of(&peer, &early)["replication_factor_max"] == 3)).unwrap();
    assert_eq!(pin_of(&peer, &cheap)["replication_factor_max"], 1);
    script(&peer, "ctl tenant edit acme --replication 1 --max-bytes 1; ctl tenant suspend acme").ok();
    until_copies(&early, 1);
    let taken = other.ctl(&["files", "take", "--tenant", "acme", peer.peer.id()]).unwrap();
    assert!(taken.contains(&second), "{taken}");
    assert_readable(&peer, &early, "early");
}
