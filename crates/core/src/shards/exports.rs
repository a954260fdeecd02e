//! Carries records through exports, which have only pins (reference/shards.md#backups-and-exports).

use super::{PartKind, Record, State, read};
use crate::{
    PeerId, Pin, PinKey, PinOptions, UnixMillis,
    claims::Claim,
    ports::datastore::{Datastore, Snapshot, StoreError},
    tables::{Change, Row, UsesShards, Write, stored},
};
use data_encoding::BASE64;

/// The key in the metadata of a manifest's line. The value is the record.
const RECORD: &str = "cluster-sharded";

/// Adds the record to the `line` of a manifest, which has these `claims`.
///
/// # Errors
/// When the store fails.
pub(crate) fn attach(view: &dyn Snapshot, line: &mut Pin, claims: &[Claim]) -> Result<(), StoreError> {
    let of_manifests =
        claims.iter().filter(|it| it.is_live() && it.pin.options.name == PartKind::Manifest.name());
    for id in of_manifests.filter_map(|claim| claim.owner.shard_record()) {
        if let Some(record) = read::by_id(view, id)?.filter(|it| it.is_live() && it.layout.is_some()) {
            line.options.metadata.insert(RECORD.to_owned(), BASE64.encode(&record.encode()));
        }
    }
    Ok(())
}

/// Takes the record out of a line, if it has one.
pub fn detach(line: &mut Pin) -> Option<Record> {
    let record = Record::decode(&BASE64.decode(line.options.metadata.get(RECORD)?.as_bytes()).ok()?);
    let record = record.filter(|it| it.layout.is_some_and(|layout| layout.manifest == line.cid))?;
    // `state import` may have changed the factors.
    let options = PinOptions { replication: line.options.replication, ..record.options.clone() };
    line.options.metadata.remove(RECORD).map(|_| Record { options, ..record })
}

/// Brings back those `records` of an export or a backup whose roots `store` does not keep. `random` gives IDs.
///
/// # Errors
/// When the store fails.
pub fn revive(
    store: &dyn Datastore,
    records: &[Record],
    (local, now): (PeerId, UnixMillis),
    random: fn() -> u64,
) -> Result<(), StoreError> {
    let (view, mut writes) = (store.snapshot()?, Vec::new());
    for record in records.iter().filter(|it| matches!(it.state, State::Complete | State::Joining)) {
        let Some(root) = record.root else { continue };
        let known = read::of_root(&*view, &PinKey::from_cid(&root))?;
        if known.iter().any(Record::is_live) {
            continue;
        }
        let mut revived = record.revived(random(), local, now);
        // Another peer may still have the original, without the expiry. That one must count, and so be the later one.
        if known.is_empty() && record.options.expire_at.is_some() {
            revived.created = UnixMillis(record.created.0.saturating_sub(1));
        }
        writes.push(revived.to_write());
    }
    if writes.is_empty() {
        return Ok(());
    }
    writes.push(Write::set::<UsesShards>(&(), true));
    let rows = stored::stamp(&*view, writes, local, now)?;
    drop(view);
    Change::from(rows).store(store)
}
