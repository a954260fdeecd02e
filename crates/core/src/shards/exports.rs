//! Carries records through exports, which have only pins (reference/shards.md#backups-and-exports).

use super::{Part, PartKind, Record, State, read};
use crate::{
    PeerId, Pin, PinKey, PinKind, PinOptions, UnixMillis,
    claims::{Claim, exports::is_imported},
    pinset,
    ports::datastore::{Datastore, Snapshot, StoreError},
    tables::{Change, Row, UsesShards, Write, stored},
};
use data_encoding::BASE64;

/// The key in the metadata of a manifest's line, or of the root's own while it has no manifest. The value is the record.
const RECORD: &str = "cluster-sharded";

fn with_record(mut options: PinOptions, record: &Record) -> PinOptions {
    options.metadata.insert(RECORD.to_owned(), BASE64.encode(&record.encode()));
    options
}

/// Adds the record to a `line` with these `claims`, if that is its manifest, or its whole form while it has none.
///
/// # Errors
/// When the store fails.
pub(crate) fn attach(view: &dyn Snapshot, line: &mut Pin, claims: &[Claim]) -> Result<(), StoreError> {
    let may_carry = |claim: &&Claim| Part::of(claim).is_none_or(|part| part.kind == PartKind::Manifest);
    let carrying = claims.iter().filter(|claim| claim.is_live()).filter(may_carry);
    for id in carrying.filter_map(|claim| claim.owner.shard_record()) {
        if let Some(record) = read::by_id(view, id)?.filter(|it| it.is_live() && is_carried_by(it, line)) {
            line.options = with_record(std::mem::take(&mut line.options), &record);
        }
    }
    Ok(())
}

fn is_carried_by(record: &Record, line: &Pin) -> bool {
    record.layout.map(|layout| layout.manifest).or(record.root) == Some(line.cid)
}

/// Returns the lines of the roots that have neither a manifest nor a whole form yet, and so no pin.
///
/// # Errors
/// When the store fails.
pub fn lines_without_pins(view: &dyn Snapshot) -> Result<Vec<Pin>, StoreError> {
    let mut lines = Vec::new();
    for (record, _) in read::backlog(view)?.into_iter().filter(|(it, _)| it.state == State::Splitting) {
        let Some(root) = record.to_pin() else { continue };
        let is_current = read::current(view, &root.key())?.is_some_and(|current| current.id == record.id);
        if is_current && pinset::read::untagged_pin(view, &root.key())?.is_none() {
            lines.push(Pin {
                kind: PinKind::Data,
                options: with_record(root.options.clone(), &record),
                ..root
            });
        }
    }
    Ok(lines)
}

/// Splits a line into its pin and its record. It has no pin if it is one of [`lines_without_pins`].
pub fn detach(mut line: Pin) -> (Option<Pin>, Option<Record>) {
    let encoded = line.options.metadata.get(RECORD).and_then(|text| BASE64.decode(text.as_bytes()).ok());
    let record = encoded.and_then(|bytes| Record::decode(&bytes)).filter(|it| is_carried_by(it, &line));
    let Some(record) = record else { return (Some(line), None) };
    line.options.metadata.remove(RECORD);
    if record.layout.is_none() && is_imported(&line) {
        return (Some(line), Some(record));
    }
    // `state import` may have changed the factors.
    let record = record.with_factors(line.options.replication);
    (record.layout.map(|_| line), Some(record))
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
    for record in records.iter().filter(|it| it.is_live()) {
        let Some(root) = record.root else { continue };
        let known = read::of_root(&*view, &PinKey::from_cid(&root))?;
        if known.iter().any(Record::is_live) {
            continue;
        }
        let mut revived = record.revived(random(), record.options.clone(), local, now);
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
