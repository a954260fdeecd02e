//! Reads whole packs to find damaged blocks before anybody needs them (reference/embedded-node.md#damaged-blocks).

use super::{
    BlockStore, Cancel, Result, packs,
    rows::{self, META, ROUNDS, VERIFIED, VERSION},
};
use cluster_core::{
    UnixMillis,
    pinset::RowWriter,
    ports::datastore::{Batch, Durability},
};
use cluster_runtime::now;
use std::{sync::atomic::Ordering::SeqCst, time::Duration};

/// How far the passes over all packs have come. It is stored, so that a restart does not begin anew.
struct Progress {
    last_pack: u64,
    last_pack_at: u64,
    /// When the running pass began. It is 0 once that pass has failed to read a pack, and so proves nothing.
    pass_began_at: u64,
    /// When the last pass that read all packs began. It is 0 if there has been none.
    verified_since: u64,
}

impl BlockStore {
    /// Returns the time since which every pack has been verified.
    pub(crate) fn verified_at(&self) -> Option<UnixMillis> {
        Some(self.due.verified_at.load(SeqCst)).filter(|at| *at > 0).map(UnixMillis)
    }

    pub(super) fn verify_suspect_packs(&self, cancel: &Cancel) -> Result<()> {
        // A pack stays listed while it is verified, so that no pin is confirmed meanwhile.
        let next_suspect = || self.due.suspect_packs.lock().front().copied();
        while let Some(pack) = next_suspect() {
            self.verify(pack, cancel)?;
            self.due.suspect_packs.lock().pop_front();
        }
        Ok(())
    }

    /// Verifies the packs one after the other, evenly spread over `verify_interval`.
    pub(super) fn verify_next_pack_if_due(&self, cancel: &Cancel) -> Result<()> {
        let Some(interval) = self.config.verify_interval else { return Ok(()) };
        let mut progress = self.load_progress()?;
        let is_due = now().since(UnixMillis(progress.last_pack_at)) >= self.time_per_pack(interval);
        if is_due && let Some(pack) = self.pack_after(progress.last_pack)?.or(self.first_pack()?) {
            self.verify_in_turn(pack, &mut progress, cancel)?;
            self.save_progress(&progress)?;
        }
        self.due.verified_at.store(progress.verified_since, SeqCst);
        Ok(())
    }

    fn verify_in_turn(&self, pack: u64, progress: &mut Progress, cancel: &Cancel) -> Result<()> {
        progress.last_pack = pack;
        progress.last_pack_at = now().0;
        if self.first_pack()? == Some(pack) {
            progress.pass_began_at = now().0;
        }
        if !self.verify(pack, cancel)? {
            progress.pass_began_at = 0;
        }
        let is_last = self.pack_after(pack)?.is_none();
        if is_last {
            progress.verified_since = progress.verified_since.max(progress.pass_began_at);
        }
        Ok(())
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

    fn time_per_pack(&self, interval: Duration) -> Duration {
        let packs: u64 = self.disks.totals.lock().values().map(|disk| disk.packs).sum();
        interval.div_f64(packs.max(1) as f64)
    }

    fn first_pack(&self) -> Result<Option<u64>> {
        self.pack_after(0)
    }

    fn pack_after(&self, pack: u64) -> Result<Option<u64>> {
        Ok(packs::after(&*self.index, pack, 1).next().transpose()?.map(|(number, _)| number))
    }

    fn load_progress(&self) -> Result<Progress> {
        let two_numbers = |key| -> Result<(u64, u64)> {
            let Some(row) = self.row(META, key)? else { return Ok((0, 0)) };
            rows::decode(&row, |row| row.int().zip(row.int()))
        };
        let (last_pack, last_pack_at) = two_numbers(VERIFIED)?;
        let (pass_began_at, verified_since) = two_numbers(ROUNDS)?;
        Ok(Progress { last_pack, last_pack_at, pass_began_at, verified_since })
    }

    fn save_progress(&self, progress: &Progress) -> Result<()> {
        let row = |first, second| RowWriter::new(VERSION).int(first).int(second).finish();
        let mut batch = Batch::new();
        batch.put(META, VERIFIED, row(progress.last_pack, progress.last_pack_at));
        batch.put(META, ROUNDS, row(progress.pass_began_at, progress.verified_since));
        self.commit(batch, Durability::Lazy)?;
        Ok(())
    }
}
