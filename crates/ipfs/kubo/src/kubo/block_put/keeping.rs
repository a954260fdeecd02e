//! Removes the temporary pins that protect uploaded blocks from garbage collection.

use super::{
    Records,
    batch::{DAG_CBOR, is_guard},
};
use crate::kubo::Kubo;
use cluster_core::{
    PinDepth,
    inventory::KuboState,
    ports::{
        BoxFuture,
        ipfs_connector::{IpfsError, IpfsPinStatus},
        kept_blocks::{KeptBlocks, KeptStream},
    },
};
use cluster_unixfs::LongCid;
use futures_util::TryStreamExt;

impl Kubo {
    /// Records the guards among the daemon's pins that no record lists.
    async fn record_guards(&self, records: &Records) -> Result<(), IpfsError> {
        let record = records.begin();
        let mut pins = self.list_pins(IpfsPinStatus::Recursive);
        let mut candidates = Vec::new();
        while let Some(pin) = pins.try_next().await? {
            // The listing would time out while blocks are read.
            candidates.extend((pin.cid.codec() == DAG_CBOR).then(|| pin.cid.to_bytes()));
        }
        // Only now, because a guard is recorded before it is pinned.
        let listed = records.all_guards().await?;
        for cid in candidates {
            let Ok(cid) = LongCid::try_from(cid) else { continue };
            if !listed.contains(&cid.to_string()) && self.is_guard(cid).await? {
                record.note(cid).await?;
            }
        }
        records.mark_complete().await
    }
}

impl KeptBlocks for Kubo {
    fn find_unlisted(&self) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(async move {
            match &self.kept {
                Some(records) if records.may_be_incomplete() => self.record_guards(records).await,
                _ => Ok(()),
            }
        })
    }

    fn ended(&self) -> BoxFuture<'_, Result<Vec<KeptStream>, IpfsError>> {
        Box::pin(async move {
            match &self.kept {
                Some(records) => records.ended().await,
                None => Ok(Vec::new()),
            }
        })
    }

    fn kubo_state(&self) -> BoxFuture<'_, Result<KuboState, IpfsError>> {
        Box::pin(self.own_state())
    }

    fn would_block_collection(&self) -> BoxFuture<'_, bool> {
        Box::pin(self.is_pinning())
    }

    fn is_guard(&self, pin: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(async move {
            let block = if pin.codec() == DAG_CBOR { self.read_block(pin).await? } else { None };
            Ok(block.is_some_and(|block| is_guard(&block)))
        })
    }

    fn release<'a>(&'a self, stream: &'a KeptStream) -> BoxFuture<'a, Result<(), IpfsError>> {
        Box::pin(self.release_guards(&stream.id))
    }

    fn spare_foreign_blocks<'a>(
        &'a self,
        collection: BoxFuture<'a, bool>,
    ) -> BoxFuture<'a, Result<(), IpfsError>> {
        self.shield_during(collection)
    }
}

impl Kubo {
    pub(super) async fn release_guards(&self, upload: &str) -> Result<(), IpfsError> {
        let Some(records) = &self.kept else { return Ok(()) };
        for guard in records.guards(upload).await? {
            self.unpin_own(guard).await?;
            self.note_given_up(guard, PinDepth::RECURSIVE).await;
        }
        records.remove(upload).await
    }
}
