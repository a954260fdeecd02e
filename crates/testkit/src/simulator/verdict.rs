//! Consistency checks on the replicas. Most run at the end of a simulation; some also run while it is in progress.

use super::{
    oracle::{BlockContent, Name},
    replica::Replica,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_consensus::crdt::{self, rows::ElementRow};
use cluster_core::{
    Pin, PinKey, PinMode,
    pinset::{self, ChangeKind, EventBatch, TrackedState, TrackerRow, read, stored_pin},
    ports::datastore::{Cursor, Datastore, Row, Tree},
};
use std::collections::{BTreeMap, BTreeSet};

fn rows(replica: &Replica, tree: Tree) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    let mut cursor = Cursor::all(tree);
    while !cursor.is_done() {
        rows.extend(cursor.next_page(&*replica.store, 4096)?);
    }
    Ok(rows)
}

/// Returns why the cluster has not converged yet, or `None` if it has.
pub(super) fn unrest(replicas: &[Replica]) -> Result<Option<String>> {
    let mut heads: Option<Vec<Row>> = None;
    for (peer, replica) in replicas.iter().enumerate() {
        let Some(process) = &replica.process else { return Ok(Some(format!("replica {peer} is down"))) };
        if process.broken || !process.items.is_empty() || process.writer.deadline().is_some() {
            return Ok(Some(format!("replica {peer} is writing")));
        }
        if !process.jobs.is_empty() {
            return Ok(Some(format!("replica {peer} waits for its IPFS daemon")));
        }
        for tree in [Tree::Frontier, Tree::Pending] {
            let left = rows(replica, tree)?;
            if !left.is_empty() {
                return Ok(Some(format!("replica {peer} has {} rows in {tree:?}", left.len())));
            }
        }
        for (key, row) in rows(replica, Tree::Tracker)? {
            let row = TrackerRow::decode(&row).context("a row of the tracker cannot be decoded")?;
            let settled =
                matches!(row.state, TrackedState::Pinned | TrackedState::Remote | TrackedState::Sharded);
            if !settled {
                return Ok(Some(format!("replica {peer} has {key:?} in {:?}", row.state)));
            }
        }
        let own = rows(replica, Tree::Heads)?;
        if heads.get_or_insert_with(|| own.clone()) != &own {
            return Ok(Some(format!("replica {peer} has other heads")));
        }
    }
    Ok(None)
}

/// Recomputes a replica's derived rows, such as counters, and checks that the stored rows match.
pub(super) fn recount(replica: &Replica) -> Result<()> {
    let report = pinset::check::check(&*replica.store, &replica.local)?;
    ensure!(report.total_mismatches() == 0, "a recount of the pinset finds differences: {report}");
    let report = crdt::check::check(&*replica.store)?;
    ensure!(
        report.total_mismatches() == 0,
        "a recount of the Merkle-CRDT's rows finds differences: {report}"
    );
    Ok(())
}

/// Runs the final checks, once the cluster has converged.
pub(super) fn judge(
    replicas: &[Replica],
    blocks: &BTreeMap<Name, BlockContent>,
    keys: &[PinKey],
) -> Result<()> {
    let all: BTreeSet<Name> = blocks.keys().copied().collect();
    for (peer, replica) in replicas.iter().enumerate() {
        judge_one(replica, &all, keys).with_context(|| format!("replica {peer} at the end"))?;
    }
    for tree in [Tree::Pins, Tree::Elements, Tree::Tombstones, Tree::Heads] {
        for pair in replicas.windows(2) {
            if let [left, right] = pair {
                ensure!(rows(left, tree)? == rows(right, tree)?, "two replicas differ in {tree:?}");
            }
        }
    }
    Ok(())
}

fn judge_one(replica: &Replica, all: &BTreeSet<Name>, keys: &[PinKey]) -> Result<()> {
    let model = &replica.model;
    ensure!(model.known() == all, "has {} of {} blocks", model.known().len(), all.len());
    ensure!(!model.waits(), "an acknowledged operation is in no block");
    recount(replica)?;

    let merged: BTreeSet<Name> =
        rows(replica, Tree::Merged)?.iter().filter_map(|(key, _)| key.as_slice().try_into().ok()).collect();
    ensure!(merged == *all, "the rows of merged blocks do not match the blocks");
    let tombstones: BTreeSet<Vec<u8>> =
        model.tombstones().iter().map(|(key, block)| [key.as_slice(), block].concat()).collect();
    let stored: BTreeSet<Vec<u8>> =
        rows(replica, Tree::Tombstones)?.into_iter().map(|(key, _)| key).collect();
    ensure!(stored == tombstones, "the stored tombstones differ from those in the blocks");
    judge_elements(replica)?;

    let mut shown = BTreeMap::new();
    for (key, row) in rows(replica, Tree::Pins)? {
        shown.insert(key, stored_pin::value(&row).to_vec());
    }
    for key in keys {
        let expected = model.shown(key.as_bytes());
        ensure!(shown.get(key.as_bytes()) == expected.as_ref(), "{key} has a wrong value");
    }
    ensure!(shown.len() <= keys.len(), "there are pins that nobody requested");
    judge_tracker(replica, &shown)?;
    judge_events(replica, &shown)
}

fn judge_elements(replica: &Replica) -> Result<()> {
    let mut stored = rows(replica, Tree::Elements)?.into_iter();
    for (key, block, (priority, value)) in replica.model.adds() {
        let (row_key, row) = stored.next().context("an addition has no row")?;
        ensure!(row_key == [key.as_slice(), block].concat(), "the rows do not match the additions");
        let row = ElementRow::decode(&row).context("the row of an element cannot be decoded")?;
        let kept = row.value.or(replica.model.shown(key)).unwrap_or_default();
        ensure!(
            row.priority == *priority && kept == *value,
            "the row of an addition has a wrong priority or value"
        );
    }
    ensure!(stored.next().is_none(), "there is a row without an addition");
    Ok(())
}

/// Checks that the IPFS daemon holds exactly the pins that are allocated to this replica, in the right mode, and that
/// the tracker's rows agree.
fn judge_tracker(replica: &Replica, shown: &BTreeMap<Vec<u8>, Vec<u8>>) -> Result<()> {
    let mut expected: BTreeMap<PinKey, PinMode> = BTreeMap::new();
    let mut states = BTreeMap::new();
    for (key, value) in shown {
        let key = PinKey::from_bytes(key)?;
        let pin = Pin::decode(&key, value)?;
        let is_here = pin.allocations.is_empty() || pin.allocations.contains(&replica.local);
        states.insert(key.clone(), if is_here { TrackedState::Pinned } else { TrackedState::Remote });
        if is_here {
            expected.insert(key, pin.depth.mode());
        }
    }
    ensure!(
        *replica.ipfs.pinned() == expected,
        "the IPFS daemon holds {:?}, but should hold {expected:?}",
        replica.ipfs.pinned()
    );
    let mut stored = BTreeMap::new();
    for (key, row) in rows(replica, Tree::Tracker)? {
        let row = TrackerRow::decode(&row).context("a row of the tracker cannot be decoded")?;
        stored.insert(PinKey::from_bytes(&key)?, row.state);
    }
    ensure!(stored == states, "the tracker says {stored:?}, but should say {states:?}");
    Ok(())
}

/// Checks the tracker's stored status for `key`: if it is *pinned*, the IPFS daemon must hold the pin in the right
/// mode.
pub(super) fn judge_row(replica: &Replica, key: &PinKey) -> Result<()> {
    let view = replica.store.snapshot()?;
    if read::tracker_row(&*view, key)?.is_none_or(|row| row.state != TrackedState::Pinned) {
        return Ok(());
    }
    let (pin, _) = read::pin(&*view, key)?.context("a tracked pin is not in the pinset")?;
    let held = replica.ipfs.pinned().get(key);
    ensure!(held == Some(&pin.depth.mode()), "{key} is said to be pinned, but IPFS has {held:?}");
    Ok(())
}

/// Checks that replaying the replica's pinset change events reproduces its current pinset, `shown`.
fn judge_events(replica: &Replica, shown: &BTreeMap<Vec<u8>, Vec<u8>>) -> Result<()> {
    let mut followed = BTreeMap::new();
    for (_, row) in rows(replica, Tree::Events)? {
        let Some(batch) = EventBatch::decode(&row) else { bail!("the row of an event cannot be decoded") };
        for change in batch.changes {
            match change.kind {
                ChangeKind::Pinned(etag) => {
                    followed.insert(change.key.as_bytes().to_vec(), etag.0);
                }
                ChangeKind::Unpinned => {
                    followed.remove(change.key.as_bytes());
                }
                ChangeKind::Status(_) | ChangeKind::UnpinnedHere => {}
            }
        }
    }
    let tags: BTreeMap<Vec<u8>, [u8; 16]> =
        shown.iter().map(|(key, value)| (key.clone(), super::oracle::tag(value))).collect();
    ensure!(followed == tags, "the events lead to another pinset");
    Ok(())
}
