//! The work that waits for the next round of [upkeep](super::upkeep).

use cid::Cid;
use cluster_core::rate_limit::OncePer;
use cluster_runtime::now;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

/// How often the node tries to read the lost blocks again.
const RESTORE_EVERY: Duration = Duration::from_mins(10);

/// How often the lengths of the next packs are compared, apart from confirmations.
const MEASURE_EVERY: Duration = Duration::from_secs(10);

pub(super) struct PendingUpkeep {
    /// Whether pins were removed whose blocks the ledger does not show as unpinned yet.
    pub(super) has_unpins: AtomicBool,
    /// Whether a walk of the pins that are not counted may find something new.
    pub(super) has_uncounted: AtomicBool,
    /// Whether the last such walk found a pin that holds up all collections.
    pub(super) is_blocked: AtomicBool,
    /// Whether the pins that were already broken at the start have been reported.
    pub(super) has_reported: AtomicBool,
    /// When the last complete round of verifying began; 0 if there has been none.
    pub(super) verified_at: AtomicU64,
    last_stamp: Mutex<u64>,
    pub(super) next_garbage_search: Mutex<Instant>,
    pub(super) next_settling: Mutex<tokio::time::Instant>,
    pub(super) restore_schedule: Mutex<OncePer>,
    /// The outages of disks for which a recount has been asked for.
    pub(super) known_outages: AtomicU64,
    /// The disks that were late in the last round.
    pub(super) late_disks: Mutex<Vec<u64>>,
    pub(super) last_measured: AtomicU64,
    pub(super) measure_schedule: Mutex<OncePer>,
    pub(super) drains: Mutex<super::drain::Drains>,
    /// These packs are verified at once.
    pub(super) suspect_packs: Mutex<VecDeque<u64>>,
    /// For each pack whose read has failed without a sign of damage, the key of that block.
    pub(super) unreadable: Mutex<BTreeMap<u64, Vec<u8>>>,
    /// The packs that were found too short, with their lengths then.
    pub(super) short_packs: Mutex<BTreeMap<u64, u64>>,
    /// Says whether the pinset may be behind, so that garbage may turn out to be needed.
    pub(super) is_behind: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    pub(super) unreported_broken_pins: Mutex<Vec<Cid>>,
}

impl PendingUpkeep {
    /// All stamps will be above `last_stamp`, also if the clock was set back.
    pub(super) fn new(last_stamp: u64) -> Self {
        Self {
            has_unpins: true.into(),
            has_uncounted: true.into(),
            is_blocked: false.into(),
            has_reported: false.into(),
            verified_at: 0.into(),
            known_outages: 0.into(),
            late_disks: Mutex::default(),
            last_measured: 0.into(),
            measure_schedule: OncePer::after(MEASURE_EVERY, Instant::now()).into(),
            drains: Mutex::default(),
            last_stamp: last_stamp.into(),
            next_garbage_search: Instant::now().into(),
            next_settling: tokio::time::Instant::now().into(),
            suspect_packs: Mutex::default(),
            short_packs: Mutex::default(),
            unreadable: Mutex::default(),
            is_behind: OnceLock::new(),
            unreported_broken_pins: Mutex::default(),
            restore_schedule: OncePer::new(RESTORE_EVERY).into(),
        }
    }

    /// Returns a number that orders the unpins: about the time in microseconds, and never the same twice.
    pub(super) fn stamp(&self) -> u64 {
        let mut last = self.last_stamp.lock();
        *last = (*last + 1).max(now().0 * 1000);
        *last
    }

    pub(super) fn last_stamp(&self) -> u64 {
        *self.last_stamp.lock()
    }

    pub(super) fn on_unpin(&self) {
        self.has_unpins.store(true, SeqCst);
    }

    pub(super) fn on_uncounted(&self) {
        self.has_uncounted.store(true, SeqCst);
    }

    /// The broken pins may be whole now, and must not wait for their backoff.
    pub(super) fn on_disk_return(&self) {
        self.has_reported.store(false, SeqCst);
        *self.restore_schedule.lock() = OncePer::new(RESTORE_EVERY);
        self.short_packs.lock().clear();
        *self.drains.lock() = Default::default();
        self.on_uncounted();
    }

    pub(super) fn on_suspect(&self, pack: u64) {
        self.suspect_packs.lock().push_back(pack);
    }

    pub(super) fn has_suspects(&self) -> bool {
        !self.suspect_packs.lock().is_empty()
    }

    pub(super) fn on_broken(&self, pin: Cid) {
        self.unreported_broken_pins.lock().push(pin);
    }
}
