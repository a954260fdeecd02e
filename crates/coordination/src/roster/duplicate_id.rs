//! Notices two running peers with one identity (reference/behaviour.md#two-peers-with-one-identity). Each peer tells the
//! same few others the random number of its process. A restart changes that once; duplicates make it go back and forth.

use crate::{PeerQuery, roster::Roster};
use cluster_core::PeerId;
use cluster_runtime::round;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How many peers are told.
const WITNESSES: usize = 2;

/// For how many intervals a sighting counts.
const REMEMBERED: u32 = 4;

/// The identities that two processes use.
pub struct DuplicateIdDetector {
    roster: Arc<Roster>,
    interval: Duration,
    pub(crate) process: u64,
    /// The last two processes of each peer, the newer one first, with when they were seen.
    processes: Mutex<BTreeMap<PeerId, [(u64, Instant); 2]>>,
    /// When this peer has seen duplicates itself, or else was told of them. It passes on only the former.
    found: Mutex<BTreeMap<(PeerId, bool), Instant>>,
}

impl DuplicateIdDetector {
    pub(crate) fn new(roster: Arc<Roster>, interval: Duration, process: u64) -> Self {
        Self { roster, interval, process, processes: Mutex::default(), found: Mutex::default() }
    }

    /// Runs the job.
    pub async fn run(self: Arc<Self>) {
        let roster = &self.roster;
        loop {
            sleep(self.interval).await;
            let hello = async |peer| {
                let question = PeerQuery::Hello { process: self.process };
                timeout(self.interval, question.ask::<Vec<String>>(roster.local, &*roster.calls(peer)))
                    .await
                    .ok()?
                    .ok()
            };
            let mut witnesses = roster.connections();
            witnesses.retain(|peer| roster.is_rust_peer(peer) && roster.is_writer(peer));
            let told = round(join_all(witnesses.into_iter().take(WITNESSES).map(hello))).await;
            told.iter()
                .flatten()
                .flatten()
                .filter_map(|peer| peer.parse().ok())
                .for_each(|peer| self.note(peer, false));
        }
    }

    /// Notes the process of `peer`. Returns the duplicates that this peer has seen itself.
    pub(crate) fn on_hello(&self, peer: PeerId, process: u64) -> Vec<String> {
        let mut processes = self.processes.lock();
        let seen = (process, Instant::now());
        processes.retain(|_, [(_, last), _]| self.is_recent(*last));
        let [last, before] = processes.entry(peer).or_insert([seen; 2]);
        if last.0 != process {
            if before.0 == process && self.is_recent(before.1) {
                self.note(peer, true);
            }
            *before = *last;
        }
        *last = seen;
        self.recent().into_iter().filter(|(_, is_own)| *is_own).map(|(peer, _)| peer.to_string()).collect()
    }

    /// Lists the identities that two processes have used lately.
    pub(crate) fn list(&self) -> Vec<PeerId> {
        let mut peers = Vec::from_iter(self.recent().into_iter().map(|(peer, _)| peer));
        peers.dedup();
        peers
    }

    fn note(&self, peer: PeerId, is_own: bool) {
        if !self.list().contains(&peer) {
            tracing::error!(
                target: "cluster", %peer,
                "two running peers have one identity, as after cloning a machine. Stop the copy, and give it a new identity \
                 (`init` in a new folder)"
            );
        }
        self.found.lock().insert((peer, is_own), Instant::now());
    }

    fn recent(&self) -> Vec<(PeerId, bool)> {
        let mut found = self.found.lock();
        found.retain(|_, seen| self.is_recent(*seen));
        found.keys().copied().collect()
    }

    fn is_recent(&self, seen: Instant) -> bool {
        seen.elapsed() < self.interval * REMEMBERED
    }
}
