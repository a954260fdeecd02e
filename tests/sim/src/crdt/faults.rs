//! Derives the kinds and numbers of faults in a simulation run from its random seed.

use super::chance::Chance;
use cluster_consensus::crdt::{Batching, EngineConfig};
use cluster_core::Backoff;
use std::time::Duration;

/// The fault settings of one simulation run. Rates are per thousand.
#[derive(Debug, Clone)]
pub(super) struct Faults {
    pub(super) replicas: usize,
    pub(super) keys: usize,
    /// How long the simulation keeps injecting faults, in milliseconds.
    pub(super) duration: u64,
    pub(super) requests: u64,
    pub(super) crashes: u64,
    pub(super) partitions: u64,
    /// Number of replicas that join mid-run, with an empty store.
    pub(super) late: usize,
    pub(super) lost: u32,
    pub(super) repeated: u32,
    /// Messages per thousand that are delayed by up to several seconds.
    pub(super) slow: u32,
    pub(super) corrupt: u32,
    pub(super) unanswered: u32,
    pub(super) failed_commits: u32,
    pub(super) failed_jobs: u32,
    /// Confirmations per thousand that take up to several seconds on their way back.
    pub(super) slow_answers: u32,
    /// Pin requests per thousand that take several seconds if the content has to be fetched.
    pub(super) slow_fetches: u32,
    /// Number of requests, one after the other, that move a pin which is never removed.
    pub(super) moves: u64,
    /// With how many others each replica may reconcile. With none, it merges blocks alone, as Go peers do.
    pub(super) partners: usize,
    /// How often a replica prunes the history. It asks nobody, which must be just as safe.
    pub(super) prunings: u64,
    /// How often a replica is backed up, and restored from that backup later.
    pub(super) restores: u64,
    /// Whether all faults have ended. Then all content can be had from outside the cluster.
    pub(super) is_over: bool,
}

impl Faults {
    pub(super) fn of(chance: &mut Chance) -> Self {
        // Randomly disable each kind of fault, so that some runs test a fault in isolation.
        let mut rate = |max: u64| {
            if chance.permille(300) { 0 } else { u32::try_from(chance.within(0..max)).unwrap_or(0) }
        };
        let lost = rate(400);
        let repeated = rate(200);
        let slow = rate(150);
        let corrupt = rate(60);
        let unanswered = rate(200);
        let failed_commits = rate(40);
        let failed_jobs = rate(300);
        let slow_answers = rate(700);
        let slow_fetches = rate(1500);
        let replicas = 5 + chance.index(3);
        let reconciles = chance.permille(500);
        Self {
            partners: if reconciles { replicas } else { 0 },
            prunings: if reconciles { chance.within(0..7) } else { 0 },
            restores: if reconciles { chance.within(0..3) } else { 0 },
            replicas,
            keys: 2 + chance.index(6),
            duration: chance.within(20_000..120_000),
            requests: chance.within(30..120),
            crashes: chance.within(0..8),
            partitions: chance.within(0..4),
            late: chance.index(3),
            lost,
            repeated,
            slow,
            corrupt,
            unanswered,
            failed_commits,
            failed_jobs,
            slow_answers,
            slow_fetches,
            moves: chance.within(0..50),
            is_over: false,
        }
    }

    /// Makes the settings of a large cluster without faults, which gets a few requests in ten minutes.
    pub(super) fn crowd(replicas: usize, chance: &mut Chance) -> Self {
        let mut faults = Self::of(chance);
        faults.end();
        let duration = 600_000;
        let requests = 10;
        let partners = 8;
        Self {
            replicas,
            duration,
            requests,
            partners,
            crashes: 0,
            partitions: 0,
            late: 0,
            moves: 0,
            prunings: 0,
            restores: 0,
            ..faults
        }
    }

    pub(super) fn end(&mut self) {
        self.lost = 0;
        self.repeated = 0;
        self.slow = 0;
        self.corrupt = 0;
        self.unanswered = 0;
        self.failed_commits = 0;
        self.failed_jobs = 0;
        self.slow_answers = 0;
        self.slow_fetches = 0;
        self.is_over = true;
    }
}

/// Returns a CRDT engine configuration with random delta batching, and with timers shortened for the simulation.
pub(super) fn engine_config(chance: &mut Chance) -> EngineConfig {
    let millis = Duration::from_millis;
    let mut batching = None;
    let mut slow_delta_time = Duration::ZERO;
    match chance.index(4) {
        0 => batching = Batching::new(chance.within(2..8), millis(chance.within(500..8000))),
        1 => slow_delta_time = millis(chance.within(500..5000)),
        _ => {}
    }
    EngineConfig {
        rebroadcast_interval: millis(10_000),
        announce_interval: millis(chance.within(0..100)),
        batching,
        slow_delta_time,
        repair_interval: chance.permille(300).then_some(millis(3000)),
        max_wants: 1 + chance.index(8),
        fetch_timeout: millis(8000),
        retries: Backoff { first: millis(200), max: millis(4000) },
        stall_timeout: millis(6000),
        far_behind: chance.within(1..20),
        stuck_after: millis(3000),
        keeps_history: true,
        lost_history_after: None,
    }
}
