//! Building snapshots. A snapshot is only a view of the store and the position of the last entry applied there. Nothing
//! is copied, as the pinset is on the disk already.

use super::{
    super::{
        codec,
        rows::{APPLIED, AppliedRow, damaged, read_row},
        snapshot::{ChunkSource, Chunks, SnapshotBody},
        type_config::{TypeConfig, alias},
    },
    failure::{StateMachineError, blocking},
};
use cluster_core::ports::datastore::{Datastore, Tree};
use openraft::RaftSnapshotBuilder;
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

pub(super) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub(super) type Snapshot = alias::SnapshotOf<TypeConfig, SnapshotBody>;

/// Whether openraft has built or installed a snapshot since startup. Until it has, the state machine must report that
/// there is no current snapshot.
#[derive(Debug, Default)]
pub(super) struct SnapshotBuilt(AtomicBool);

impl SnapshotBuilt {
    pub(super) fn note(&self) {
        self.0.store(true, Ordering::Release);
    }

    pub(super) fn is_noted(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

/// Builds snapshots. The cost does not depend on the size of the pinset.
pub struct SnapshotBuilder {
    store: Arc<dyn Datastore>,
    built: Arc<SnapshotBuilt>,
}

impl std::fmt::Debug for SnapshotBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotBuilder").field("built", &self.built).finish_non_exhaustive()
    }
}

impl SnapshotBuilder {
    pub(super) fn new(store: Arc<dyn Datastore>, built: Arc<SnapshotBuilt>) -> Self {
        Self { store, built }
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotBody;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let snapshot = take(self.store.clone()).await.map_err(io::Error::other)?;
        self.built.note();
        Ok(snapshot)
    }
}

/// Takes a snapshot of the pinset. The pins and the log position are read from the same view of the store, so they are
/// consistent.
pub(super) async fn take(store: Arc<dyn Datastore>) -> Result<Snapshot, StateMachineError> {
    blocking(move || {
        let view = store.long_snapshot()?;
        let row = view.get(Tree::RaftState, APPLIED)?;
        let applied = read_row(row, "applied", AppliedRow::decode)?.unwrap_or_default();
        let last_membership =
            codec::stored_membership(&applied.membership).ok_or_else(|| damaged("applied"))?;
        let meta = SnapshotMeta { last_log_id: applied.last.map(codec::log_id), last_membership };
        let chunks = Chunks::View(ChunkSource::new(Arc::from(view)));
        Ok(Snapshot {
            meta,
            snapshot: SnapshotBody { clock: applied.clock, cluster: applied.cluster, chunks },
        })
    })
    .await
}
