//! Stores a stream of blocks on the daemon, and keeps them from garbage collection until they are pinned
//! (reference/behaviour.md#blocks-on-their-way).

mod batch;
mod dag_guard;
mod given_up;
mod import;
mod keeping;
mod records;
mod shield;

pub(super) use given_up::GivenUp;
pub(super) use records::Records;

use super::Kubo;
use batch::{Batch, next_batch};
use cluster_core::{
    UnixMillis,
    ports::{
        BoxStream,
        content::{ContentBlock, UploadMessage, UploadRoots},
        ipfs_connector::IpfsError,
    },
};
use cluster_runtime::now;
use cluster_unixfs::cid_format::shorten;
use futures_util::{Stream, StreamExt, TryStreamExt, stream::FuturesUnordered};
use records::Record;
use std::{future::ready, pin::pin};

/// Maximum number of batches in flight per upload, so that the daemon can process some while it syncs another to disk.
const AT_ONCE: usize = 4;

impl Kubo {
    /// Stores a stream of blocks in batches. Each batch is protected from garbage collection before it is sent.
    pub(super) async fn put(&self, messages: BoxStream<'static, UploadMessage>) -> Result<(), IpfsError> {
        let record = self.kept.as_ref().map(Records::begin);
        let mut roots = UploadRoots::default();
        let blocks = messages.filter_map(|message| ready(roots.note(message))).fuse();
        let stored = self.put_batches(blocks, record.as_ref()).await.and_then(|()| roots.finish());
        match (&record, &stored) {
            (Some(record), Ok(roots)) => record.end(now(), roots).await?,
            // The daemon has refused, perhaps for lack of space. As an upload of long ago, this one is released next. If
            // that cannot be noted, it is released after the usual time.
            (Some(record), Err(IpfsError::Api { .. } | IpfsError::DiskFull { .. })) => {
                _ = record.end(UnixMillis(0), &[]).await
            }
            _ => {}
        }
        for root in stored?.iter().filter_map(shorten) {
            // Sending only fails if no running pin is subscribed, which is fine.
            _ = self.stored_roots.send(root);
        }
        Ok(())
    }

    async fn put_batches(
        &self,
        mut blocks: impl Stream<Item = ContentBlock> + Unpin,
        record: Option<&Record>,
    ) -> Result<(), IpfsError> {
        let mut imports = FuturesUnordered::new();
        loop {
            let mut next = pin!(next_batch(&mut blocks));
            let batch = loop {
                tokio::select! {
                    batch = &mut next => break batch,
                    Some(stored) = imports.next(), if !imports.is_empty() => stored?,
                }
            };
            let Some(batch) = batch else { break };
            imports.push(self.put_batch(batch, record));
            // Apply backpressure: read no more blocks until one of the in-flight batches is stored.
            while imports.len() >= AT_ONCE {
                imports.next().await.unwrap_or(Ok(()))?;
            }
        }
        imports.try_collect::<()>().await
    }

    async fn put_batch(&self, batch: Batch, record: Option<&Record>) -> Result<(), IpfsError> {
        // The daemon would pin the guard, refuse the blocks, and then fail each collection.
        if batch.has_blake3() && self.predates(crate::release::Release::BLAKE3).await {
            let cause = "this daemon is older than Kubo 0.15, and cannot store blocks with the hash blake3: upgrade it";
            return Err(self.rpc.bad_answer("version", cause));
        }
        let guard = record.map(|_| batch.guard()).transpose()?;
        if let Some((record, guard)) = record.zip(guard.as_ref()) {
            record.note(guard.cid).await?;
        }
        self.check_supported().await?;
        if let Some(guard) = guard {
            self.pin_guard(guard).await?;
        }
        self.import(batch).await
    }
}
