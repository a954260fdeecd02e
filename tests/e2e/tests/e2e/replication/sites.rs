//! Copies stay spread over sites, and return to a site that was off.

use super::copies::allocations;
use cluster_e2e::operator::{PROXY, script};
use cluster_testkit::{
    cluster::Cluster,
    peer::{
        Holder::{self, Kubo, Node},
        port_in,
    },
    small_disk::SmallDisk,
};
use serde_json::Value;
use std::fs;

const ENVIRONMENT: [(&str, &str); 5] = [
    ("CLUSTER_REPINGRACEPERIOD", "2s"),
    ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "500ms"),
    ("CLUSTER_DISK_METRICTTL", "8s"),
    ("CLUSTER_TAGS_METRICTTL", "8s"),
];

/// A cluster, and the site of each member.
struct Sites {
    cluster: Cluster,
    sites: Vec<&'static str>,
}

impl Sites {
    /// Each peer has its site, its IPFS node and its capacity.
    fn start(consensus: &'static str, peers: &[(&'static str, Holder, &str)]) -> Self {
        let mut cluster = Cluster::new(&ENVIRONMENT).unwrap().consensus(consensus);
        for (site, holder, capacity) in peers {
            let tags = format!("group:{site}");
            cluster
                .add_peer(*holder, &[("CLUSTER_TAGS_TAGS", &tags), ("CLUSTER_EMBEDDED_STORAGEMAX", capacity)])
                .unwrap();
        }
        Self { cluster, sites: peers.iter().map(|(site, ..)| *site).collect() }
    }

    /// Adds a new file with two copies through the first peer.
    fn add(&self, name: &str, options: &str) -> String {
        let commands = format!(
            "head -c 300000 /dev/urandom >{name}; ctl add -Q --wait --replication 2 {options} {name}"
        );
        script(&self.cluster.members[0], &commands).ok()
    }

    fn holds(&self, number: usize, cid: &str) -> bool {
        allocations(&self.cluster.members[0], cid).to_string().contains(self.cluster.id(number))
    }

    fn sites_of(&self, cid: &str) -> Vec<&str> {
        let holders = allocations(&self.cluster.members[0], cid).to_string();
        let holds = |number: &usize| holders.contains(self.cluster.id(*number));
        (0..self.sites.len()).filter(holds).map(|number| self.sites[number]).collect()
    }

    fn until_at(&self, cid: &str, sites: [&str; 2]) {
        self.cluster.members[0].until("the copies have moved", || Ok(self.sites_of(cid) == sites)).unwrap();
    }
}

#[test]
fn what_was_pinned_while_a_site_was_off_survives_the_loss_of_the_other() {
    let mut sites =
        Sites::start("crdt", &[("east", Node, "1GB"), ("east", Kubo, "1GB"), ("west", Node, "1GB")]);
    sites.cluster.members[2].peer.stop().unwrap();
    sites.cluster.members[0].until_offers(2).unwrap();
    let whole = sites.add("whole", "");
    let sharded = sites.add("sharded", "--shard --shard-size 100000 --chunker size-50000");
    let by_hand = sites.add("by-hand", &format!("--allocations {}", sites.cluster.id(1)));
    let publish = "head -c 300000 /dev/urandom >version; ctl publish --replication 2 site version >/dev/null; ctl --enc json name history site | grep -o -m1 'baf[a-z0-9]*\\|Qm[A-Za-z0-9]*' | head -n1";
    let version = script(&sites.cluster.members[0], publish).ok();
    assert_eq!(sites.sites_of(&whole), ["east", "east"]);

    sites.cluster.members[2].peer.start().unwrap();
    sites.until_at(&whole, ["east", "west"]);
    sites.until_at(&version, ["east", "west"]);
    let [first, _, west] = &sites.cluster.members[..] else { panic!() };
    west.until("the shards have moved", || Ok(west.stored(&sharded).is_ok())).unwrap();
    assert_eq!(sites.sites_of(&by_hand), ["east", "east"]);

    first.ctl(&["rebalance", "--wait"]).unwrap();
    sites.until_at(&by_hand, ["east", "west"]);
    assert!(sites.holds(1, &by_hand), "the named peer has lost its copy");

    sites.cluster.members[..2].iter_mut().for_each(|member| member.peer.kill().unwrap());
    for (cid, file) in [(whole, "whole"), (sharded, "sharded"), (by_hand, "by-hand"), (version, "version")] {
        let original = fs::read(sites.cluster.members[0].path(file)).unwrap();
        assert!(sites.cluster.members[2].stored(&cid).unwrap() == original, "{file}");
    }
}

#[test]
fn a_drain_and_a_removal_keep_the_spread_and_prefer_named_peers() {
    // By space alone, each copy would go to the east.
    let peers = [
        ("east", Node, "4GB"),
        ("east", Node, "3GB"),
        ("west", Node, "2GB"),
        ("west", Node, "1GB"),
        ("west", Node, "100MB"),
    ];
    let sites = Sites::start("raft", &peers);
    let id = |number| sites.cluster.id(number);
    let first = &sites.cluster.members[0];
    // The spread must not merely come back by itself.
    first.ctl(&["config", "set", "repin_grace_period=1h"]).unwrap();
    let spread = sites.add("spread", "");
    let western = sites.add("western", &format!("--allocations {},{},{}", id(2), id(3), id(4)));
    assert_eq!(sites.sites_of(&spread), ["east", "west"]);

    first.ctl(&["peers", "drain", "--wait", id(2)]).unwrap();
    assert_eq!(sites.sites_of(&spread), ["east", "west"]);
    assert_eq!(sites.sites_of(&western), ["west", "west"]);

    assert!(sites.holds(3, &spread));
    first.ctl(&["peers", "rm", id(3)]).unwrap();
    sites.until_at(&spread, ["east", "west"]);
    assert!(sites.holds(4, &spread));
}

/// Returns whether the peer stores a block with the text that `SECRET_FILES` writes.
fn stores_secret(sites: &Sites, number: usize) -> bool {
    script(&sites.cluster.members[number], "grep -rqa 'patient record' peer/blocks").code == 0
}

const SECRET_FILES: &str = "for name in whole sharded version; do
    for _ in 1 2 3 4; do echo patient record; head -c 100000 /dev/urandom; done >$name
done";

#[test]
fn a_policy_holds_for_uploads_shards_versions_and_drains_until_it_is_changed() {
    let peers = [("us", Node, "9GB"), ("eu", Node, "1GB"), ("eu", Kubo, "1GB"), ("eu", Node, "1GB")];
    let sites = Sites::start("crdt", &peers);
    let first = &sites.cluster.members[0];
    let run = |commands: &str| script(first, commands);
    run("ctl policy set mars --replication 2 --only group=mars").fails_with("has group=us");
    run("ctl policy set eu-only --replication 2 --only group=eu").ok();
    run(SECRET_FILES).ok();
    run("ctl add --policy eu-olny whole").fails_with("there is no policy");
    let whole = run("ctl add -Q --local --wait --policy eu-only whole").ok();
    let sharded =
        run("ctl add -Q --wait --policy eu-only --shard --shard-size 150000 --chunker size-50000 sharded")
            .ok();
    run("ctl publish --policy eu-only site version; echo more >>version; ctl publish site version").ok();
    // A script that knows no policies pins again.
    run(&format!("ctl pin add --wait --name again {whole}")).ok();
    run("ctl add --wait whole; ctl add --full --local --replication 3 whole; ctl add --full --replication 2 --chunker size-50000 sharded").ok();
    run("ctl add --full --shard --shard-size 100000 --replication 2 whole").ok();
    run("ctl add --full --shard --shard-size 150000 --chunker size-50000 sharded").ok();
    run("ctl policy set two --replication 2; ctl config set default_policy=two; ctl add whole; ctl config unset default_policy").ok();
    let proxy = port_in(&first.peer, PROXY).unwrap();
    run(&format!("echo new >new; curl -s -F file=@new -F file=@whole 'http://127.0.0.1:{proxy}/api/v0/add?stream-channels=false'; exit 1")).fails_with("add it alone");
    run(&format!("ctl get --car -o car {whole}; curl -s -F file=@car http://127.0.0.1:{proxy}/api/v0/dag/import; exit 1")).fails_with("send it to a peer that eu-only allows");
    run(&format!("echo other >other; ctl pin update $(ctl add -Q --replication 1 other) {whole}")).ok();
    run(&format!("ctl publish archive /ipfs/{sharded}; ctl pin rm {sharded}")).ok();
    assert_eq!(run("ctl pin ls --policy eu-only").ok().lines().count(), 4);
    run("ctl policy rm eu-only").fails_with("pins have it");

    first.ctl(&["peers", "drain", "--wait", sites.cluster.id(1)]).unwrap();
    run(&format!("ctl peers drain {}", sites.cluster.id(3))).fails_with("412");
    run(&format!("ctl get -o back {sharded}; cmp back sharded")).ok();
    assert!(!stores_secret(&sites, 0) && stores_secret(&sites, 3));

    let change = "ctl policy set eu-only --replication 1 --only group=us";
    run(change).fails_with("add --yes");
    run(&format!("{change} --yes")).ok();
    first
        .until("the pins have moved", || {
            Ok(run("ctl health content").code == 0 && sites.sites_of(&whole) == ["us"])
        })
        .unwrap();
    assert!(first.stored(&sharded).unwrap() == fs::read(first.path("sharded")).unwrap());
}

#[test]
fn the_loss_of_a_site_costs_what_was_foretold() {
    let mut sites =
        Sites::start("raft", &[("east", Node, "1GB"), ("west", Node, "1GB"), ("west", Kubo, "1GB")]);
    let first = &sites.cluster.members[0];
    let run = |commands: &str| script(first, commands);
    let json = |command: &str| {
        serde_json::from_str::<Value>(&run(&format!("ctl --enc json {command}")).out).unwrap()
    };
    let spread = sites.add("spread", "");
    assert!(run("ctl health content").ok().contains("survives the loss of any one site"));
    run("ctl health content --without group=west").ok();
    run("ctl health content --without group=wset").fails_with("no peer has the tag");

    run("ctl policy set western --replication 2 --only group=west; ctl config set default_policy=western")
        .ok();
    let western = sites.add("western", "");
    assert_eq!(sites.sites_of(&western), ["west", "west"]);
    for call in ["block/put", "files/write?arg=/note&create=true"] {
        run(&format!(
            "curl -s -F file=@western 'http://127.0.0.1:{}/api/v0/{call}'; exit 1",
            port_in(&first.peer, PROXY).unwrap()
        ))
        .fails_with("send it to a peer that western allows");
    }
    assert_eq!(run("ctl health content --without group=west").code, 3);
    assert_eq!(json("health content --without group=west")["no_copy"], 1);
    run(&format!("ctl health content --without group=east --without {}", sites.cluster.id(1))).ok();

    let bytes = &json("totals")["bytes"];
    let hundreds_of_kb = |value: &Value| value.as_u64().unwrap() / 100_000;
    let counted = [
        &bytes["logical"],
        &bytes["stored"],
        &bytes["sites"]["east"]["stored"],
        &bytes["policies"]["western"]["stored"],
    ];
    assert_eq!(counted.map(hundreds_of_kb), [6, 12, 3, 6], "{bytes}");

    sites.cluster.members[2].peer.kill().unwrap();
    let first = &sites.cluster.members[0];
    first
        .until("the table shows the dead peer", || {
            Ok(script(first, "ctl --enc table peers ls | grep 'down  *west'").code == 0)
        })
        .unwrap();
    sites.cluster.members[1].peer.kill().unwrap();
    let first = &sites.cluster.members[0];
    assert!(first.stored(&spread).unwrap() == fs::read(first.path("spread")).unwrap());
    assert!(first.stored(&western).is_err());
}

#[test]
fn a_backup_carries_the_policies_and_an_export_only_their_names() {
    let mut sites = Sites::start("crdt", &[("eu", Node, "1GB")]);
    let only = &mut sites.cluster.members[0];
    let setup =
        "ctl policy set eu-only --replication 1 --only group=eu; ctl config set default_policy=eu-only
        echo text >file; ctl add --wait file; ctl backup saved";
    script(only, setup).ok();
    only.peer.stop().unwrap();
    script(only, "service state export -f exported; service state cleanup --force; service state import --force exported").ok();
    only.start_again().unwrap();
    only.until("health names the policy", || {
        Ok(script(only, "ctl health content").out.contains("does not exist"))
    })
    .unwrap();

    only.peer.stop().unwrap();
    script(only, "service state restore --force saved").ok();
    only.start_again().unwrap();
    assert_eq!(
        script(only, "ctl policy ls").ok(),
        "eu-only | --replication 1 --only group=eu | 1 pin | allows 1 peer | DEFAULT"
    );
}

#[test]
fn totals_count_the_blocks_of_versions_once_beside_other_pins() {
    let sites = Sites::start("crdt", &[("east", Node, "1GB"), ("west", Kubo, "1GB")]);
    let first = &sites.cluster.members[0];
    let setup = "ctl policy set eastern --replication 1 --only group=east; mkdir tree; head -c 4000000 /dev/urandom >tree/base
        for version in 1 2 3 4; do head -c 500000 /dev/urandom >tree/$version; ctl add -rQ --wait --replication 2 tree; done
        head -c 3000000 /dev/urandom >other; ctl add -Q --wait --policy eastern other";
    script(first, setup).ok();
    let totals: Value = serde_json::from_str(&first.ctl(&["--enc", "json", "totals"]).unwrap()).unwrap();
    let bytes = &totals["bytes"];
    let counted = [&bytes["logical"], &bytes["stored"], &bytes["policies"]["eastern"]["stored"]];
    assert_eq!(counted.map(|value| value.as_u64().unwrap() / 100_000), [90, 150, 30], "{bytes}");
}

/// Writes more than a peer holds back in memory.
const LARGE_SECRET: &str = "{ echo patient record; head -c 20000000 /dev/urandom; } >file";
const EU_ONLY: &str = "ctl policy set eu-only --only group=eu --replication 1 >/dev/null";

#[test]
fn content_without_a_policy_grows_beyond_the_peers_that_a_policy_allows() {
    let sites = Sites::start("crdt", &[("us", Node, "9GB"), ("eu", Node, "1GB")]);
    let first = &sites.cluster.members[0];
    let commands = format!(
        "{EU_ONLY}; {LARGE_SECRET}; ctl add --wait --policy eu-only file >/dev/null; echo more >>file
        ctl add -Q --full --wait --shard --replication 2 file; echo more >>file; ctl add -Q --full --wait file"
    );
    let roots = script(first, &commands).ok();
    let file = fs::read(first.path("file")).unwrap();
    sites.cluster.members[1].peer.freeze(true).unwrap();
    let stored = Vec::from_iter(roots.lines().map(|root| first.stored(root).unwrap()));
    assert!(stored == [&file[..file.len() - 5], &file]);
}

#[test]
fn a_large_upload_follows_the_policy_of_its_pin_while_no_running_peer_has_the_blocks() {
    let mut sites = Sites::start("crdt", &[("us", Node, "9GB"), ("eu", Kubo, "1GB")]);
    // The pin is there before its content.
    let commands = format!(
        "{EU_ONLY}; {LARGE_SECRET}; proxy=http://127.0.0.1:{}/api/v0
        root=$(curl -s -F file=@file \"$proxy/add?only-hash=true\" | grep -o 'Qm[0-9A-Za-z]*')
        ctl pin add --no-status --policy eu-only $root; ctl add --wait --replication 1 file",
        port_in(&sites.cluster.members[0].peer, PROXY).unwrap()
    );
    script(&sites.cluster.members[0], &commands).ok();
    assert!(!stores_secret(&sites, 0));

    sites.cluster.members[1].peer.kill().unwrap();
    let first = &sites.cluster.members[0];
    assert_ne!(script(first, "ctl add --full --replication 1 file").code, 0);
    assert!(!stores_secret(&sites, 0));
    let other = script(first, "head -c 40000000 /dev/urandom >other; ctl add -Q --replication 1 other").ok();
    assert!(first.stored(&other).unwrap() == fs::read(first.path("other")).unwrap());
}

#[test]
#[ignore = "needs root"]
fn without_room_to_hold_an_upload_back_stored_blocks_are_left_out_and_others_are_refused() {
    let disk = SmallDisk::mount(160).unwrap();
    let mut cluster = Cluster::new(&ENVIRONMENT).unwrap();
    let base = disk.folder().join("peer");
    let abroad = cluster.make_in(Some(&base), Node, &[("CLUSTER_TAGS_TAGS", "group:us")]).unwrap();
    cluster.members.push(abroad.started().unwrap());
    cluster.add_peer(Node, &[("CLUSTER_TAGS_TAGS", "group:eu")]).unwrap();
    let [abroad, holder] = &mut cluster.members[..] else { panic!() };
    script(abroad, &format!("{EU_ONLY}; {LARGE_SECRET}; ctl add --wait --policy eu-only file")).ok();
    disk.fill(70 << 20).unwrap();
    script(abroad, "ctl add --full --replication 1 file").ok();
    holder.peer.kill().unwrap();
    script(abroad, "ctl add --full --replication 1 file").fails_with("name a policy");
    assert_eq!(script(abroad, &format!("grep -rqa 'patient record' {}/blocks", base.display())).code, 1);
}

#[test]
fn a_peer_that_was_off_keeps_to_the_policy_that_it_has_missed() {
    let mut sites = Sites::start("crdt", &[("us", Node, "9GB"), ("eu", Node, "1GB")]);
    let [abroad, holder] = &mut sites.cluster.members[..] else { panic!() };
    script(abroad, SECRET_FILES).ok();
    for (name, again) in [("whole", "add whole"), ("version", "pin add $root")] {
        abroad.peer.stop().unwrap();
        let add = format!("{EU_ONLY}; ctl add -Q --wait --policy eu-only {}", abroad.path(name).display());
        let root = script(holder, &add).ok();
        abroad.peer.start().unwrap();
        script(abroad, &format!("root={root}; ctl {again}")).ok();
        assert!(script(abroad, "ctl pin ls --policy eu-only").ok().contains(&root));
    }
    holder.peer.stop().unwrap();
    abroad.peer.stop().unwrap();
    abroad.peer.start().unwrap();
    script(abroad, "ctl pin add bafkqaalb").fails_with("may lack changes");
    script(abroad, "ctl name edit site --keep 5").fails_with("may lack changes");
    assert!(!stores_secret(&sites, 0));
}

#[test]
fn the_policies_of_several_owners_hold_together_or_the_later_one_is_refused() {
    let sites = Sites::start("crdt", &[("us", Node, "9GB"), ("eu", Node, "1GB"), ("eu", Node, "1GB")]);
    let run = |commands: &str| script(&sites.cluster.members[0], commands);
    run("ctl policy set eu-only --only group=eu --replication 2; ctl policy set us-only --only group=us --replication 1
        ctl policy set archive --replication 2 --spread group=2")
    .ok();
    run(SECRET_FILES).ok();
    let whole = run("ctl add -Q --wait --policy eu-only whole").ok();
    run("ctl add --full --policy archive whole; ctl add --full --policy us-only whole").ok();
    run("ctl publish --policy eu-only site version; ctl add --full --wait --cid-version 1 --policy archive version").ok();
    run("ctl publish --full --policy us-only other version").fails_with("kept with another policy");
    run(&format!("ctl publish --policy us-only other /ipfs/{whole}")).fails_with("kept with another policy");
    run(&format!("ctl publish --policy eu-only same /ipfs/{whole}; ctl name edit same --policy us-only"))
        .fails_with("kept with another policy");
    run("ctl publish same sharded").ok();
    run("ctl policy set archive --replication 1 --only group=us --yes").fails_with("archive,eu-only needs");
    sites.cluster.members[0].until("all is safe", || Ok(run("ctl health content").code == 0)).unwrap();
    assert!(!stores_secret(&sites, 0));
}

#[test]
fn a_tenants_pin_in_the_other_form_takes_no_content_abroad() {
    let sites = Sites::start("crdt", &[("us", Node, "9GB"), ("eu", Node, "1GB")]);
    let run = |commands: &str| script(&sites.cluster.members[0], commands);
    run(&format!("{EU_ONLY}; {SECRET_FILES}; ctl tenant create acme --replication 1")).ok();
    let token = run("ctl token create up --tenant acme").ok();
    let as_tenant = |command: &str| run(&format!("export CLUSTER_TOKEN={token}; ctl {command}"));
    let sharded = run("ctl add -Q --wait --shard --policy eu-only sharded").ok();
    as_tenant(&format!("pin add {sharded}")).fails_with("pin it in shards");
    let whole = run("ctl add -Q --wait --policy eu-only whole").ok();
    as_tenant(&format!("pin add --wait --shard {whole}")).ok();
    run("echo public >public").ok();
    let public = as_tenant("add -Q --wait public").ok();
    run(&format!("ctl pin add --shard --policy eu-only {public}")).fails_with("pin it whole");
    run(&format!("ctl policy set soft --replication 1; ctl pin add --wait --shard --policy soft {public}"))
        .ok();
    run("ctl policy set soft --replication 1 --only group=eu --yes").fails_with("pin it whole");

    run(&format!("ctl policy set us-only --replication 1 --only group=us; ctl publish site /ipfs/{sharded}"))
        .ok();
    for change in ["edit", "add --shard=false"] {
        run(&format!("ctl pin {change} --policy us-only {sharded}")).fails_with("kept with another policy");
    }
    assert_eq!(run("ctl pin ls --policy us-only").ok(), "");
    assert!(!stores_secret(&sites, 0));
}
