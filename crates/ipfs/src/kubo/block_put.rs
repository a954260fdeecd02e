//! Stores a stream of blocks on the daemon, and keeps them from garbage collection until they are pinned
//! (reference/behaviour.md#blocks-on-their-way).

mod batch;
mod import;
mod keeping;
mod records;

pub(super) use records::Records;

use super::Kubo;
use batch::next_batch;
use cluster_core::ports::{
    BoxStream,
    ipfs_connector::{ContentBlock, IpfsError},
};
use futures_util::{StreamExt, TryStreamExt, stream::FuturesUnordered};
use std::pin::{Pin, pin};

/// Maximum number of batches in flight per upload, so that the daemon can process some while it syncs another to disk.
const AT_ONCE: usize = 4;

impl Kubo {
    /// Stores a stream of blocks in batches. Each batch is fully buffered before it is sent, so that a slow uploader
    /// cannot hold a request open and thereby block the daemon's garbage collection.
    pub(super) async fn put(&self, blocks: BoxStream<'static, ContentBlock>) -> Result<(), IpfsError> {
        let mut blocks = blocks.peekable();
        if Pin::new(&mut blocks).peek().await.is_none() {
            return Err(IpfsError::NoBlocks);
        }
        let (mut last, mut record) = (None, self.kept.as_ref().map(Records::begin));
        let mut imports = FuturesUnordered::new();
        loop {
            let mut next = pin!(next_batch(&mut blocks, &mut last));
            let batch = loop {
                tokio::select! {
                    batch = &mut next => break batch,
                    Some(stored) = imports.next(), if !imports.is_empty() => stored?,
                }
            };
            let Some(mut batch) = batch else { break };
            if let Some(record) = &mut record {
                batch = batch.guarded()?;
                record.note(batch.guard()).await?;
            }
            imports.push(self.import(batch));
            // Apply backpressure: read no more blocks until one of the in-flight batches is stored.
            while imports.len() >= AT_ONCE {
                imports.next().await.unwrap_or(Ok(()))?;
            }
        }
        imports.try_collect::<()>().await?;
        if let Some(record) = record {
            record.end(last).await?;
        }
        if let Some(root) = last {
            // Sending only fails if no running pin is subscribed, which is fine.
            _ = self.stored_roots.send(root);
        }
        Ok(())
    }
}
