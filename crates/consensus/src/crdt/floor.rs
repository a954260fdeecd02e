//! What a peer remembers of the pruned history (internals/adr/0021-set-reconciliation-and-history-pruning.md).

use super::{
    BlockId, MAX_OPEN_WALKS,
    rows::{MergedRow, Stamp, WalkRow, max_priority, next_walk},
};
use cluster_core::{
    UnixMillis,
    pinset::Staged,
    ports::datastore::{Cursor, Datastore, MAX_PAGE, Snapshot, StoreError, Tree},
};
use prost::Message;
use std::collections::BTreeMap;

const KEY: &[u8] = b"crdt/floor";

/// The line below which the history is pruned. A peer has the changes of all blocks that its floor covers. So an element
/// of such a block that the peer lacks was removed, and needs no tombstone to stay so.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Floor {
    /// How often the history was pruned.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// When it was last pruned, in milliseconds since 1970. Nothing but the time of the next pruning depends on this.
    #[prost(uint64, tag = "2")]
    pub time: u64,
    /// Blocks without a run are pruned up to this priority. Their rows in [`Tree::Merged`] stay, because nothing else
    /// tells them from blocks that have not arrived.
    #[prost(uint64, tag = "3")]
    pub height: u64,
    /// For each run, the priority of its last pruned block.
    #[prost(btree_map = "fixed64, uint64", tag = "4")]
    pub runs: BTreeMap<u64, u64>,
    /// For each run, the first bytes of that block's ID. An old floor has none.
    #[prost(btree_map = "fixed64, fixed64", tag = "5")]
    pub tips: BTreeMap<u64, u64>,
}

impl Floor {
    /// Reads the floor of a store.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        Ok(read_message(view, Tree::Meta, KEY)?.unwrap_or_default())
    }

    pub(super) fn stage(&self, staged: &mut Staged) {
        staged.put(Tree::Meta, KEY.to_vec(), self.encode_to_vec());
    }

    /// Returns the floor that prunes all blocks in `cut`.
    ///
    /// # Errors
    /// When the store fails.
    pub fn over(cut: &Cut, store: &dyn Datastore, now: UnixMillis) -> Result<Self, StoreError> {
        let old = Self::read(&*store.snapshot()?)?;
        let mut floor = Self { number: old.number + 1, time: now.0, ..old };
        let mut cursor = Cursor::all(Tree::Merged);
        while !cursor.is_done() {
            let rows = cursor.next_page(store, MAX_PAGE)?;
            let rows =
                rows.iter().filter_map(|(id, row)| BlockId::from_slice(id).zip(MergedRow::decode(row)));
            for (id, row) in rows.filter(|(_, row)| cut.includes(row)) {
                floor.raise(row.stamp, Some(id.short()));
            }
        }
        Ok(floor)
    }

    fn raise(&mut self, stamp: Stamp, tip: Option<u64>) {
        self.height = self.height.max(stamp.priority);
        if let Some(run) = stamp.run.filter(|_| !self.covers(stamp)) {
            self.runs.insert(run, stamp.priority);
            self.tips.remove(&run);
            self.tips.extend(tip.map(|tip| (run, tip)));
        }
    }

    /// Makes this floor prune all that `other` does.
    pub(super) fn merge(&mut self, other: &Self) {
        // The time is that of the later pruning, so one that a wrong clock wrote does not stay.
        (self.number, self.time) = (self.number, self.time).max((other.number, other.time));
        self.height = self.height.max(other.height);
        for (&run, &priority) in &other.runs {
            self.raise(Stamp { priority, run: Some(run) }, other.tips.get(&run).copied());
        }
    }

    /// Returns whether the history was ever pruned.
    pub fn exists(&self) -> bool {
        self.number > 0
    }

    /// Returns whether the block with this stamp is pruned, which proves that this peer has seen it.
    pub fn covers(&self, stamp: Stamp) -> bool {
        stamp.run.and_then(|run| self.runs.get(&run)).is_some_and(|last| stamp.priority <= *last)
    }

    /// Returns whether the bytes of a merged block with this stamp are to go.
    pub(super) fn prunes(&self, stamp: Stamp) -> bool {
        self.covers(stamp) || (self.exists() && stamp.run.is_none() && stamp.priority <= self.height)
    }

    /// Returns a number by which two peers can tell whether their floors differ.
    pub(super) fn digest(&self) -> u64 {
        BlockId::of(&Self { tips: BTreeMap::new(), ..self.clone() }.encode_to_vec()).short()
    }
}

/// The blocks that a peer had at one moment, with all their ancestors. They can be told from later ones at any time, so
/// nobody has to hold a snapshot of the store.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Cut {
    /// The greatest priority. The blocks that the peer wrote later have greater ones.
    #[prost(uint64, tag = "1")]
    pub max_priority: u64,
    /// The number of the next walk. The blocks that arrived later have this one or greater ones.
    #[prost(uint64, tag = "2")]
    pub next_walk: u64,
    /// The walks that had not ended, in ascending order.
    #[prost(uint64, repeated, tag = "3")]
    pub open_walks: Vec<u64>,
}

impl Cut {
    /// Reads the present cut.
    ///
    /// # Errors
    /// When the store fails.
    pub fn read(view: &dyn Snapshot) -> Result<Self, StoreError> {
        let walks = view.prefix(Tree::Frontier, WalkRow::PREFIX, MAX_OPEN_WALKS)?;
        let open_walks =
            walks.iter().filter_map(|(key, _)| key.last_chunk().copied().map(u64::from_be_bytes));
        Ok(Self {
            max_priority: max_priority(view)?,
            next_walk: next_walk(view)?,
            open_walks: open_walks.collect(),
        })
    }

    pub(super) fn includes(&self, row: &MergedRow) -> bool {
        row.stamp.priority <= self.max_priority
            && row.walk < self.next_walk
            && self.open_walks.binary_search(&row.walk).is_err()
    }
}

/// Reads a row that is a protobuf message. One that cannot be decoded is an error: to take it for missing could bring
/// back removed pins.
pub(super) fn read_message<M: Message + Default>(
    view: &dyn Snapshot,
    tree: Tree,
    key: &[u8],
) -> Result<Option<M>, StoreError> {
    let decoded = view.get(tree, key)?.map(|row| M::decode(&row[..])).transpose();
    decoded.map_err(|error| StoreError::Damaged {
        path: format!("the row {}", key.escape_ascii()).into(),
        detail: error.to_string(),
    })
}
