//! State shared by all tasks of one simulation run.

use super::{
    faults::Faults,
    history::History,
    journal::Journal,
    network::Network,
    peer::Peer,
    shown::{Seen, Shown, look},
    summary::RaftSummary,
};
use crate::{
    crdt::Chance,
    simulation::{Trace, peer_id},
};
use anyhow::{Result, anyhow};
use cluster_core::{PeerId, PinKey, ports::Datastore};
use cluster_runtime::simulation::{Host, spawn_on};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    ops::Range,
    time::Duration,
};
use tokio_util::sync::CancellationToken;

pub(super) struct World {
    pub(super) faults: Faults,
    pub(super) journal: Journal,
    pub(super) peers: Vec<Peer>,
    pub(super) network: Network,
    pub(super) history: History,
    pub(super) shown: Shown,
    /// Cancelled when the simulation stops injecting faults.
    pub(super) faults_ended: CancellationToken,
    /// Cancelled when a check has failed.
    pub(super) failed: CancellationToken,
    pub(super) chance: Mutex<Chance>,
    pub(super) summary: Mutex<RaftSummary>,
    failure: Mutex<Option<anyhow::Error>>,
    keys: Vec<PinKey>,
    names: Mutex<u64>,
    /// The leader of each term.
    pub(super) leaders: Mutex<BTreeMap<u64, usize>>,
    /// Peers that lost their disks and may not have caught up yet.
    pub(super) emptied: Mutex<BTreeSet<usize>>,
}

impl World {
    pub(super) fn new(seed: u64, trace: Trace) -> Result<Self> {
        let mut chance = Chance::new(seed);
        let faults = Faults::of(&mut chance);
        let peers = (0..faults.founders + faults.spares)
            .map(|number| Ok(Peer::new(peer_id(number)?, number < faults.founders)))
            .collect::<Result<_>>()?;
        let keys = (0..faults.keys).map(|number| Ok(PinKey::from_bytes(&[1, 0x55, 0, 1, number as u8])?));
        Ok(Self {
            journal: Journal::new(trace),
            peers,
            network: Network::new(faults.lost, faults.slow),
            history: History::default(),
            shown: Shown::default(),
            faults_ended: CancellationToken::new(),
            failed: CancellationToken::new(),
            chance: Mutex::new(chance),
            summary: Mutex::default(),
            failure: Mutex::default(),
            keys: keys.collect::<Result<_>>()?,
            names: Mutex::new(0),
            leaders: Mutex::default(),
            emptied: Mutex::default(),
            faults,
        })
    }

    pub(super) fn say(&self, text: impl FnOnce() -> String) {
        self.journal.say(&text());
    }

    pub(super) fn permille(&self, permille: u32) -> bool {
        self.chance.lock().permille(permille)
    }

    pub(super) fn millis(&self, range: Range<u64>) -> Duration {
        Duration::from_millis(self.chance.lock().within(range))
    }

    pub(super) fn index(&self, len: usize) -> usize {
        self.chance.lock().index(len)
    }

    pub(super) fn keys(&self) -> &[PinKey] {
        &self.keys
    }

    /// Returns a unique number, to use as a pin name or request ID.
    pub(super) fn number(&self) -> u64 {
        let mut names = self.names.lock();
        *names += 1;
        *names
    }

    pub(super) fn number_of(&self, peer: &PeerId) -> Option<usize> {
        self.peers.iter().position(|known| known.id == *peer)
    }

    pub(super) fn founders(&self) -> Vec<PeerId> {
        self.peers.iter().filter(|peer| peer.is_founder).map(|peer| peer.id).collect()
    }

    /// Sleeps for `time` or until fault injection ends, whichever comes first.
    pub(super) async fn sleep_during_faults(&self, time: Duration) {
        // A timeout is not an error here: it only means that `time` has elapsed.
        let _ = tokio::time::timeout(time, self.faults_ended.cancelled()).await;
    }

    /// Fails the simulation run if `done`, the result of a check, is an error.
    pub(super) fn require(&self, done: Result<()>) {
        if let Err(error) = done {
            self.failure.lock().get_or_insert(error);
            self.failed.cancel();
        }
    }

    /// Returns the error of the check that has failed.
    pub(super) fn failure(&self) -> anyhow::Error {
        self.failure.lock().take().unwrap_or_else(|| anyhow!("a failure without a cause"))
    }

    pub(super) fn look(&self, store: &dyn Datastore) -> Result<Seen> {
        look(store, &self.keys)
    }

    /// Spawns a task outside any simulated peer, so that peer crashes do not affect it.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        drop(spawn_on(Host::WORLD, task));
    }
}
