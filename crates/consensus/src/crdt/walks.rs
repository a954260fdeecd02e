//! Walks. A walk fetches all missing ancestors of a head that another peer announced.
//!
//! A peer may announce a head only if it can serve every block below it. So the head of another peer becomes one of
//! ours only when its walk ends. A walk starts at a block that has arrived, its *root*, and follows the links down to
//! blocks that are merged already.
//!
//! Each walk has a row that counts its missing blocks, and each missing block has a row with the ID of its walk. Both
//! are written in the same batch as the merged blocks, so after a crash every missing block is on record and the walk
//! can resume.
//!
//! Walks may meet. When walk A reaches a block of walk B, it leaves the block to B and waits until B ends
//! (`waits_for`). [`CrdtBackend::end_walks`] decides which walks are complete.
//!
//! A *first walk* is one that started while this peer had no heads: it fetches the pinset of the cluster for the first
//! time.

use super::{
    BlockId, CrdtBackend, CrdtOutput, MAX_OPEN_WALKS,
    rows::{MergedRow, OpenRemovalRow, WalkRow, encode_height},
};
use cluster_core::{
    pinset::{Staged, mutation::Mutation},
    ports::datastore::{StoreError, Tree},
};
use std::collections::BTreeSet;

impl CrdtBackend {
    /// Starts a walk that fetches `root` and its missing ancestors. Returns false if too many walks are in progress.
    /// Set `has_followers` if merged blocks already link to `root`, so that it does not become a head.
    fn start_walk(&mut self, staged: &mut Staged, root: BlockId, has_followers: bool) -> bool {
        if self.walks.len() >= MAX_OPEN_WALKS {
            return false;
        }
        let walk = self.take_walk_number(staged);
        let first = !has_followers && self.head_heights.is_empty() && self.walks.values().all(|w| w.first);
        let row = WalkRow { root: Some(root), missing: 1, first, has_followers, ..WalkRow::default() };
        staged.put_transient(Tree::Frontier, WalkRow::key(walk), row.encode());
        staged.put_transient(Tree::Frontier, WalkRow::missing_key(&root), WalkRow::encode_owner(walk));
        self.walks.insert(walk, row);
        true
    }

    /// Starts walks to repair the DAG. `lost` are merged blocks whose bytes are gone; `holes` are blocks that are
    /// linked to but were never merged. Until a lost block is fetched again, it counts as neither merged nor a head,
    /// because this peer cannot serve it.
    pub(super) fn fetch_missing(
        &mut self,
        mutation: &mut Mutation<'_>,
        lost: &[BlockId],
        holes: &[BlockId],
    ) -> Result<(), StoreError> {
        if !self.takes_blocks() || self.floor.exists() {
            return Ok(());
        }
        let mut fetch = Vec::new();
        for (id, is_lost) in lost.iter().map(|id| (id, true)).chain(holes.iter().map(|id| (id, false))) {
            let is_missed = mutation.staged.has(Tree::Frontier, &WalkRow::missing_key(id))?;
            if is_missed || mutation.staged.has(Tree::Merged, &id.0)? != is_lost {
                continue;
            }
            let was_head = self.head_heights.contains_key(id);
            if !self.start_walk(mutation.staged, *id, !was_head) {
                break;
            }
            if is_lost {
                let row = mutation.staged.get(Tree::Merged, &id.0)?;
                row.as_deref().and_then(MergedRow::decode).unwrap_or_default().remove(mutation, *id)?;
            }
            if was_head {
                self.drop_head(mutation.staged, *id);
            }
            fetch.push(*id);
        }
        if !fetch.is_empty() {
            self.outputs.push(CrdtOutput::Fetch(fetch));
        }
        Ok(())
    }

    /// Records that a block arrived, and returns the ID of the walk that fetched it. The block's `links` are added to
    /// that walk, unless they are already merged or belong to another walk. A block that no walk was waiting for is a
    /// new head and starts its own walk; returns `None` if too many are in progress.
    pub(super) fn step_walk(
        &mut self,
        staged: &mut Staged,
        id: BlockId,
        links: &[BlockId],
    ) -> Result<Option<u64>, StoreError> {
        let missing = WalkRow::missing_key(&id);
        let walk = match self.owner(staged, &missing)? {
            Some(walk) => walk,
            None => {
                if !self.start_walk(staged, id, false) {
                    return Ok(None);
                }
                self.next_walk - 1
            }
        };
        staged.delete(Tree::Frontier, missing);
        // In a chain of blocks, the one before has just reported this one as missing.
        if let [.., CrdtOutput::Fetch(reported), CrdtOutput::Taken(_)] = &mut self.outputs[..] {
            reported.retain(|missing| *missing != id);
        }
        let mut row = self.walks.get(&walk).cloned().unwrap_or_default();
        row.missing = row.missing.saturating_sub(1);
        let mut fetch = Vec::new();
        for link in links {
            if self.head_heights.contains_key(link) || self.walks.values().any(|w| w.root == Some(*link)) {
                row.covers.push(*link);
            }
            if let Some(merged) = staged.get(Tree::Merged, &link.0)?.as_deref().and_then(MergedRow::decode) {
                self.wait_for(&mut row, walk, merged.walk);
                continue;
            }
            let link_key = WalkRow::missing_key(link);
            match self.owner(staged, &link_key)? {
                Some(other) => self.wait_for(&mut row, walk, other),
                None => {
                    staged.put_transient(Tree::Frontier, link_key, WalkRow::encode_owner(walk));
                    row.missing += 1;
                    fetch.push(*link);
                }
            }
        }
        row.covers.sort_unstable();
        row.covers.dedup();
        staged.put(Tree::Frontier, WalkRow::key(walk), row.encode());
        self.walks.insert(walk, row);
        if !fetch.is_empty() {
            self.outputs.push(CrdtOutput::Fetch(fetch));
        }
        Ok(Some(walk))
    }

    /// Returns the walk that needs a missing block, given the key of the block's row.
    fn owner(&self, staged: &Staged, key: &[u8]) -> Result<Option<u64>, StoreError> {
        let row = if self.has_stored_walks || self.had_missing_blocks {
            staged.get(Tree::Frontier, key)?
        } else {
            staged.get_new(Tree::Frontier, key)
        };
        Ok(row.as_deref().and_then(WalkRow::decode_owner))
    }

    /// Makes `walk` wait for the walk `other`, unless `other` has already finished.
    fn wait_for(&self, row: &mut WalkRow, walk: u64, other: u64) {
        if other != walk && self.walks.contains_key(&other) && !row.waits_for.contains(&other) {
            row.waits_for.push(other);
        }
    }

    /// Ends every complete walk and makes its root a head.
    ///
    /// A walk is complete when it has no missing blocks and all walks in its `waits_for` are complete. These
    /// dependencies can form cycles, so walks cannot be finished one at a time. Instead, start with the set of walks
    /// that have no missing blocks, and repeatedly remove any walk that waits for one outside the set. The remaining
    /// walks finish together.
    pub(super) fn end_walks(&mut self, staged: &mut Staged) -> Result<(), StoreError> {
        let mut ending: BTreeSet<u64> =
            self.walks.iter().filter(|(_, row)| row.missing == 0).map(|(walk, _)| *walk).collect();
        loop {
            let open: BTreeSet<u64> =
                self.walks.keys().filter(|walk| !ending.contains(walk)).copied().collect();
            let before = ending.len();
            ending.retain(|walk| self.walks[walk].waits_for.iter().all(|other| !open.contains(other)));
            if ending.len() == before {
                break;
            }
        }
        let mut roots = Vec::new();
        let mut covered = BTreeSet::new();
        for walk in ending {
            let Some(row) = self.walks.remove(&walk) else { continue };
            staged.delete(Tree::Frontier, WalkRow::key(walk));
            covered.extend(row.covers);
            roots.extend(row.root.filter(|_| !row.has_followers));
            self.urgent = true;
        }
        for root in roots {
            let merged = staged.get(Tree::Merged, &root.0)?.as_deref().and_then(MergedRow::decode);
            let height = merged.map_or(0, |row| row.stamp.priority);
            self.head_heights.insert(root, height);
            staged.put(Tree::Heads, root.0.to_vec(), encode_height(height));
        }
        // Remove superseded heads only after adding all new heads, since one new head may be an ancestor of another.
        for head in covered {
            if self.head_heights.remove(&head).is_some() {
                staged.delete(Tree::Heads, head.0.to_vec());
            }
        }
        self.end_unfinished_by_blocks(staged)?;
        // Once the initial fetch of the DAG is complete, no more elements can turn up for earlier unpins to remove, so
        // the `OpenRemovalRow`s can be deleted.
        if !self.walks.values().any(|walk| walk.first) {
            self.walk_stalled = false;
            if std::mem::take(&mut self.open_removals) {
                for (key, _) in staged.prefix(Tree::Frontier, OpenRemovalRow::PREFIX)? {
                    staged.delete(Tree::Frontier, key);
                }
            }
        }
        Ok(())
    }

    /// Removes a head that no other head is known to link to. The next block of this peer may then not descend from its
    /// last one, so it begins a new run.
    pub(super) fn drop_head(&mut self, staged: &mut Staged, head: BlockId) {
        self.head_heights.remove(&head);
        staged.delete(Tree::Heads, head.0.to_vec());
        self.run = self.run.map(|run| run.wrapping_add(1));
    }

    /// Returns whether an earlier unpin applies to the elements that `walk` finds. `heads` are the heads known when the
    /// unpin was accepted; `walk` must start at one of them and be part of the initial fetch of the DAG.
    pub(super) fn finds_below(&self, walk: u64, heads: &[BlockId]) -> bool {
        let root = self.walks.get(&walk).filter(|walk| walk.first).and_then(|walk| walk.root);
        root.is_some_and(|root| heads.contains(&root))
    }
}
