//! Sends one batch to the daemon, by `dag/import`.

use super::batch::Batch;
use crate::{
    answer::ImportLine,
    kubo::Kubo,
    lanes::Lane,
    rpc::{Deadline, MAX_BODY},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::ports::ipfs_connector::IpfsError;
use futures_util::{StreamExt, stream};
use std::{
    convert::Infallible,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How long the daemon may take to say whether it has a block.
const HAS_BLOCK_DEADLINE: Duration = Duration::from_secs(10);

impl Kubo {
    /// Imports a batch into the daemon, and pins the guard block that protects it from garbage collection.
    pub(super) async fn import(&self, batch: Batch) -> Result<(), IpfsError> {
        let path = format!("dag/import?allow-big-block=true&pin-roots={}&stats=true", batch.is_guarded());
        // The imports holding the permits may be blocked by a garbage collection, so wait up to `repogc_timeout`.
        let _turn = self.enter(Lane::Blocks, &path, Deadline::within(self.repogc_timeout)).await?;
        let (first, (blocks, bytes)) = (batch.guard(), batch.size());
        let sent = Arc::new(AtomicU64::new(0));
        let mut import = pin!(self.send_batch(&path, batch, sent.clone()));
        let give_up = Instant::now() + self.repogc_timeout;
        let mut has_begun = false;
        loop {
            let before = sent.load(Ordering::Relaxed);
            if let Ok(result) = timeout(self.request_timeout, &mut import).await {
                result?;
                break;
            }
            if sent.load(Ordering::Relaxed) > before {
                continue;
            }
            // The import made no progress. If the daemon lacks even the first block, a garbage collection may be
            // blocking it, so keep waiting. Otherwise allow just one more timeout period.
            match self.holds_block(first).await {
                Ok(begun) if !has_begun && Instant::now() < give_up => has_begun = begun,
                _ => return Err(self.rpc.too_late(&path, Deadline::within(self.request_timeout))),
            }
        }
        if let Some(metrics) = &self.metrics {
            metrics.blocks_added.inc_by(blocks);
            metrics.blocks_added_size.inc_by(bytes);
        }
        Ok(())
    }

    async fn send_batch(&self, path: &str, batch: Batch, sent: Arc<AtomicU64>) -> Result<(), IpfsError> {
        let is_guarded = batch.is_guarded();
        let count = batch.size().0 + u64::from(is_guarded);
        let boundary = format!("{:032x}", rand::random::<u128>());
        let head = format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"blocks.car\"\r\nContent-Type: application/octet-stream\r\n\r\n"
        );
        let end = format!("\r\n--{boundary}--\r\n");
        let pieces = std::iter::once(Bytes::from(head)).chain(batch.into_car()?).chain([Bytes::from(end)]);
        let pieces = stream::iter(pieces).map(move |piece| {
            sent.fetch_add(1, Ordering::Relaxed);
            Ok::<_, Infallible>(piece)
        });
        // No deadline here: the caller aborts the import if it stalls.
        let unlimited = Deadline::within(Duration::MAX);
        let content_type = format!("multipart/form-data; boundary={boundary}");
        let body = reqwest::Body::wrap_stream(pieces);
        let mut answer = self.rpc.send(path, unlimited, &content_type, body).await?;
        let (mut stored, mut pinned) = (None, !is_guarded);
        while let Some(line) = answer.next_line(unlimited).await? {
            let line: ImportLine = serde_json::from_slice(&line).map_err(|e| answer.bad(e.to_string()))?;
            if let Some(message) = line.message {
                return Err(answer.api(message));
            }
            if let Some(root) = line.root {
                if !root.pin_error_msg.is_empty() {
                    return Err(answer.api(root.pin_error_msg));
                }
                pinned = true;
            }
            stored = line.stats.map(|stats| stats.block_count).or(stored);
        }
        match stored {
            Some(stored) if stored == count && pinned => Ok(()),
            Some(stored) if stored == count => Err(answer.bad("it does not say that the blocks are pinned")),
            stored => Err(answer.bad(format!("it stored {} of {count} blocks", stored.unwrap_or(0)))),
        }
    }

    /// Returns whether the daemon has a block, without fetching it.
    pub(in crate::kubo) async fn holds_block(&self, cid: Cid) -> Result<bool, IpfsError> {
        let path = format!("block/stat?arg={cid}&offline=true");
        let deadline = Deadline::within(self.request_timeout.min(HAS_BLOCK_DEADLINE));
        let answered = match self.rpc.open(&path, deadline).await {
            Ok(answer) => answer.whole(deadline, MAX_BODY).await.map(drop),
            Err(error) => Err(error),
        };
        match answered {
            Ok(()) => Ok(true),
            Err(IpfsError::Api { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
