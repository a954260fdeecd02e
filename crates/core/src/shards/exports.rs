//! Carries records through exports, which have only pins (reference/shards.md#backups-and-exports).

use super::{PartKind, Record, State, read};
use crate::{
    PeerId, Pin, PinKey, PinKind, UnixMillis,
    claims::{self, Claim},
    pinset,
    ports::datastore::{Datastore, Snapshot, StoreError},
    tables::{Change, Row, UsesShards, Write, stored},
};
use data_encoding::BASE64;
use std::collections::BTreeMap;

/// The key in the metadata of a manifest's line, or of the root's own while it has no manifest. The value is the record.
pub(crate) const RECORD: &str = "cluster-sharded";

/// The same key on a line that stands for no pin.
const ONLY_RECORD: &str = "cluster-unsplit";

/// With more bytes of options, the label of a manifest would not fit into a claim.
const MAX_LABELLED: usize = 32 << 10;

fn insert(line: &mut Pin, key: &str, record: &Record) {
    line.options.metadata.insert(key.to_owned(), BASE64.encode(&record.encode()));
}

/// Returns the metadata for the claim on the manifest of `record`. It gets into the pinset, and so into an export that a Go
/// peer makes. Unlike the row, it changes only with the wish.
pub fn label(record: &Record) -> BTreeMap<String, String> {
    let mut options = record.options.clone();
    if record.last_wish().encode().len() > MAX_LABELLED {
        (options.name, options.metadata, options.origins) = Default::default();
        options.set_policy(record.options.policy());
    }
    let labelled = record.revived(record.id, options, claims::nobody(), record.created);
    let labelled = Record { is_derived: record.is_derived, ..labelled };
    [(RECORD.to_owned(), BASE64.encode(&labelled.encode()))].into()
}

/// Returns whether the `claim` on the manifest of `record` has its current [`label`].
pub fn is_labelled(claim: &Claim, record: &Record) -> bool {
    claim.pin.options.metadata.get(RECORD) == label(record).get(RECORD)
}

/// Adds the record to the `line` of a manifest, which has these `claims`.
///
/// # Errors
/// When the store fails.
pub(crate) fn attach(view: &dyn Snapshot, line: &mut Pin, claims: &[Claim]) -> Result<(), StoreError> {
    // The pin's own label may be outdated.
    line.options.metadata.remove(RECORD);
    let of_manifests =
        claims.iter().filter(|it| it.is_live() && it.pin.options.name == PartKind::Manifest.name());
    for id in of_manifests.filter_map(|claim| claim.owner.shard_record()) {
        let Some(record) = read::by_id(view, id)?.filter(|it| it.is_live() && it.layout.is_some()) else {
            continue;
        };
        insert(line, RECORD, &with_listed_name(view, record)?);
    }
    Ok(())
}

/// An import without the tables makes a derived record a pin of the operator, which should be called as the version was.
fn with_listed_name(view: &dyn Snapshot, mut record: Record) -> Result<Record, StoreError> {
    if let Some(root) = record.root.filter(|_| record.is_derived)
        && let Some(listed) = read::listed(view, &PinKey::from_cid(&root))?
    {
        record.intent.amend(|wish| wish.options.name = listed.options.name);
    }
    Ok(record)
}

/// Adds the roots that have no manifest yet to a page of `lines`. Those without any pin get lines at the end of the last page.
///
/// # Errors
/// When the store fails.
pub(crate) fn add_unsplit(
    view: &dyn Snapshot,
    lines: &mut Vec<Pin>,
    is_last: bool,
) -> Result<(), StoreError> {
    for (record, _) in read::backlog(view)?.into_iter().filter(|(it, _)| it.state == State::Splitting) {
        let Some(root) = record.to_pin() else { continue };
        if read::current(view, &root.key())?.is_none_or(|current| current.id != record.id) {
            continue;
        }
        if let Some(line) = lines.iter_mut().find(|line| line.cid == root.cid) {
            insert(line, RECORD, &record);
        } else if is_last && pinset::read::untagged_pin(view, &root.key())?.is_none() {
            let mut line = Pin { kind: PinKind::Data, is_claimed: false, ..root };
            insert(&mut line, ONLY_RECORD, &record);
            lines.push(line);
        }
    }
    Ok(())
}

fn take(line: &mut Pin, key: &str) -> Option<Record> {
    let record = Record::decode(&BASE64.decode(line.options.metadata.get(key)?.as_bytes()).ok()?)?;
    let carrier = record.layout.map(|layout| layout.manifest).or(record.root);
    (carrier == Some(line.cid)).then(|| line.options.metadata.remove(key))?.map(|_| record)
}

/// Splits a line into its pin and its record. It may lack either.
pub fn detach(mut line: Pin) -> (Option<Pin>, Option<Record>) {
    // `state import` may have changed the factors.
    let factors = line.options.replication;
    if let Some(record) = take(&mut line, ONLY_RECORD) {
        return (None, Some(record.with_factors(factors)));
    }
    let record = take(&mut line, RECORD);
    (Some(line), record.map(|it| if it.layout.is_some() { it.with_factors(factors) } else { it }))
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
    let view = store.snapshot()?;
    let mut writes = Vec::new();
    for record in records.iter().filter(|it| it.is_live()) {
        let Some(root) = record.root else { continue };
        let known = read::of_root(&*view, &PinKey::from_cid(&root))?;
        // The claims of tenants and names bring their record back. Without those, the root becomes the operator's, as their
        // other pins do.
        let has_its_claims = record.is_derived
            && claims::read::on(&*view, &PinKey::from_cid(&root), None)?.iter().any(Claim::depends_on_shards);
        let is_kept = |other: &Record| other.is_live() && (record.is_derived || !other.is_derived);
        let has_seen_it_end = record.is_derived
            && (known.iter().any(|other| other.is_derived) || (has_its_claims && !known.is_empty()));
        if known.iter().any(is_kept) || has_seen_it_end {
            continue;
        }
        let mut options = record.options.clone();
        // The label in an export of a Go peer has no name for a derived record, but the line of the root block has.
        if record.is_derived
            && !has_its_claims
            && let Some(root_block) = pinset::read::untagged_pin(&*view, &PinKey::from_cid(&root))?
            && options.name.is_empty()
        {
            options.name = root_block.options.name;
        }
        let mut revived = record.revived(random(), options, local, now);
        revived.is_derived = has_its_claims;
        revived.is_imported = true;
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
