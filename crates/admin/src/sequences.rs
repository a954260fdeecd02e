//! Keeps IPNS sequence numbers from going back after a restore (reference/names.md#renewal).

use cluster_core::{
    PeerId, UnixMillis,
    naming::read,
    pinset::Staged,
    ports::datastore::{Datastore, Durability, MAX_PAGE, StoreError},
    tables::{Change, Names, Write, stored},
};
use cluster_runtime::now;

/// Reserves, for each key, the numbers that it may have signed since the backup of the time `created`: one a millisecond.
/// They reach at least to the clock, which is above what followed any earlier restore.
pub(crate) fn reserve(store: &dyn Datastore, local: PeerId, created: UnixMillis) -> Result<(), StoreError> {
    let mut cursor = read::names_of(None);
    let now = now();
    while !cursor.is_done() {
        let mut staged = Staged::new(store.snapshot()?);
        let mut writes = Vec::new();
        for mut name in read::next_names(staged.committed(), &mut cursor, MAX_PAGE)? {
            name.reserved =
                name.sequence().max(name.reserved).saturating_add(now.0.saturating_sub(created.0)).max(now.0);
            writes.extend(name.key.map(|_| Write::put::<Names>(&name.row_key(), &name)));
        }
        Change::from(stored::stamp(staged.committed(), writes, local, now)?).stage(&mut staged)?;
        store.commit(staged.take(), Durability::Lazy)?;
    }
    Ok(())
}
