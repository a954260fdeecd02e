//! What the node does by itself: it verifies blocks, keeps the counts up to date, and finds the pins that lost a block
//! (reference/embedded-node.md#damaged-blocks).

use super::{
    BlockStore, Cancel, Result,
    rows::{self, META, ROUNDS, VERIFIED, VERSION},
    space::Need,
};
use cid::Cid;
use cluster_core::{
    UnixMillis,
    pinset::RowWriter,
    ports::datastore::{Batch, Durability},
    rate_limit::OncePer,
};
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

/// The work that waits for the next round of upkeep.
pub(super) struct PendingUpkeep {
    /// Whether pins were removed whose blocks the ledger does not show as unpinned yet.
    has_unpins: AtomicBool,
    /// Whether a walk of the pins that are not counted may find something new.
    has_uncounted: AtomicBool,
    /// Whether the last such walk found a pin that holds up all collections.
    pub(super) is_blocked: AtomicBool,
    /// Whether the pins that were already broken at the start have been reported.
    pub(super) has_reported: AtomicBool,
    /// When the last complete round of verifying began; 0 if there has been none.
    verified_at: AtomicU64,
    last_stamp: Mutex<u64>,
    pub(super) next_garbage_search: Mutex<Instant>,
    pub(super) next_settling: Mutex<tokio::time::Instant>,
    /// When the lost blocks were last read again.
    restored: Mutex<OncePer>,
    /// The outages of disks for which a recount has been asked for.
    pub(super) known_outages: AtomicU64,
    /// The disks that were late in the last round.
    pub(super) late_disks: Mutex<Vec<u64>>,
    /// The pack whose length was compared last, and when the upkeep did so.
    pub(super) last_measured: AtomicU64,
    measured: Mutex<OncePer>,
    pub(super) drains: Mutex<super::drain::Drains>,
    /// Packs to verify at once.
    suspect_packs: Mutex<VecDeque<u64>>,
    /// For each pack whose read has failed without a sign of damage, the key of that block.
    pub(super) unreadable: Mutex<BTreeMap<u64, Vec<u8>>>,
    /// The packs that were found too short, with their lengths then.
    pub(super) short_packs: Mutex<BTreeMap<u64, u64>>,
    /// Says whether the pinset may be behind, so that garbage may turn out to be needed.
    pub(super) is_behind: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    /// Pins that lack a block, and that the caller does not know of yet.
    broken: Mutex<Vec<Cid>>,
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
            measured: OncePer::after(MEASURE_EVERY, Instant::now()).into(),
            drains: Mutex::default(),
            last_stamp: last_stamp.into(),
            next_garbage_search: Instant::now().into(),
            next_settling: tokio::time::Instant::now().into(),
            suspect_packs: Mutex::default(),
            short_packs: Mutex::default(),
            unreadable: Mutex::default(),
            is_behind: OnceLock::new(),
            broken: Mutex::default(),
            restored: OncePer::new(RESTORE_EVERY).into(),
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
        *self.restored.lock() = OncePer::new(RESTORE_EVERY);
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
        self.broken.lock().push(pin);
    }
}

/// Runs `work` if `is_due` is set, and clears that. If the work fails, it stays due.
fn run_if(is_due: &AtomicBool, work: impl FnOnce() -> Result<()>) -> Result<()> {
    if is_due.swap(false, SeqCst) { work().inspect_err(|_| is_due.store(true, SeqCst)) } else { Ok(()) }
}

impl BlockStore {
    pub(crate) fn upkeep(&self, cancel: &Cancel) -> Result<Vec<Cid>> {
        self.check_folder()?;
        self.probe_quotas();
        self.reconcile_disks()?;
        if self.due.measured.lock().due(Instant::now()).is_some() {
            self.look_for_short_packs()?;
        }
        // A pack stays listed while it is verified, so that no pin is confirmed meanwhile.
        let next_suspect = || self.due.suspect_packs.lock().front().copied();
        while let Some(pack) = next_suspect() {
            self.verify(pack, cancel)?;
            self.due.suspect_packs.lock().pop_front();
        }
        self.verify_next_if_due(cancel)?;
        if self.due.restored.lock().due(Instant::now()).is_some() {
            self.restore_lost(cancel)?;
        }
        self.release_aborted();
        // A collection tries this again, and fails with the cause.
        _ = self.keep_wanted(cancel);
        if self.needs_recount()? {
            self.due.on_unpin();
        }
        run_if(&self.due.has_unpins, || self.update_counts(cancel))?;
        run_if(&self.due.has_uncounted, || self.count_pins(cancel).map(drop))?;
        if self.space.is_overdrawn()? && self.collectable_bytes()? >= self.space.pack_size() / 4 {
            // An upload would have to wait for this, and the pinset may share the disk.
            let made = self.make_room(Need { blocks: 0, bytes: 0, given: 0 }, cancel);
            // The pins that were found broken must be reported first, because they may be why it fails.
            if self.due.broken.lock().is_empty() {
                made?;
            }
        }
        self.drain_disks(cancel)?;
        // With no disk left this fails, and the broken pins must be reported all the same.
        if self.due.broken.lock().is_empty() {
            self.empty_log()?;
            self.find_old_garbage_if_due(cancel)?;
            self.settle_unclaimed(cancel)?;
        }
        // The lists of uncounted and of removed pins leave deletion markers behind. A failure shows at the next write.
        _ = self.index.tidy();
        Ok(std::mem::take(&mut *self.due.broken.lock()))
    }

    /// Verifies the packs one after the other, evenly spread over `verify_interval`.
    fn verify_next_if_due(&self, cancel: &Cancel) -> Result<()> {
        let Some(interval) = self.config.verify_interval else { return Ok(()) };
        let verified = self.row(META, VERIFIED)?;
        let verified = verified.map(|row| rows::decode(&row, |row| row.int().zip(row.int()))).transpose()?;
        let (last, at) = verified.unwrap_or_default();
        let rounds = self.row(META, ROUNDS)?.map(|row| rows::decode(&row, |row| row.int().zip(row.int())));
        let (mut began, mut completed) = rounds.transpose()?.unwrap_or_default();
        let after = |last| {
            super::packs::after(&*self.index, last, 1)
                .next()
                .transpose()
                .map(|found| found.map(|(number, _)| number))
        };
        let delay = interval
            .div_f64(self.disks.totals.lock().values().map(|disk| disk.packs).sum::<u64>().max(1) as f64);
        if now().since(UnixMillis(at)) >= delay
            && let Some(next) = after(last)?.or(after(0)?)
        {
            let mut batch = Batch::new();
            batch.put(META, VERIFIED, RowWriter::new(VERSION).int(next).int(now().0).finish());
            began = if Some(next) == after(0)? { now().0 } else { began };
            began = if self.verify(next, cancel)? { began } else { 0 };
            completed = if after(next)?.is_none() { began.max(completed) } else { completed };
            batch.put(META, ROUNDS, RowWriter::new(VERSION).int(began).int(completed).finish());
            self.commit(batch, Durability::Lazy)?;
        }
        self.due.verified_at.store(completed, SeqCst);
        Ok(())
    }

    pub(crate) fn verified_at(&self) -> Option<UnixMillis> {
        Some(self.due.verified_at.load(SeqCst)).filter(|at| *at > 0).map(UnixMillis)
    }

    /// Returns whether the whole pack was read. One that cannot be opened is only logged, so that the other upkeep goes on.
    fn verify(&self, pack: u64, cancel: &Cancel) -> Result<bool> {
        for (key, location) in self.blocks_in(pack, cancel)? {
            cancel.check()?;
            if let Err(error) = self.read(&key, location) {
                tracing::error!(target: "node", %error, "cannot verify a pack of blocks; going on with the next");
                return Ok(false);
            }
        }
        Ok(self.disk_of(pack)?.is_some())
    }
}
