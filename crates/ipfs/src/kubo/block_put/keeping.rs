//! Removes the temporary pins that protect uploaded blocks from garbage collection.

use crate::kubo::Kubo;
use cluster_core::ports::{
    BoxFuture,
    ipfs_connector::IpfsError,
    kept_blocks::{KeptBlocks, KeptStream},
};

impl KeptBlocks for Kubo {
    fn ended(&self) -> BoxFuture<'_, Result<Vec<KeptStream>, IpfsError>> {
        Box::pin(async move {
            match &self.kept {
                Some(records) => records.ended().await,
                None => Ok(Vec::new()),
            }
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
