//! Reads the versions of names that rely on a root.

use super::of_root;
use crate::{
    PinDepth, PinKey,
    claims::{self, Claim, Owner},
    naming,
    ports::datastore::{Snapshot, StoreError},
    shards::Record,
    tables::{Names, stored},
};

/// What the claim of a name is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameUse {
    /// No version that this peer knows: it is being published, or has not arrived.
    Unlisted,
    /// An earlier version.
    Earlier,
    /// The current version.
    Current,
}

/// Reads the live claims of the operator's names on `root`.
pub fn name_claims(view: &dyn Snapshot, root: &PinKey) -> Result<Vec<(Claim, NameUse)>, StoreError> {
    let mut found = Vec::new();
    for claim in claims::read::on(view, root, Some(&Owner::Operator))? {
        if claim.is_live() && claim.source.label().is_some() {
            let mut used = NameUse::Unlisted;
            for row in naming::index::List::Needing.under(view, format!("{}\0", claim.name()).as_bytes())? {
                let name = stored::row::<Names>(view, &row)?;
                let is_current =
                    name.is_some_and(|name| name.current().is_some_and(|it| it.claim == claim.request));
                used = used.max(if is_current { NameUse::Current } else { NameUse::Earlier });
            }
            found.push((claim, used));
        }
    }
    Ok(found)
}

/// Returns whether the root of `record` is the current version of a name.
pub fn is_published(view: &dyn Snapshot, record: &Record) -> Result<bool, StoreError> {
    let Some(root) = record.root.as_ref().map(PinKey::from_cid) else { return Ok(false) };
    Ok(name_claims(view, &root)?.iter().any(|(_, used)| *used == NameUse::Current))
}

/// Reads the versions of names that keep only the root block, although `record` was the last to keep the rest, and has ended.
/// A peer that had not heard of the end may have published one since.
pub fn stranded_versions(view: &dyn Snapshot, record: &Record) -> Result<Vec<(Claim, NameUse)>, StoreError> {
    let Some(root) = record.root.as_ref().filter(|_| record.state.has_ended()).map(PinKey::from_cid) else {
        return Ok(Vec::new());
    };
    let mut versions = name_claims(view, &root)?;
    versions.retain(|(claim, used)| claim.pin.depth == PinDepth::DIRECT && *used != NameUse::Unlisted);
    let mut records = if versions.is_empty() { Vec::new() } else { of_root(view, &root)? };
    records.retain(|other| !other.is_for_tenants);
    let is_last =
        records.first().is_some_and(|last| last.id == record.id) && !records.iter().any(Record::is_live);
    Ok(if is_last { versions } else { Vec::new() })
}
