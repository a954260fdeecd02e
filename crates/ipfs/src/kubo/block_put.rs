//! Stores a stream of blocks on the daemon, and keeps them from garbage collection until they are pinned
//! (reference/behaviour.md#blocks-on-their-way).

mod batch;
mod import;
mod keeping;
mod records;

pub(super) use records::Records;

use super::Kubo;
use batch::{Batch, next_batch};
use cluster_core::ports::{
    BoxStream,
    ipfs_connector::{ContentBlock, IpfsError},
};
use futures_util::{StreamExt, TryStreamExt, stream::FuturesUnordered};
use records::Record;
use std::pin::{Pin, pin};

/// Maximum number of batches in flight per upload, so that the daemon can process some while it syncs another to disk.
const AT_ONCE: usize = 4;

impl Kubo {
    /// Stores a stream of blocks in batches. Each batch is protected from garbage collection before it is sent.
    pub(super) async fn put(&self, blocks: BoxStream<'static, ContentBlock>) -> Result<(), IpfsError> {
        let mut blocks = blocks.peekable();
        if Pin::new(&mut blocks).peek().await.is_none() {
            return Err(IpfsError::NoBlocks);
        }
        let (mut last, record) = (None, self.kept.as_ref().map(Records::begin));
        let mut imports = FuturesUnordered::new();
        loop {
            let mut next = pin!(next_batch(&mut blocks, &mut last));
            let batch = loop {
                tokio::select! {
                    batch = &mut next => break batch,
                    Some(stored) = imports.next(), if !imports.is_empty() => stored?,
                }
            };
            let Some(batch) = batch else { break };
            imports.push(self.put_batch(batch, record.as_ref()));
            // Apply backpressure: read no more blocks until one of the in-flight batches is stored.
            while imports.len() >= AT_ONCE {
                imports.next().await.unwrap_or(Ok(()))?;
            }
        }
        imports.try_collect::<()>().await?;
        if let Some(record) = &record {
            record.end(last).await?;
        }
        if let Some(root) = last {
            // Sending only fails if no running pin is subscribed, which is fine.
            _ = self.stored_roots.send(root);
        }
        Ok(())
    }

    async fn put_batch(&self, batch: Batch, record: Option<&Record>) -> Result<(), IpfsError> {
        if let Some(record) = record {
            let guard = batch.guard()?;
            record.note(guard.cid).await?;
            self.pin_guard(guard).await?;
        }
        self.import(batch).await
    }
}
