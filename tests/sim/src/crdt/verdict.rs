//! Consistency checks on the replicas. Most run at the end of a simulation; some also run while it is in progress.

use super::{
    oracle::{BlockContent, Name},
    replica::Replica,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_consensus::crdt::{self, Floor, read_past, rows::ElementRow};
use cluster_core::{
    Pin, PinKey, PinMode,
    pinset::{self, ChangeKind, EventBatch, TrackedState, TrackerRow, read, stored_pin},
    ports::datastore::{Cursor, Datastore, Row, Tree},
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn rows(replica: &Replica, tree: Tree) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    let mut cursor = Cursor::all(tree);
    while !cursor.is_done() {
        rows.extend(cursor.next_page(&*replica.store, 4096)?);
    }
    Ok(rows)
}

/// Returns why the cluster has not converged yet, or `None` if it has. `reconciles` says whether the replicas have
/// partners.
pub(super) fn unrest(replicas: &[Replica], reconciles: bool) -> Result<Option<String>> {
    let mut common = None;
    let mut floor = None;
    let has_lost_blocks = replicas.iter().any(|replica| replica.was_restored);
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
        let view = replica.store.snapshot()?;
        let holds = replica.ipfs.pinned();
        for (key, row) in rows(replica, Tree::Tracker)?.iter().filter(|_| replica.was_restored) {
            let is_pinned = TrackerRow::decode(row).is_some_and(|row| row.state == TrackedState::Pinned);
            if is_pinned && !holds.contains_key(&PinKey::from_bytes(key)?) {
                return Ok(Some(format!("replica {peer} has yet to notice that {key:?} is not pinned")));
            }
        }
        let past = read_past(&*view)?;
        let own_floor = Floor::read(&*view)?;
        if past.is_pruning || *floor.get_or_insert_with(|| own_floor.clone()) != own_floor {
            return Ok(Some(format!("replica {peer} has yet to prune")));
        }
        if past.block_ids > 0 && !own_floor.exists() && !has_lost_blocks {
            return Ok(Some(format!("replica {peer} lacks blocks of a history that was never pruned")));
        }
        // A reconciliation that was cut can leave a needless head, until the next block links to it.
        let own = rows(replica, if reconciles { Tree::Elements } else { Tree::Heads })?;
        let written = replicas.iter().flat_map(|other| &other.model.written);
        if *common.get_or_insert_with(|| own.clone()) != own
            || (!has_lost_blocks && !written.into_iter().all(|block| replica.model.known().contains(block)))
        {
            return Ok(Some(format!("replica {peer} has another state")));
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
    reconciles: bool,
) -> Result<()> {
    let kept = BTreeSet::from_iter(replicas.iter().flat_map(|replica| replica.model.written.iter().copied()));
    for (peer, replica) in replicas.iter().enumerate() {
        let history =
            if reconciles { judge_survivors(replica, blocks, &kept) } else { judge_history(replica, &kept) };
        history
            .and_then(|()| judge_one(replica, keys))
            .with_context(|| format!("replica {peer} at the end"))?;
    }
    let trees = [Tree::Pins, Tree::Elements, Tree::Tombstones, Tree::Heads];
    for tree in trees.into_iter().take(if reconciles { 2 } else { 4 }) {
        for pair in replicas.windows(2) {
            if let [left, right] = pair {
                ensure!(rows(left, tree)? == rows(right, tree)?, "two replicas differ in {tree:?}");
            }
        }
    }
    Ok(())
}

/// Checks that the replica has every element that nobody removed, and none that somebody did. A block that is not `kept`
/// by its author, because a backup was restored, may or may not count.
fn judge_survivors(
    replica: &Replica,
    blocks: &BTreeMap<Name, BlockContent>,
    kept: &BTreeSet<Name>,
) -> Result<()> {
    let held = BTreeSet::from_iter(replica.model.adds().map(|(key, block, _)| (key.clone(), *block)));
    let removed = BTreeSet::from_iter(blocks.values().flat_map(|block| &block.tombstones));
    for (name, block) in blocks.iter().filter(|(name, _)| kept.contains(*name)) {
        for element in block.elements.keys().map(|key| (key.clone(), *name)) {
            ensure!(held.contains(&element) || removed.contains(&element), "has lost {:?}", element.0);
        }
        for element in &block.tombstones {
            ensure!(!held.contains(element), "has brought back {:?}", element.0);
        }
    }
    Ok(())
}

/// Checks that the replica has `all` blocks, and their tombstones.
fn judge_history(replica: &Replica, all: &BTreeSet<Name>) -> Result<()> {
    let model = &replica.model;
    ensure!(model.known() == all, "has {} of {} blocks", model.known().len(), all.len());
    let merged: BTreeSet<Name> =
        rows(replica, Tree::Merged)?.iter().filter_map(|(key, _)| key.as_slice().try_into().ok()).collect();
    ensure!(merged == *all, "the rows of merged blocks do not match the blocks");
    let tombstones: BTreeSet<Vec<u8>> =
        model.tombstones().iter().map(|(key, block)| [key.as_slice(), block].concat()).collect();
    let stored: BTreeSet<Vec<u8>> =
        rows(replica, Tree::Tombstones)?.into_iter().map(|(key, _)| key).collect();
    ensure!(stored == tombstones, "the stored tombstones differ from those in the blocks");
    Ok(())
}

fn judge_one(replica: &Replica, keys: &[PinKey]) -> Result<()> {
    let model = &replica.model;
    ensure!(!model.waits(), "an acknowledged operation is in no block");
    recount(replica)?;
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
            row.stamp.priority == *priority && kept == *value,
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
        replica.was_restored || *replica.ipfs.pinned() == expected,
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
    if replica.was_restored
        || read::tracker_row(&*view, key)?.is_none_or(|row| row.state != TrackedState::Pinned)
    {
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
                ChangeKind::Status(_) | ChangeKind::UnpinnedHere | ChangeKind::Claim { .. } => {}
            }
        }
    }
    let tags: BTreeMap<Vec<u8>, [u8; 16]> =
        shown.iter().map(|(key, value)| (key.clone(), super::oracle::tag(value))).collect();
    ensure!(followed == tags, "the events lead to another pinset");
    Ok(())
}
