//! The cluster that the twins live in, and its faults.

use super::{
    generator::Consensus,
    history::{Outage, PEERS},
};
use anyhow::Result;
use cluster_client::api_types::CrdtHealth;
use cluster_testkit::{
    cluster::Cluster,
    peer::{Holder, TestPeer},
    two_sides::TwoSides,
    waiting::delay_after,
};
use std::{
    thread,
    time::{Duration, Instant},
};

/// Only a failing test waits this long for the cluster.
pub(super) const LIMIT: Duration = Duration::from_mins(4);

/// Peers soon notice an outage, stop waiting for the absent one, and retry what has failed.
const SETTINGS: [(&str, &str); 10] = [
    ("CLUSTER_MONITORPINGINTERVAL", "2s"),
    ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
    ("CLUSTER_DISK_METRICTTL", "4s"),
    ("CLUSTER_TAGS_METRICTTL", "4s"),
    ("CLUSTER_CATCHUPTIMEOUT", "3s"),
    ("CLUSTER_CRDT_REBROADCASTINTERVAL", "2s"),
    ("CLUSTER_STATESYNCINTERVAL", "5s"),
    ("CLUSTER_PINRECOVERINTERVAL", "2s"),
    // Pins without content must not take all slots of the tracker.
    ("CLUSTER_STATELESS_CONCURRENTPINS", "100"),
    // Otherwise the free space of the disk, which other tests change, would choose the holders.
    ("CLUSTER_EMBEDDED_STORAGEMAX", "1GB"),
];

/// Polls `holds`, and returns whether it became true within `limit`. An error counts as false, as a peer may be starting.
pub(super) fn holds_within(limit: Duration, mut holds: impl FnMut() -> Result<bool>) -> bool {
    let began = Instant::now();
    while !holds().unwrap_or(false) {
        if began.elapsed() > limit {
            return false;
        }
        thread::sleep(delay_after(began.elapsed()).max(Duration::from_millis(50)));
    }
    true
}

pub(super) struct Peers {
    cluster: Cluster,
    consensus: Consensus,
    outage: Outage,
}

impl Peers {
    pub(super) fn start(consensus: Consensus) -> Self {
        let mut cluster = Cluster::new(&SETTINGS)
            .unwrap()
            .consensus(if consensus == Consensus::Raft { "raft" } else { "crdt" })
            .network(TwoSides::build(PEERS as u8, 0).unwrap());
        cluster.template.limit = LIMIT;
        cluster = cluster.with_peers(&[Holder::Node; PEERS], &[]).unwrap();
        // A restart must not depend on the first peer.
        cluster.members.iter_mut().for_each(|member| member.peer.join(&[]));
        Self { cluster, consensus, outage: Outage::None }
    }

    pub(super) fn all(&self) -> &[TestPeer] {
        &self.cluster.members
    }

    /// Returns the peers that can change the pinset now.
    pub(super) fn writing(&self) -> impl Iterator<Item = &TestPeer> {
        let absent = match (self.outage, self.consensus) {
            (Outage::Killed(peer), _) | (Outage::CutOff(peer), Consensus::Raft) => Some(peer),
            _ => None,
        };
        (0..PEERS).filter(move |peer| Some(*peer) != absent).map(|peer| &self.all()[peer])
    }

    /// Begins an outage, and waits until the peers have noticed it.
    pub(super) fn begin(&mut self, outage: Outage) {
        self.outage = outage;
        match outage {
            Outage::None => {}
            Outage::Killed(peer) => self.cluster.members[peer].peer.kill().unwrap(),
            Outage::CutOff(alone) => {
                let is_right = Vec::from_iter((0..PEERS).map(|peer| peer == alone));
                self.cluster.machines().unwrap().divide(&is_right).unwrap();
            }
        }
        self.until_each_hears_its_side();
    }

    pub(super) fn end_outage(&mut self) {
        match std::mem::replace(&mut self.outage, Outage::None) {
            Outage::None => {}
            Outage::Killed(peer) => self.cluster.members[peer].start_again().unwrap(),
            Outage::CutOff(_) => self.cluster.machines().unwrap().reconnect().unwrap(),
        }
        self.until_each_hears_its_side();
    }

    pub(super) fn crash(&mut self, peer: usize) {
        self.cluster.members[peer].peer.kill().unwrap();
        self.cluster.members[peer].start_again().unwrap();
    }

    fn until_each_hears_its_side(&self) {
        for member in self.writing() {
            let side = match self.outage {
                Outage::None => PEERS,
                Outage::CutOff(alone) if self.cluster.id(alone) == member.peer.id() => 1,
                Outage::CutOff(_) | Outage::Killed(_) => PEERS - 1,
            };
            for metric in ["ping", "freespace", "tag:group"] {
                self.until(&format!("{side} metrics {metric}"), || {
                    let metrics = member.rest_text(&format!("/monitor/metrics/{metric}"))?;
                    Ok(serde_json::from_str::<Vec<serde_json::Value>>(&metrics)?.len() == side)
                });
            }
        }
    }

    /// Waits until no later change can be concurrent with an earlier one.
    pub(super) fn until_all_have_heard(&self) {
        let has_same_history = || {
            let same = self.agreed(|member| {
                let health: CrdtHealth = serde_json::from_str(&member.rest_text("/health/crdt")?)?;
                anyhow::ensure!(!health.dirty, "it still fetches changes");
                Ok(health.fingerprint)
            });
            same.is_some()
        };
        self.until("all peers have the same changes", || {
            Ok(self.agreed_listing().is_some() && (self.consensus == Consensus::Raft || has_same_history()))
        });
    }

    /// Does the same for changes that show in the listing, without waiting for a pause of the jobs.
    pub(super) fn until_all_list_the_same(&self) {
        self.until("all peers list the same", || Ok(self.agreed_listing().is_some()));
    }

    /// Returns what the writing peers list, if that is the same.
    fn agreed_listing(&self) -> Option<Vec<String>> {
        self.agreed(|member| sorted_lines(member, "/allocations"))
    }

    /// Returns their stored pins, if these are the same. The shards are among them, so they change while jobs are at work.
    pub(super) fn agreed_pinset(&self) -> Option<Vec<String>> {
        self.agreed(|member| sorted_lines(member, "/allocations?at-once=true"))
    }

    fn agreed<T: PartialEq>(&self, look: impl Fn(&TestPeer) -> Result<T>) -> Option<T> {
        let mut views = self.writing().map(|member| look(member).ok());
        let first = views.next()??;
        views.all(|view| view.as_ref() == Some(&first)).then_some(first)
    }

    /// Collects garbage on the writing peers, unless one has yet to hear of a change. Returns whether all have done so.
    pub(super) fn collect_garbage(&self) -> bool {
        self.agreed_listing().is_some()
            && self.writing().all(|member| member.ctl(&["ipfs", "gc", "--local"]).is_ok())
    }

    fn until(&self, what: &str, holds: impl FnMut() -> Result<bool>) {
        assert!(holds_within(LIMIT, holds), "timed out waiting for: {what}\n{}", self.cluster.logs());
    }
}

fn sorted_lines(member: &TestPeer, path: &str) -> Result<Vec<String>> {
    let mut lines = Vec::from_iter(member.rest_text(path)?.lines().map(str::to_owned));
    lines.sort();
    Ok(lines)
}
