//! Checks local reads: a peer must never return an older state than it returned earlier, and all peers must have the
//! same pinset at the same Raft log index.

use super::history::Name;
use anyhow::{Context, Result, ensure};
use cluster_consensus::raft::AppliedRow;
use cluster_core::{
    PinKey,
    pinset::read,
    ports::{
        consensus::Etag,
        datastore::{Cursor, Datastore, Row, Snapshot, Tree},
    },
};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

/// The state of a peer's store at one point in time.
#[derive(Debug, Clone)]
pub(super) struct Seen {
    /// The name and ETag of each pin.
    pub(super) pins: Vec<Option<(Name, Etag)>>,
    /// The last applied log index and a digest of the replicated rows; `None` while a Raft snapshot is being installed.
    place: Option<(u64, [u8; 32])>,
    is_installing: bool,
}

/// Keys of rows in `RaftState` (`docs/internals/adr/0008-raft-on-openraft-and-the-datastore.md`).
pub(super) const APPLIED: &[u8] = b"applied";
pub(super) const CLUSTER: &[u8] = b"cluster";
pub(super) const INSTALLING: &[u8] = b"installing";

/// Reads the pins in `keys` and the applied log index from a single consistent view of `store`.
pub(super) fn look(store: &dyn Datastore, keys: &[PinKey]) -> Result<Seen> {
    let view = store.snapshot()?;
    let mut pins = Vec::new();
    for key in keys {
        let pin = read::pin(&*view, key)?;
        let name = |name: &str| {
            name.parse().with_context(|| format!("a pin has the name {name:?}, which no client gave it"))
        };
        pins.push(match pin {
            Some((pin, etag)) => Some((name(&pin.options.name)?, etag)),
            None => None,
        });
    }
    let is_installing = view.get(Tree::RaftState, INSTALLING)?.is_some();
    let applied = view.get(Tree::RaftState, APPLIED)?;
    let applied = applied
        .map(|row| AppliedRow::decode(&row).context("the row about the last applied entry cannot be decoded"))
        .transpose()?;
    let last = applied.and_then(|row| row.last).filter(|_| !is_installing);
    let place = match last {
        Some(last) => Some((last.index, digest(&*view)?)),
        None => None,
    };
    Ok(Seen { pins, place, is_installing })
}

fn digest(view: &dyn Snapshot) -> Result<[u8; 32]> {
    let mut digest = Sha256::new();
    for tree in [Tree::Pins, Tree::Requests, Tree::Tables] {
        let mut from = None::<Vec<u8>>;
        loop {
            let start = from.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
            let page = view.page(tree, start, Bound::Unbounded, 1024)?;
            let Some((last, _)) = page.last() else { break };
            from = Some(last.clone());
            for part in page.iter().flat_map(|(key, row)| [key, row]) {
                digest.update((part.len() as u64).to_be_bytes());
                digest.update(part);
            }
        }
    }
    Ok(digest.finalize().into())
}

/// Returns the store rows that Raft replicates, which must be identical on all members.
pub(super) fn replicated(store: &dyn Datastore) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for tree in [Tree::Pins, Tree::Requests, Tree::Tables] {
        let mut cursor = Cursor::all(tree);
        while !cursor.is_done() {
            rows.extend(cursor.next_page(store, 1024)?);
        }
    }
    Ok(rows)
}

/// The names that one peer has returned to readers for one pin.
#[derive(Debug, Default)]
struct Pin {
    last: Option<Name>,
    /// The pin's former names. Names are never reused, so seeing one again means that the read was stale.
    gone: BTreeSet<Name>,
}

impl Pin {
    fn show(&mut self, name: Option<Name>) -> Result<()> {
        if let Some(name) = name {
            ensure!(!self.gone.contains(&name), "it showed the old name {name} again after {:?}", self.last);
        }
        if let Some(before) = self.last.filter(|before| Some(*before) != name) {
            self.gone.insert(before);
        }
        self.last = name;
        Ok(())
    }
}

#[derive(Debug, Default)]
struct Known {
    pins: BTreeMap<(usize, usize), Pin>,
    /// The latest applied log index observed on each peer.
    places: BTreeMap<usize, u64>,
    /// For each log index, the digest of the replicated rows and the peer on which it was first observed.
    digests: BTreeMap<u64, ([u8; 32], usize)>,
}

/// The results of earlier local reads on all peers, against which new reads are checked.
#[derive(Default)]
pub(super) struct Shown(Mutex<Known>);

impl Shown {
    /// Checks and records the result of a local read on a peer that is ready to serve reads.
    ///
    /// # Errors
    /// If an earlier read on this peer saw a newer state, or another peer had a different pinset at the same log index.
    pub(super) fn show(&self, peer: usize, seen: &Seen) -> Result<()> {
        ensure!(!seen.is_installing, "peer {peer} shows a pinset while a snapshot is being installed");
        let mut known = self.0.lock();
        for (key, pin) in seen.pins.iter().enumerate() {
            let name = pin.as_ref().map(|(name, _)| *name);
            let shown = known.pins.entry((peer, key)).or_default().show(name);
            shown.with_context(|| format!("reads of pin {key} at peer {peer} go back to an older state"))?;
        }
        let Some((index, _)) = seen.place else { return Ok(()) };
        let before = known.places.insert(peer, index);
        let is_later = before.is_none_or(|before| before <= index);
        ensure!(is_later, "reads at peer {peer} go back from index {before:?} of the log to {index}");
        known.compare(peer, seen)
    }

    /// Compares a peer's store with the other peers' stores. The peer need not be ready to serve reads.
    ///
    /// # Errors
    /// If another peer had a different pinset at the same log index.
    pub(super) fn compare(&self, peer: usize, seen: &Seen) -> Result<()> {
        self.0.lock().compare(peer, seen)
    }

    /// Returns the name that pin `key` had in the last local read on `peer`.
    pub(super) fn last(&self, peer: usize, key: usize) -> Option<Name> {
        self.0.lock().pins.get(&(peer, key)).and_then(|pin| pin.last)
    }

    /// Records that `peer` acknowledged a change to a client. Later reads on that peer must return neither `gone` (the
    /// pin's name before the change) nor a state older than `seen` (the store at the time of the acknowledgement).
    ///
    /// # Errors
    /// As [`Shown::compare`].
    pub(super) fn acknowledge(&self, peer: usize, key: usize, gone: Option<Name>, seen: &Seen) -> Result<()> {
        let mut known = self.0.lock();
        let pin = known.pins.entry((peer, key)).or_default();
        pin.gone.extend(gone);
        pin.last = pin.last.filter(|last| Some(*last) != gone);
        if let Some((index, _)) = seen.place {
            let place = known.places.entry(peer).or_default();
            *place = index.max(*place);
        }
        known.compare(peer, seen)
    }

    /// Discards the read history of a peer whose disk was wiped.
    pub(super) fn forget(&self, peer: usize) {
        let mut known = self.0.lock();
        known.pins.retain(|(number, _), _| *number != peer);
        known.places.remove(&peer);
    }
}

impl Known {
    fn compare(&mut self, peer: usize, seen: &Seen) -> Result<()> {
        let Some((index, digest)) = seen.place else { return Ok(()) };
        let (known, first) = *self.digests.entry(index).or_insert((digest, peer));
        ensure!(known == digest, "peers {first} and {peer} differ at index {index} of the log");
        Ok(())
    }
}
