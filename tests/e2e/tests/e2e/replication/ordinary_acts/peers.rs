//! The cluster on which the acts are carried out. At most one of its peers is down at a time.

use crate::replication::copies::SMALL;
use anyhow::Result;
use cluster_testkit::{
    cluster::Cluster,
    dice::Dice,
    peer::{Holder, TestPeer},
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use std::ops::{Deref, DerefMut};

pub(super) const PEERS: usize = 4;

/// How many peers have no limit on space. They come first.
pub(super) const LARGE: usize = 2;

/// Short times, so that a peer is soon missed, and a pin without a source soon fails.
const ENVIRONMENT: [(&str, &str); 9] = [
    ("CLUSTER_REPINGRACEPERIOD", "0s"),
    ("CLUSTER_REPLICATIONFACTORMIN", "1"),
    ("CLUSTER_REPLICATIONFACTORMAX", "2"),
    ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "250ms"),
    ("CLUSTER_DISK_METRICTTL", "2s"),
    ("CLUSTER_TAGS_METRICTTL", "2s"),
    ("CLUSTER_CRDT_REBROADCASTINTERVAL", "1s"),
    ("CLUSTER_IPFSHTTP_PINTIMEOUT", "3s"),
];

#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Pin {
    pub(super) cid: String,
    name: String,
    pub(super) allocations: Vec<String>,
    pub(super) replication_factor_min: usize,
    pub(super) replication_factor_max: usize,
}

/// Adds the acts of this test to the cluster.
pub(super) struct Peers(Cluster);

impl Deref for Peers {
    type Target = Cluster;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Peers {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Peers {
    pub(super) fn start(consensus: &'static str, second: Holder) -> Self {
        let small = [&ENVIRONMENT[..], &[SMALL]].concat();
        let cluster = Cluster::new(&[]).unwrap().consensus(consensus);
        let mut peers = Self(cluster.with_peers(&[Holder::Node, second], &ENVIRONMENT).unwrap());
        (LARGE..PEERS).for_each(|_| peers.add_peer(Holder::Node, &small).unwrap());
        // A killed peer may not have saved the addresses of the others.
        let address = peers.members[1].peer.swarm_address().to_owned();
        peers.members[0].peer.join(&[&address]);
        ["ping", "tag:group", "freespace"].into_iter().for_each(|metric| peers.until_all_send(metric));
        peers
    }

    pub(super) fn any(&self, dice: &mut Dice) -> &TestPeer {
        self.running().nth(dice.index(self.running().count())).unwrap()
    }

    pub(super) fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        self.running().next().unwrap().until(what, || Ok(holds())).unwrap();
    }

    fn until_all_send(&self, metric: &str) {
        self.until(metric, || self.members.iter().all(|peer| senders(peer, metric).len() == PEERS));
    }

    /// Returns the free space that a peer reports, in bytes. A full peer reports none.
    pub(super) fn free_space(&self, number: usize) -> u64 {
        let peer = &self.members[number];
        let own = senders(peer, "freespace").into_iter().find(|metric| metric["peer"] == peer.peer.id());
        own.map_or(0, |metric| metric["value"].as_str().unwrap().parse().unwrap())
    }

    pub(super) fn take_down(&mut self, number: usize, kill: bool) {
        println!("  {} peer {number}", if kill { "kill" } else { "stop" });
        let peer = &mut self.members[number].peer;
        if kill { peer.kill() } else { peer.stop() }.unwrap();
    }

    /// Waits until the ping of a stopped peer has expired everywhere, which starts the repinning.
    pub(super) fn until_missed(&self, number: usize) {
        let id = self.members[number].peer.id();
        self.until("the peer is missed", || {
            self.running().all(|peer| senders(peer, "ping").iter().all(|metric| metric["peer"] != id))
        });
    }

    /// Starts the peer that is down, if there is one, and waits until it has caught up.
    pub(super) fn bring_back(&mut self) {
        let Some(number) = self.members.iter().position(|peer| peer.peer.pid().is_none()) else { return };
        println!("  start peer {number}");
        self.members[number].peer.start().unwrap();
        self.until_all_send("ping");
        self.until_all_agree();
    }

    /// Waits until all running peers have the same pinset, and returns it.
    pub(super) fn until_all_agree(&self) -> Vec<Pin> {
        let mut pinset = None;
        self.until("all have the same pinset", || {
            pinset = self.same_on_all("/allocations");
            pinset.is_some()
        });
        pinset.unwrap()
    }

    /// Returns the pin of `cid` if all running peers have it, and the same one.
    pub(super) fn agreed(&self, cid: &str) -> Option<Pin> {
        self.same_on_all(&format!("/allocations/{cid}"))?.pop()
    }

    fn same_on_all(&self, path: &str) -> Option<Vec<Pin>> {
        let mut views = self.running().map(|peer| get(peer, path));
        let first = views.next()??;
        views.all(|view| view.as_ref() == Some(&first)).then_some(first)
    }

    /// Returns what each running peer says about its own copy of `cid`.
    pub(super) fn statuses(&self, cid: &str) -> Vec<String> {
        let status = |peer: &TestPeer| {
            let info: Value = get(peer, &format!("/pins/{cid}?local=true"))?.pop()?;
            Some(info["peer_map"][peer.peer.id()]["status"].as_str()?.to_owned())
        };
        self.running().map(|peer| status(peer).unwrap_or_default()).collect()
    }

    /// Lets every running peer finish its unpins, and then collect garbage.
    pub(super) fn collect_garbage(&self) -> Result<()> {
        self.running().try_for_each(|peer| {
            let unpins = || get::<Value>(peer, "/pins?local=true&filter=unpin_queued,unpinning");
            // Replaced content stays for as long as the new version does not fit anywhere.
            let is_kept = |unpin: &Value| unpin["peer_map"][peer.peer.id()]["surplus"].is_string();
            self.until("the unpins end", || unpins().is_some_and(|unpins| unpins.iter().all(is_kept)));
            peer.ctl(&["ipfs", "gc", "--local"]).map(drop)
        })
    }
}

/// Returns the JSON values of a response; `None` if the status is an error.
fn get<T: DeserializeOwned>(peer: &TestPeer, path: &str) -> Option<Vec<T>> {
    let response = peer.rest("GET", path).unwrap();
    let values = serde_json::Deserializer::from_slice(&response.body).into_iter();
    (response.status < 300).then(|| values.map(Result::unwrap).collect())
}

fn senders(peer: &TestPeer, metric: &str) -> Vec<Value> {
    get(peer, &format!("/monitor/metrics/{metric}")).and_then(|mut arrays| arrays.pop()).unwrap_or_default()
}
