//! Sends one batch to the daemon: first its guard block, then its content.

use super::batch::Batch;
use crate::{
    answer::{BlockPutAnswer, ImportLine},
    kubo::Kubo,
    lanes::Lane,
    rpc::{Deadline, MAX_BODY},
};
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_unixfs::Block;
use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::timeout;

/// All versions know `format`. go-ipfs 0.12 ignores its successor `cid-codec`, and would pin the guard as dag-pb.
const PIN_GUARD: &str = "block/put?allow-big-block=true&format=cbor&mhtype=sha2-256&pin=true";
/// The root of a batch is a placeholder, which must not be announced.
const IMPORT: &str = "dag/import?allow-big-block=true&pin-roots=false&stats=true&fast-provide-root=false&fast-provide-dag=false";

impl Kubo {
    /// Stores and pins the guard block of a batch ([`Batch::guard`]).
    ///
    /// Unlike other ways to pin, `block/put` does not read the linked blocks, so they can be imported afterwards. A
    /// garbage collection keeps them without reading them either, because they are linked as raw blocks.
    pub(super) async fn pin_guard(&self, guard: Block) -> Result<(), IpfsError> {
        // The daemon pins nothing while it collects garbage.
        let deadline = Deadline::within(self.repogc_timeout);
        let _turn = self.enter(Lane::Blocks, PIN_GUARD, deadline).await?;
        let mut put = pin!(async {
            let answer = self.rpc.upload(PIN_GUARD, deadline, vec![guard.data], || ()).await?;
            let body = answer.whole(deadline, MAX_BODY).await?;
            let stored = serde_json::from_slice::<BlockPutAnswer>(&body).ok();
            if stored.and_then(|stored| stored.key.parse().ok()) == Some(guard.cid) {
                Ok(())
            } else {
                Err(self.rpc.bad_answer(PIN_GUARD, "it does not name the block that was sent"))
            }
        });
        let mut has_begun = false;
        loop {
            if let Ok(result) = timeout(self.request_timeout, &mut put).await {
                return result;
            }
            // A daemon that answers but lacks the guard may be collecting garbage, so keep waiting. Once it has the
            // guard, allow just one more timeout period.
            match self.holds_block(guard.cid).await {
                Ok(begun) if !has_begun => has_begun = begun,
                _ => return Err(self.rpc.too_late(PIN_GUARD, Deadline::within(self.request_timeout))),
            }
        }
    }

    /// Imports a batch into the daemon. Fails if the daemon makes no progress for `ipfs_request_timeout`.
    pub(super) async fn import(&self, batch: Batch) -> Result<(), IpfsError> {
        // The calls holding the permits may be blocked by a garbage collection, so wait up to `repogc_timeout`.
        let _turn = self.enter(Lane::Blocks, IMPORT, Deadline::within(self.repogc_timeout)).await?;
        let (blocks, bytes) = batch.size();
        let has_sent = Arc::new(AtomicBool::new(false));
        let mut import = pin!(self.send_batch(batch, has_sent.clone()));
        loop {
            match timeout(self.request_timeout, &mut import).await {
                Ok(result) => break result?,
                Err(_) if has_sent.swap(false, Ordering::Relaxed) => {}
                Err(_) => return Err(self.rpc.too_late(IMPORT, Deadline::within(self.request_timeout))),
            }
        }
        if let Some(metrics) = &self.metrics {
            metrics.blocks_added.inc_by(blocks);
            metrics.blocks_added_size.inc_by(bytes);
        }
        Ok(())
    }

    async fn send_batch(&self, batch: Batch, has_sent: Arc<AtomicBool>) -> Result<(), IpfsError> {
        let count = batch.size().0;
        // No deadline here: the caller aborts the import if it stalls.
        let unlimited = Deadline::within(Duration::MAX);
        let on_sent = move || has_sent.store(true, Ordering::Relaxed);
        let mut answer = self.rpc.upload(IMPORT, unlimited, batch.into_car()?, on_sent).await?;
        let mut stored = 0;
        while let Some(line) = answer.next_line(unlimited).await? {
            let line: ImportLine = serde_json::from_slice(&line).map_err(|e| answer.bad(e.to_string()))?;
            if let Some(message) = line.message {
                return Err(answer.api(message));
            }
            stored = line.stats.map_or(stored, |stats| stats.block_count);
        }
        if stored == count {
            Ok(())
        } else {
            Err(answer.bad(format!("it stored {stored} of {count} blocks")))
        }
    }
}
