//! Removes the temporary pins that protect uploaded blocks from garbage collection.

use super::batch::{DAG_CBOR, GUARD_MARK};
use crate::kubo::Kubo;
use cluster_core::{
    inventory::KuboState,
    ports::{
        BoxFuture,
        ipfs_connector::IpfsError,
        kept_blocks::{KeptBlocks, KeptStream},
    },
};
use cluster_unixfs::LongCid;

impl KeptBlocks for Kubo {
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
            Ok(block.is_some_and(|block| block.get(3..3 + GUARD_MARK.len()) == Some(GUARD_MARK.as_bytes())))
        })
    }

    fn release<'a>(&'a self, stream: &'a KeptStream) -> BoxFuture<'a, Result<(), IpfsError>> {
        Box::pin(async move {
            let Some(records) = &self.kept else { return Ok(()) };
            for guard in records.guards(&stream.id).await? {
                self.unpin_own(guard).await?;
            }
            records.remove(&stream.id).await
        })
    }
}
