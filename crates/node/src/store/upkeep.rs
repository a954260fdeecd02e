//! What the node does by itself: it verifies blocks, finds the pins that lost one, and collects garbage when space is
//! short (reference/embedded-node.md#damaged-blocks).

use super::{
    BlockStore, Cancel, Result, index_failed, lock,
    rows::{self, DAMAGE, META, VERIFIED, VERSION},
};
use cid::Cid;
use cluster_core::{
    UnixMillis,
    pinset::RowWriter,
    ports::{
        Datastore,
        datastore::{Batch, Durability},
    },
};
use cluster_runtime::now;
use std::{
    ops::Bound::{Excluded, Unbounded},
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

/// Space is short when less than one byte in this many is free.
const SHORT_SHARE: u64 = 10;

/// How often the node tries to read the lost blocks again.
const RESTORE_EVERY: Duration = Duration::from_mins(10);

/// The work that waits for the next round of upkeep.
pub(super) struct Due {
    /// Whether there may be garbage that no collection has seen.
    has_garbage: AtomicBool,
    /// Whether a block was lost, and the pins that need it are not known yet.
    has_damage: AtomicBool,
    /// When the lost blocks were last read again.
    restored: Mutex<Option<Instant>>,
    /// Packs to verify at once.
    suspect_packs: Mutex<Vec<u64>>,
    /// Pins that lack a block, and that the caller does not know of yet.
    broken: Mutex<Vec<Cid>>,
}

impl Due {
    pub(super) fn open(index: &dyn Datastore, suspect_packs: Vec<u64>) -> Result<Self> {
        let damage = index.snapshot().and_then(|view| view.get(META, DAMAGE)).map_err(index_failed)?;
        Ok(Self {
            has_garbage: true.into(),
            has_damage: damage.is_some().into(),
            suspect_packs: suspect_packs.into(),
            broken: Mutex::default(),
            restored: Mutex::default(),
        })
    }

    pub(super) fn on_garbage(&self) {
        self.has_garbage.store(true, SeqCst);
    }

    pub(super) fn on_damage(&self) {
        self.has_damage.store(true, SeqCst);
    }

    pub(super) fn on_broken(&self, pin: Cid) {
        lock(&self.broken).push(pin);
    }
}

/// Runs `work` if `is_due` is set, and clears that. If the work fails, it stays due.
fn run_if(is_due: &AtomicBool, work: impl FnOnce() -> Result<()>) -> Result<()> {
    if is_due.swap(false, SeqCst) { work().inspect_err(|_| is_due.store(true, SeqCst)) } else { Ok(()) }
}

impl BlockStore {
    pub(crate) fn upkeep(&self, cancel: &Cancel) -> Result<Vec<Cid>> {
        let suspect_packs = std::mem::take(&mut *lock(&self.due.suspect_packs));
        suspect_packs.into_iter().try_for_each(|pack| self.verify(pack, cancel))?;
        self.verify_next_if_due(cancel)?;
        if lock(&self.due.restored).is_none_or(|last| last.elapsed() >= RESTORE_EVERY) {
            *lock(&self.due.restored) = Some(Instant::now());
            self.restore_lost(cancel)?;
        }
        run_if(&self.due.has_damage, || self.find_broken_pins(cancel))?;
        // Broken pins are reported before a collection, because they may make it fail.
        let broken = std::mem::take(&mut *lock(&self.due.broken));
        let space = self.space.stat()?;
        if broken.is_empty() && (space.storage_max - space.repo_size) < space.storage_max / SHORT_SHARE {
            run_if(&self.due.has_garbage, || {
                self.collect(&drop, cancel)?;
                let freed_bytes = space.repo_size.saturating_sub(self.figures().bytes);
                tracing::info!(target: "node", freed_bytes, "collected garbage, because space for content is short");
                Ok(())
            })?;
        }
        Ok(broken)
    }

    fn find_broken_pins(&self, cancel: &Cancel) -> Result<()> {
        self.walk_pins(cancel)?;
        // Damage is noted under this lock.
        let mut packs = self.packs()?;
        let mut batch = Batch::new();
        if !self.due.has_damage.load(SeqCst) {
            batch.delete(META, DAMAGE);
        }
        packs.commit(&*self.index, batch, Durability::Lazy)
    }

    /// Verifies the packs one after the other, evenly spread over `verify_interval`.
    fn verify_next_if_due(&self, cancel: &Cancel) -> Result<()> {
        let Some(interval) = self.config.verify_interval else { return Ok(()) };
        let verified = self.row(META, VERIFIED)?;
        let verified = verified.map(|row| rows::decode(&row, |row| row.int().zip(row.int()))).transpose()?;
        let (last, at) = verified.unwrap_or_default();
        let (next, count) = {
            let packs = self.packs()?;
            let mut after_last = packs.all().range((Excluded(last), Unbounded)).chain(packs.all());
            (after_last.next().map(|(number, _)| *number), packs.all().len())
        };
        let pause = interval.div_f64(count.max(1) as f64);
        if let Some(next) = next.filter(|_| now().since(UnixMillis(at)) >= pause) {
            let mut batch = Batch::new();
            batch.put(META, VERIFIED, RowWriter::new(VERSION).int(next).int(now().0).finish());
            self.verify(next, cancel)?;
            self.commit(batch, Durability::Lazy)?;
        }
        Ok(())
    }

    /// A pack that cannot be opened is only logged, so that the other upkeep goes on.
    fn verify(&self, pack: u64, cancel: &Cancel) -> Result<()> {
        for (key, location) in self.blocks_in(pack, cancel)? {
            cancel.check()?;
            if let Err(error) = self.read(&key, location) {
                tracing::error!(target: "node", %error, "cannot verify a pack of blocks; going on with the next");
                break;
            }
        }
        Ok(())
    }
}
