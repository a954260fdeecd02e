//! Records how a store came to be, so that an empty one is not taken for the state of the cluster (ADR 0034).

use super::{RowReader, RowWriter};
use crate::{
    UnixMillis,
    ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError, Tree},
};

const VERSION: u8 = 1;

/// Key of the row in [`Tree::Meta`] with the origin and the time of creation.
pub const ORIGIN_KEY: &[u8] = b"origin";

/// Key of the row in [`Tree::Meta`] that stays until the pins of the IPFS daemon were compared with a new store.
pub const UNLISTED_KEY: &[u8] = b"daemon-pins-unlisted";

/// Key of the row in [`Tree::Meta`] with a time at which the peer still ran with the store that this one replaces.
const LAST_RUN_KEY: &[u8] = b"last-run";

/// What is known of the state that a store began with. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreOrigin {
    /// It was restored or imported, has synced with such a store, or the operator has accepted it. So count the stores of earlier releases.
    Established = 0,
    /// It began empty, in a folder in which no peer had run.
    First = 1,
    /// It began empty, and may replace another. The IPFS daemon is yet to be asked for its content.
    Replacement = 2,
    /// It replaces another, and the IPFS daemon had no content.
    WithoutContent = 3,
    /// It replaces another, whose content the IPFS daemon still has.
    Lost = 4,
    /// It replaces another, and has synced with a cluster that still has the state of its first store.
    Resynced = 5,
}

impl StoreOrigin {
    /// Returns whether the store waits for no earlier state.
    pub fn is_final(self) -> bool {
        matches!(self, Self::Established | Self::First | Self::Resynced)
    }
}

/// Reads the origin of a store, and when it was created.
///
/// # Errors
/// When the store fails.
pub fn read(view: &dyn Snapshot) -> Result<(StoreOrigin, UnixMillis), StoreError> {
    use StoreOrigin::{Established, First, Lost, Replacement, Resynced, WithoutContent};
    let decode = |row: Vec<u8>| {
        let mut row = RowReader::new(&row, VERSION)?;
        let origin = *[Established, First, Replacement, WithoutContent, Lost, Resynced]
            .get(usize::from(row.byte()?))?;
        Some((origin, UnixMillis(row.int()?)))
    };
    Ok(view.get(Tree::Meta, ORIGIN_KEY)?.and_then(decode).unwrap_or((Established, UnixMillis(0))))
}

/// Marks a store as created at `now`.
///
/// # Errors
/// When the store fails.
pub fn begin(store: &dyn Datastore, origin: StoreOrigin, now: UnixMillis) -> Result<(), StoreError> {
    let mut batch = with_origin(origin, now);
    if origin != StoreOrigin::First {
        batch.put(Tree::Meta, UNLISTED_KEY, [VERSION]);
    }
    store.commit(batch, Durability::Flushed)
}

/// Changes the origin of a store.
///
/// # Errors
/// When the store fails.
pub fn set(store: &dyn Datastore, origin: StoreOrigin) -> Result<(), StoreError> {
    let (_, created) = read(&*store.snapshot()?)?;
    store.commit(with_origin(origin, created), Durability::Flushed)
}

/// Records that the peer still ran with its previous store at `time`, unless an earlier start has.
///
/// # Errors
/// When the store fails.
pub fn note_last_run(store: &dyn Datastore, time: UnixMillis) -> Result<(), StoreError> {
    if store.snapshot()?.get(Tree::Meta, LAST_RUN_KEY)?.is_some() {
        return Ok(());
    }
    let mut batch = Batch::new();
    batch.put(Tree::Meta, LAST_RUN_KEY, RowWriter::new(VERSION).int(time.0).finish());
    store.commit(batch, Durability::Flushed)
}

/// Returns from when on the peer may have missed the removal of a pin.
///
/// # Errors
/// When the store fails.
pub fn missed_since(view: &dyn Snapshot) -> Result<UnixMillis, StoreError> {
    let (_, created) = read(view)?;
    let last_run = view.get(Tree::Meta, LAST_RUN_KEY)?.and_then(|row| RowReader::new(&row, VERSION)?.int());
    Ok(last_run.map_or(created, |time| created.min(UnixMillis(time))))
}

fn with_origin(origin: StoreOrigin, created: UnixMillis) -> Batch {
    let mut batch = Batch::new();
    batch.put(Tree::Meta, ORIGIN_KEY, RowWriter::new(VERSION).byte(origin as u8).int(created.0).finish());
    if origin == StoreOrigin::First {
        // What a Kubo had before its first peer belongs to other programs.
        batch.delete(Tree::Meta, UNLISTED_KEY);
    }
    batch
}
