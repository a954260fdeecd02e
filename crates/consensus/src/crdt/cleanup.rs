//! Deletes more rows than fit into one batch: those below the floor, those of walks that a reconciliation has
//! replaced, or a follower's whole history. Each step is a batch that also stores how far the work is, so it goes on after a crash.

use super::floor::read_message;
use cluster_core::ports::datastore::{Snapshot, StoreError, Tree};
use prost::{Enumeration, Message};

pub(super) const KEY: &[u8] = b"crdt/chore";

/// What a cleanup does next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub(super) enum Phase {
    /// Delete the rows of the blocks that the dropped walks missed.
    MissingBlocks = 0,
    /// Delete the blocks that they fetched, whose ancestors nobody looks for any more. Their changes stay.
    FetchedBlocks = 1,
    /// Delete the tombstones below the floor. This needs the rows of their blocks, and so comes first.
    Tombstones = 2,
    /// Delete the blocks below the floor.
    Blocks = 3,
    /// Wait until the store has shrunk.
    Shrink = 4,
    /// Wait until the store has deleted its old files.
    Tidy = 5,
    /// Delete all elements. Their pins stay.
    Elements = 6,
}

/// The deleting that is under way.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Cleanup {
    #[prost(enumeration = "Phase", tag = "1")]
    phase: i32,
    /// The key at which the next step begins.
    #[prost(bytes = "vec", tag = "2")]
    pub(super) from: Vec<u8>,
    /// The dropped walks, in ascending order.
    #[prost(uint64, repeated, tag = "3")]
    pub(super) walks: Vec<u64>,
    /// Whether all of the history goes.
    #[prost(bool, tag = "4")]
    pub(super) is_reset: bool,
}

impl Cleanup {
    pub(super) fn pruning() -> Self {
        Self { phase: Phase::Tombstones.into(), ..Self::default() }
    }

    pub(super) fn dropping(walks: Vec<u64>) -> Self {
        Self { phase: Phase::MissingBlocks.into(), walks, ..Self::default() }
    }

    pub(super) fn resetting() -> Self {
        Self { is_reset: true, ..Self::dropping(Vec::new()) }
    }

    pub(super) fn read(view: &dyn Snapshot) -> Result<Option<Self>, StoreError> {
        read_message(view, Tree::Meta, KEY)
    }

    pub(super) fn drops_walks(&self) -> bool {
        self.is_reset || !self.walks.is_empty()
    }

    /// Returns whether rows are still being deleted.
    pub(super) fn deletes(&self) -> bool {
        self.tree().is_some()
    }

    pub(super) fn tree(&self) -> Option<Tree> {
        match self.phase() {
            Phase::MissingBlocks => Some(Tree::Frontier),
            Phase::FetchedBlocks | Phase::Blocks => Some(Tree::Merged),
            Phase::Tombstones => Some(Tree::Tombstones),
            Phase::Elements => Some(Tree::Elements),
            Phase::Shrink | Phase::Tidy => None,
        }
    }

    pub(super) fn next_phase(self) -> Option<Self> {
        let next = match self.phase() {
            Phase::MissingBlocks if self.is_reset => Phase::Elements,
            Phase::Elements => Phase::Tombstones,
            Phase::Tombstones if self.is_reset => Phase::FetchedBlocks,
            Phase::MissingBlocks => Phase::FetchedBlocks,
            Phase::Tombstones => Phase::Blocks,
            Phase::Blocks => Phase::Shrink,
            Phase::Shrink => Phase::Tidy,
            Phase::FetchedBlocks | Phase::Tidy => return None,
        };
        Some(Self { phase: next.into(), from: Vec::new(), ..self })
    }
}
