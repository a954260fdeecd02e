//! Refuses an upload whose rest cannot fit, before garbage goes for it: that is what `pin restore` would bring back
//! (reference/embedded-node.md#space).
//!
//! The size alone does not tell, because blocks that are stored already need no room. So the rest is taken to have as many
//! new blocks as the part that has arrived.

use super::{BlockStore, Cancel, Result, space::Need};
use cluster_core::ports::ipfs_connector::IpfsError;

/// While nothing has to go for an upload, it may store this much before it is judged by its size.
const SAMPLE: u64 = 64 << 20;

/// The bytes of an upload.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Forecast {
    /// What the client has announced.
    pub(super) total: Option<u64>,
    arrived: u64,
    /// Of those that have arrived, the ones that were not stored yet.
    new: u64,
}

impl Forecast {
    pub(super) fn add(&mut self, batch: Need) {
        self.arrived += batch.given;
        self.new += batch.bytes;
    }

    /// Returns about how many new bytes are still to come.
    fn rest(self) -> Option<u64> {
        let left = u128::from(self.total?.saturating_sub(self.arrived));
        u64::try_from(left * u128::from(self.new.min(self.arrived)) / u128::from(self.arrived.max(1))).ok()
    }
}

impl BlockStore {
    /// Fails if the rest of an upload is larger than the whole node.
    pub(super) fn check_size(&self, forecast: Forecast) -> Result<()> {
        let Some(needed) = forecast.rest().filter(|_| forecast.new >= SAMPLE) else { return Ok(()) };
        if needed > self.space.used_and_limit()?.1 { self.check_room(needed) } else { Ok(()) }
    }

    /// Fails unless collecting garbage would make room for a batch and for the rest of its upload.
    pub(crate) fn check_rest(&self, mut forecast: Forecast, batch: Need, cancel: &Cancel) -> Result<()> {
        forecast.add(batch);
        let Some(rest) = forecast.rest() else { return Ok(()) };
        // The latest unpins count as garbage only after this.
        self.update_counts(cancel)?;
        self.check_room(rest.saturating_add(batch.bytes))
    }

    fn check_room(&self, needed: u64) -> Result<()> {
        let space = self.repo_stat()?;
        let room = space.storage_max - space.repo_size;
        if needed > room {
            Err(self.unless_disk_failed(IpfsError::TooLarge { needed, room }))
        } else {
            Ok(())
        }
    }
}
