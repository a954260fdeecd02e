//! Helpers for injecting faults into an in-memory store.

use cluster_core::ports::datastore::{Batch, Datastore, Durability, Snapshot, StoreError};
use cluster_datastore::MemoryStore;
use std::path::Path;

/// The store methods that a test can override to inject a fault. By default they delegate to `inner()`.
pub(super) trait Disk: Send + Sync + 'static {
    fn inner(&self) -> &MemoryStore;

    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        self.inner().commit(batch, durability)
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.inner().sync()
    }
}

/// Adapts a [`Disk`] to the `Datastore` trait.
pub(super) struct OnDisk<D>(pub(super) D);

impl<D: Disk> Datastore for OnDisk<D> {
    fn engine(&self) -> &'static str {
        self.0.inner().engine()
    }
    fn folder(&self) -> &Path {
        self.0.inner().folder()
    }
    fn snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.0.inner().snapshot()
    }
    fn long_snapshot(&self) -> Result<Box<dyn Snapshot>, StoreError> {
        self.0.inner().long_snapshot()
    }
    fn commit(&self, batch: Batch, durability: Durability) -> Result<(), StoreError> {
        self.0.commit(batch, durability)
    }
    fn sync(&self) -> Result<(), StoreError> {
        self.0.sync()
    }
    fn recover(&self) -> Result<(), StoreError> {
        self.0.inner().recover()
    }
    fn disk_usage(&self) -> Result<u64, StoreError> {
        self.0.inner().disk_usage()
    }
    fn is_compacting(&self) -> bool {
        false
    }
    fn tidy(&self) -> Result<(), StoreError> {
        Ok(())
    }
    fn close(&self) -> Result<(), StoreError> {
        self.0.inner().close()
    }
}
