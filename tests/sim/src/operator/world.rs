//! What all parts of a run share.

use super::model::{Machine, Setup, World};
use crate::simulation::Trace;
use cluster_core::PeerId;
use cluster_runtime::simulation::{Host, spawn_on};
use cluster_testkit::dice::Dice;
use parking_lot::Mutex;
use std::{fmt, ops::Range, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The seeds below are known to catch the planted defects, and one more act would change all their runs.
const FIRST_SEED_WITH_DISKS: u64 = 500;
const FIRST_SEED_WITH_BROKEN_LINKS: u64 = 600;
const FIRST_SEED_WITH_SHARDS: u64 = 700;

impl World {
    pub(super) fn new(seed: u64, trace: Trace) -> Arc<Self> {
        let mut dice = Dice::new(seed);
        let is_raft = dice.chance(25);
        let nodes = [0, 50, 100][dice.index(3)];
        let [batches, lists_trust, has_snapshots] =
            [30, 50, 60].map(|percent| !is_raft && dice.chance(percent));
        let (machines, links, promises, tally, failure, busy) = Default::default();
        let is_hosting = seed % 3 == 1;
        let setup = Setup {
            drill: None,
            deletion: None,
            is_hosting,
            is_crowd: false,
            has_secrets: false,
            has_sites: false,
            is_raft,
            batches,
            lists_trust: lists_trust && !is_hosting,
            has_snapshots,
            has_tenants: is_hosting || !seed.is_multiple_of(4),
            has_names: seed.is_multiple_of(3),
            has_shards: seed >= FIRST_SEED_WITH_SHARDS && !is_hosting,
            has_disks: seed >= FIRST_SEED_WITH_DISKS && seed % 5 < 3,
            has_broken_links: seed >= FIRST_SEED_WITH_BROKEN_LINKS && seed % 7 < 5,
            has_relays: seed % 7 < 2,
            has_dht: !seed.is_multiple_of(9),
            nodes: if is_hosting { 100 } else { nodes },
        };
        Arc::new(Self {
            setup,
            trace,
            folder: None,
            began: Instant::now(),
            broken: Mutex::default(),
            dht: Mutex::default(),
            numbers: Mutex::default(),
            dice: Mutex::new(dice),
            machines,
            links,
            promises,
            tally,
            failure,
            busy,
        })
    }

    /// Prints an event, and counts it as `kind`.
    pub(super) fn note(&self, kind: &'static str, detail: impl fmt::Display) {
        self.count(kind);
        self.say(format_args!("{kind}: {detail}"));
    }

    pub(super) fn count(&self, kind: &'static str) {
        *self.tally.lock().0.entry(kind).or_default() += 1;
    }

    pub(super) fn say(&self, event: impl fmt::Display) {
        if self.trace == Trace::On {
            eprintln!("{:8.3} {event}", self.began.elapsed().as_secs_f64());
        }
    }

    pub(super) fn fail(&self, reason: String) {
        self.say(format_args!("BROKEN: {reason}"));
        self.failure.lock().get_or_insert(reason);
    }

    pub(super) fn chance(&self, percent: u64) -> bool {
        self.dice.lock().chance(percent)
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.dice.lock().below(end)
    }

    pub(super) fn bytes<const N: usize>(&self) -> [u8; N] {
        self.dice.lock().bytes()
    }

    pub(super) fn pick<T>(&self, among: impl IntoIterator<Item = T>) -> Option<T> {
        let mut all = Vec::from_iter(among);
        let place = self.dice.lock().index(all.len());
        (place < all.len()).then(|| all.swap_remove(place))
    }

    pub(super) async fn pause(&self, millis: Range<u64>) {
        sleep(Duration::from_millis(millis.start + self.below(millis.end - millis.start))).await;
    }

    /// Lets an act go on beside the next ones.
    pub(super) fn meanwhile(&self, act: impl Future<Output = ()> + Send + 'static) {
        let busy = self.busy.clone();
        drop(spawn_on(Host::WORLD, async move {
            act.await;
            drop(busy);
        }));
    }

    pub(super) fn all(&self) -> Vec<Arc<Machine>> {
        self.machines.lock().clone()
    }

    pub(super) fn machine(&self, id: &PeerId) -> Option<Arc<Machine>> {
        self.machines.lock().get(*self.numbers.lock().get(id)?).cloned()
    }

    /// Counts the bytes of a message, if `machine` is the host of a crowd.
    pub(super) fn meter(&self, machine: &Machine, kind: &'static str, bytes: usize) {
        if self.setup.is_crowd && machine.number == 0 {
            *self.tally.lock().0.entry(kind).or_default() += bytes as u64;
        }
    }

    /// Lists the machines that are neither destroyed nor removed.
    pub(super) fn members(&self) -> Vec<Arc<Machine>> {
        self.all().into_iter().filter(|machine| machine.is_member()).collect()
    }

    /// Picks a running member that takes changes.
    pub(super) fn writer(&self) -> Option<Arc<Machine>> {
        self.pick(self.writers())
    }

    /// Picks a writer that is not still waiting to be let in.
    pub(super) fn joined_writer(&self) -> Option<Arc<Machine>> {
        self.pick(self.writers().filter(|machine| machine.state.lock().joins.is_none()))
    }

    fn writers(&self) -> impl Iterator<Item = Arc<Machine>> {
        self.members().into_iter().filter(|machine| !machine.is_follower && machine.running().is_some())
    }
}
