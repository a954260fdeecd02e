//! Runs openraft's storage test suite against every storage engine.

use super::{
    super::{RaftLogStore, RaftStateMachine, TypeConfig},
    peer::Peer,
};
use cluster_core::ports::datastore::Datastore;
use cluster_datastore::{DEFAULT_MEMORY_BUDGET, FjallStore, MemoryStore, OpenError, SledStore};
use openraft::{
    StorageError,
    testing::log::{StoreBuilder, Suite},
};
use std::{path::Path, sync::Arc};
use tempfile::TempDir;

struct Memory;

impl StoreBuilder<TypeConfig, RaftLogStore, RaftStateMachine, ()> for Memory {
    async fn build(&self) -> Result<((), RaftLogStore, RaftStateMachine), StorageError<TypeConfig>> {
        let (log, machine) = Peer::open(Arc::new(MemoryStore::new())).await.into_parts();
        Ok(((), log, machine))
    }
}

/// Opens a store that uses an on-disk storage engine.
struct OnDisk(fn(&Path) -> Result<Arc<dyn Datastore>, OpenError>);

impl StoreBuilder<TypeConfig, RaftLogStore, RaftStateMachine, TempDir> for OnDisk {
    async fn build(&self) -> Result<(TempDir, RaftLogStore, RaftStateMachine), StorageError<TypeConfig>> {
        let folder = tempfile::tempdir().unwrap();
        let (log, machine) = Peer::open((self.0)(folder.path()).unwrap()).await.into_parts();
        Ok((folder, log, machine))
    }
}

#[tokio::test(start_paused = true)]
async fn the_memory_engine_keeps_openrafts_suite() {
    Suite::test_all(Memory).await.unwrap();
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_fjall_engine_keeps_openrafts_suite() {
    let open = |folder: &Path| Ok(Arc::new(FjallStore::open(folder, DEFAULT_MEMORY_BUDGET)?) as _);
    Suite::test_all(OnDisk(open)).await.unwrap();
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_sled_engine_keeps_openrafts_suite() {
    let open = |folder: &Path| Ok(Arc::new(SledStore::open(folder, DEFAULT_MEMORY_BUDGET)?) as _);
    Suite::test_all(OnDisk(open)).await.unwrap();
}
