//! The rows of recent commits, with the old versions that open snapshots may need.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

/// A row's value, or `None` if the row was deleted or never existed.
pub(super) type Value = Option<Arc<[u8]>>;

/// The versions of a row, oldest first, each with the number of the commit that wrote it. Number 0 is the value that
/// sled held when the row entered the overlay.
type History = Vec<(u64, Value)>;

/// A row written or deleted by a commit.
pub(super) struct StagedRow {
    pub(super) key: Arc<[u8]>,
    pub(super) value: Value,
    /// The row's current value in sled. Only needed if [`Recent`] does not have the key yet.
    pub(super) before: Option<Value>,
}

/// A pending write to sled.
pub(super) struct Change {
    pub(super) key: Arc<[u8]>,
    /// Length of the value currently stored in sled for this key, if any.
    pub(super) before: Option<usize>,
    pub(super) value: Value,
}

/// An in-memory overlay whose rows shadow sled's. It hides partially applied batches from readers, provides snapshots
/// (which sled lacks), and buffers lazy commits until the next flush.
#[derive(Default)]
pub(super) struct Recent {
    rows: BTreeMap<Arc<[u8]>, History>,
    /// The commit number and row key of each write, oldest first.
    order: VecDeque<(u64, Arc<[u8]>)>,
    /// Number of the last commit.
    latest: u64,
    /// Number of the latest commit visible to new snapshots.
    visible: u64,
    /// Number of the last commit durably written to sled.
    written: u64,
    /// Size in bytes of the commits not yet written to sled.
    pending: usize,
}

impl Recent {
    /// Returns the number of the latest commit visible to new snapshots.
    pub(super) fn visible(&self) -> u64 {
        self.visible
    }

    /// Returns the size in bytes of the commits not yet written to sled.
    pub(super) fn pending_bytes(&self) -> usize {
        self.pending
    }

    /// Returns whether the overlay has any version of `key`.
    pub(super) fn has(&self, key: &[u8]) -> bool {
        self.rows.contains_key(key)
    }

    /// Adds `rows` as a new commit, which stays invisible to snapshots until `show` is called.
    pub(super) fn stage(&mut self, rows: Vec<StagedRow>) {
        self.latest += 1;
        for StagedRow { key, value, before } in rows {
            self.pending += key.len() + value.as_ref().map_or(0, |value| value.len());
            let history = self.rows.entry(Arc::clone(&key)).or_default();
            if let Some(before) = before
                && history.is_empty()
            {
                history.push((0, before));
            }
            history.push((self.latest, value));
            self.order.push_back((self.latest, key));
        }
    }

    /// Makes all commits visible to new snapshots.
    pub(super) fn show(&mut self) {
        self.visible = self.latest;
    }

    /// Returns the writes needed to bring sled up to date with the overlay.
    pub(super) fn changes(&self) -> Vec<Change> {
        let waiting = self.order.iter().rev().take_while(|(number, _)| *number > self.written);
        let keys: BTreeMap<&Arc<[u8]>, ()> = waiting.map(|(_, key)| (key, ())).collect();
        let change = |key: &Arc<[u8]>| {
            let history = self.rows.get(key)?;
            let held = history.iter().rev().find(|(number, _)| *number <= self.written);
            let before = held.and_then(|(_, value)| value.as_ref()).map(|value| value.len());
            let (_, value) = history.last()?;
            Some(Change { key: Arc::clone(key), before, value: value.clone() })
        };
        keys.into_keys().filter_map(change).collect()
    }

    /// Records that all commits have been written to sled.
    pub(super) fn written(&mut self) {
        self.written = self.latest;
        self.pending = 0;
    }

    /// Discards row versions that are already written to sled and that no snapshot needs. `oldest` is the commit number
    /// of the oldest open snapshot.
    pub(super) fn prune(&mut self, oldest: u64) {
        let limit = oldest.min(self.written).min(self.visible);
        while let Some((number, _)) = self.order.front()
            && *number <= limit
        {
            let Some((_, key)) = self.order.pop_front() else { break };
            let Some(history) = self.rows.get_mut(&key) else { continue };
            let first = history.partition_point(|(number, _)| *number <= limit).saturating_sub(1);
            history.drain(..first);
            if history.len() == 1 {
                self.rows.remove(&key);
            }
        }
    }

    /// Returns a row as of commit `at`, or `None` if this overlay lacks it and the caller must read it from sled.
    pub(super) fn get(&self, key: &[u8], at: u64) -> Option<&Value> {
        visible(self.rows.get(key)?, at)
    }

    /// Iterates over the rows between two bounds as of commit `at`. The lower bound must not be above the upper one.
    pub(super) fn range<'a>(
        &'a self,
        from: Bound<&'a [u8]>,
        to: Bound<&'a [u8]>,
        at: u64,
    ) -> impl DoubleEndedIterator<Item = (&'a [u8], &'a Value)> {
        let rows = self.rows.range::<[u8], _>((from, to));
        rows.filter_map(move |(key, history)| Some((&**key, visible(history, at)?)))
    }

    /// Returns the number of rows in the overlay.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }
}

fn visible(history: &History, at: u64) -> Option<&Value> {
    history.iter().rev().find(|(number, _)| *number <= at).map(|(_, value)| value)
}

#[cfg(test)]
mod tests;
