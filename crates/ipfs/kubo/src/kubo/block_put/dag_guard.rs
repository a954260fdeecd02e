//! Protects a whole DAG that the daemon stores already, for an upload that has left out blocks.

use super::{
    batch::{Batch, guard_of},
    records::Records,
};
use crate::{kubo::Kubo, lanes::Lane, rpc::Deadline};
use cluster_core::{
    UnixMillis,
    ports::ipfs_connector::{DeniedBlocks, IpfsError, KeptDag, PinProgress, ProgressSink},
};
use cluster_runtime::now;
use cluster_unixfs::{Block, LongCid, cid_format};
use std::{sync::Arc, time::Duration};
use tokio::{sync::watch, time::timeout};

/// The daemon reports its progress twice a second.
const STALL: Duration = Duration::from_millis(1500);

impl Kubo {
    /// Pins a guard that links to `root`. Unlike the guard of a batch it is pinned by `pin/add`, so that the daemon checks
    /// each block. A pin of `root` itself could not be told from the real one when it is released.
    pub(in crate::kubo) async fn guard_dag(
        &self,
        root: LongCid,
        denied: DeniedBlocks,
    ) -> Result<KeptDag, IpfsError> {
        let guard = guard_of(vec![root])?;
        let record = self.kept.as_ref().map(Records::begin);
        let guard_cid = cid_format::shorten(&guard.cid).unwrap_or_default();
        if let Some(record) = &record {
            record.note(guard.cid).await?;
        }
        let kept = match self.pin_dag_guard(root, guard).await {
            Ok(bytes) => self.first_denied(root, &denied).await.map(|found| match found {
                Some(block) => KeptDag::Denied(block.into()),
                None => KeptDag::Complete(bytes),
            }),
            Err(error) => Err(error),
        };
        match (&record, &kept) {
            (Some(record), Ok(KeptDag::Complete(_))) => record.end(now(), &[root]).await?,
            // As an upload of long ago, this one is released next.
            (Some(record), _) => _ = record.end(UnixMillis(0), &[]).await,
            // Without a record, nothing would ever release the guard.
            (None, _) => self.unpin_own(guard_cid).await?,
        }
        kept
    }

    /// Returns the bytes below the guard, if the daemon counts them.
    async fn pin_dag_guard(&self, root: LongCid, guard: Block) -> Result<Option<u64>, IpfsError> {
        let cid = cid_format::shorten(&guard.cid).unwrap_or_default();
        let guard_size = guard.data.len() as u64;
        let mut batch = Batch::default();
        batch.push(Block { cid: LongCid::new_v1(cid_format::RAW, *guard.cid.hash()), data: guard.data });
        self.import(batch).await?;
        let path = format!("pin/add?arg={cid}&recursive=true&progress=true&fast-provide-root=false");
        // Not the lane of pins, where a client would wait behind those that fetch for hours.
        let _turn = self.enter(Lane::Blocks, &path, Deadline::within(Duration::MAX)).await?;
        let (report, progress) = watch::channel(PinProgress::default());
        let sink: ProgressSink = Arc::new(move |progress| _ = report.send_replace(progress));
        tokio::select! {
            pinned = self.follow_pin(&path, &cid, &sink) => match pinned {
                // As a daemon that is offline reports a missing block.
                Err(IpfsError::Api { .. }) => return Err(IpfsError::MissingBlock(root.into())),
                pinned => pinned?,
            },
            lacking = self.until_lacking(root, progress.clone()) => return Err(lacking),
        }
        Ok(progress.borrow().total.map(|bytes| bytes.saturating_sub(guard_size)))
    }

    /// `pin/add` ignores `offline`, and would search the network for a missing block. `refs` fails at once, but reads all
    /// blocks again, so it waits for a stall.
    async fn until_lacking(&self, root: LongCid, mut progress: watch::Receiver<PinProgress>) -> IpfsError {
        while let Ok(Ok(())) = timeout(STALL, progress.changed()).await {}
        match self.each_block(Some(&root.to_string()), drop).await {
            Ok(true) => std::future::pending().await,
            Ok(false) => IpfsError::MissingBlock(root.into()),
            Err(error) => error,
        }
    }

    async fn first_denied(&self, root: LongCid, denied: &DeniedBlocks) -> Result<Option<LongCid>, IpfsError> {
        let Some(is_denied) = denied else { return Ok(None) };
        let mut found = is_denied(&root).then_some(root);
        let check = |cid| found = found.or_else(|| is_denied(&cid).then_some(cid));
        self.each_block(Some(&root.to_string()), check).await?;
        Ok(found)
    }
}
