//! Merges the tables of a replaced store into a restored one.

use crate::{StateError, opened::tables_of};
use cluster_core::{
    PeerId, UnixMillis,
    claims::{self, Claim, End, Owner, read::own_pin},
    pinset::read,
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Tree},
    shards,
    tables::{Change, stored},
};

/// What becomes of a pin of the operator that was removed after the backup.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaterUnpins {
    Undone,
    /// The restored history merges with that of the cluster.
    Kept,
}

/// Applies the revocations and takedowns that the peer's folder has kept, also if its store is lost.
pub(crate) fn merge_revocations(restored: &dyn Datastore, base: &std::path::Path) -> Result<(), StateError> {
    let rows = cluster_config::RevocationsFile::of(base).read().map_err(crate::BackupError::from)?;
    if !rows.is_empty() {
        Change::from(rows).store(restored)?;
    }
    Ok(())
}

/// Returns whether `old` had tables.
///
/// The operator's claim is a row only while a CID has other claims. The later tables alone would therefore end it, or lack it,
/// and a pin that the backup has as a derived one would be unpinned.
pub(crate) fn merge(
    restored: &dyn Datastore,
    old: Option<&dyn Datastore>,
    local: PeerId,
    unpins: LaterUnpins,
) -> Result<bool, StateError> {
    let later = tables_of(old);
    let Some(old) = old.and_then(|old| old.snapshot().ok()).filter(|_| !later.is_empty()) else {
        return Ok(false);
    };
    let view = restored.snapshot()?;
    let mut pins = Cursor::all(Tree::Pins);
    let mut own = Vec::new();
    let mut unpinned = Vec::new();
    while !pins.is_done() && stored::has_had_claims(&*view)? {
        for key in read::decode_pins(pins.next_page_of(&*view, MAX_PAGE)?)
            .iter()
            .filter(|pin| pin.is_claimed)
            .map(|pin| pin.key())
        {
            let backed_up =
                own_pin(&*view, &key, &Owner::Operator)?.filter(|_| unpins == LaterUnpins::Undone);
            own.extend(
                backed_up.or_else(|| own_pin(&*old, &key, &Owner::Operator).ok()?).map(|(pin, _)| pin),
            );
            if matches!(old.get(Tree::Pins, key.as_bytes()), Ok(None)) {
                let claims = claims::read::on(&*view, &key, None)?;
                unpinned.extend(claims.into_iter().find(|claim| !claim.is_operators_pin()));
            }
        }
    }
    let roots = if unpins == LaterUnpins::Undone { shards::read::all(&*view)? } else { Vec::new() };
    drop(view);
    later.store(restored)?;
    shards::exports::revive(restored, &roots, (local, cluster_runtime::now()), cluster_runtime::random)?;
    let view = restored.snapshot()?;
    let mut writes = Vec::new();
    for mut pin in own {
        if own_pin(&*view, &pin.key(), &Owner::Operator)?.is_none() {
            (pin.allocations, pin.named) = Default::default();
            writes.push(Claim::new(Owner::Operator, pin).to_write());
        }
    }
    // A derived pin goes only with an ended claim as evidence, and the later tables keep those for a week. The random number
    // keeps this one from overwriting a claim that its owner has made on another peer.
    for claim in unpinned {
        if claims::read::on(&*view, &claim.pin.key(), None)?.is_empty() {
            let end = Some(End { at: UnixMillis(0), failure: None });
            writes.push(Claim { request: rand::random(), end, ..claim }.to_write());
        }
    }
    let rows = stored::stamp(&*view, writes, local, cluster_runtime::now())?;
    drop(view);
    Change::from(rows).store(restored)?;
    Ok(true)
}
