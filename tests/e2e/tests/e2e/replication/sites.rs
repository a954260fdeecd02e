//! Copies stay spread over sites, and return to a site that was off.

use super::copies::allocations;
use cluster_e2e::operator::script;
use cluster_testkit::{
    cluster::Cluster,
    peer::Holder::{self, Kubo, Node},
};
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
