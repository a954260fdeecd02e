//! Tenants, names and MFS come whole from the folders of earlier releases (`tests/fixtures/stores/README.md`).

use cluster_e2e::{
    operator::{json, run, script, until_prints},
    websites::{page, until_served},
};
use cluster_testkit::{
    old_stores::{copy_store, owner},
    peer::{Holder::Node, TestPeer},
};
use std::{collections::BTreeMap, fs, path::Path};

fn open_folder(consensus: &'static str) {
    let old = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/stores/format-9").join(consensus);
    let noted: BTreeMap<String, String> =
        serde_json::from_slice(&fs::read(old.join("noted.json")).unwrap()).unwrap();
    let mut peer = TestPeer::start_with_consensus(consensus, Node, &[]).unwrap();
    peer.peer.kill().and_then(|()| peer.peer.set_identity(&owner().unwrap())).unwrap();
    script(&peer, "rm -r peer/store peer/blocks").ok();
    copy_store(&old.join("peer"), peer.peer.base()).unwrap();
    peer.peer.start().unwrap();
    peer.until("it collects", || Ok(run(&peer, "", "ipfs repo gc").code == 0)).unwrap();

    for (who, token) in [("operator", ""), ("acme", &noted["acme token"]), ("beta", &noted["beta token"])] {
        until_prints(
            &peer,
            token,
            "ctl pin ls | cut -d' ' -f1 | LC_ALL=C sort",
            &noted[&format!("{who} pins")],
        );
        until_prints(&peer, token, "ipfs files read /file", &format!("{who}-file"));
        until_served(&peer, &noted[&format!("{who} site")], &format!("{who}-2"));
    }
    assert_eq!(json(&peer, "/tenants/acme")["bytes"].to_string(), noted["acme bytes"]);
    assert!(!peer.peer.base().join("ipns-records").exists());
    assert_eq!(["shared", "unshared"].map(|key| page(&peer, &noted[key])), ["plain"; 2]);

    // The domain stays acme's, although its row names no owner.
    let at_domain = || peer.get("/", &[("Host", "acme.example")]).unwrap().body;
    run(&peer, &noted["acme token"], "ctl name rollback blog; ctl name export blog -o key").ok();
    run(&peer, &noted["beta token"], "ctl name import same key; ctl name domain rm same acme.example")
        .fails_with("not served");
    run(&peer, &noted["beta token"], "ctl name rm --force same; echo more | ipfs files write -e /more").ok();
    assert_eq!(at_domain(), b"acme-1");
    peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
}

#[test]
fn a_folder_of_0_4_opens_whole_with_the_merkle_crdt() {
    open_folder("crdt");
}

#[test]
fn a_folder_of_0_4_opens_whole_with_raft() {
    open_folder("raft");
}

fn open_folder_of_0_6(name: &str) -> TestPeer {
    let old = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/stores").join(name).join("peer");
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    peer.peer.kill().and_then(|()| peer.peer.set_identity(&owner().unwrap())).unwrap();
    script(&peer, "rm -r peer/store peer/blocks").ok();
    copy_store(&old, peer.peer.base()).unwrap();
    peer.peer.start().unwrap();
    peer
}

#[test]
fn the_sharded_roots_of_0_6_open_whole() {
    let mut peer = open_folder_of_0_6("format-10-shards");
    let names = "ctl pin ls --order oldest | cut -d '|' -f 2 | sort | xargs";
    until_prints(&peer, "", names, "complete expiring splitting");
    let root = |name: &str| format!("$(ctl pin ls --name {name} | cut -d ' ' -f 1)");
    script(&peer, "ctl ipfs gc").ok();
    for name in ["complete", "expiring"] {
        script(&peer, &format!("ctl get -o {name} {}", root(name))).ok();
        script(&peer, &format!("seq 6000 | sed 's/^/{name} /' | cmp - {name}")).ok();
    }
    script(&peer, &format!("ctl pin rm {}", root("complete"))).ok();
    script(&peer, &format!("ctl pin edit --no-status --expire-in 3s {}", root("expiring"))).ok();
    until_prints(&peer, "", names, "splitting");
    until_prints(&peer, "", "service state export | wc -l", "1");
    peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
}

#[test]
fn a_folder_of_0_6_opens_whole_and_its_versions_get_numbers_of_their_own() {
    let mut peer = open_folder_of_0_6("format-10");
    let versions = "ctl name history blog | while read -r number _ cid _; do echo $number $(ipfs cat $cid); done | xargs";
    until_prints(&peer, "", versions, "5 third 4 second 2 apart 1 first");
    peer.peer.stop().and_then(|()| peer.peer.run(&["state", "check"])).unwrap();
}
