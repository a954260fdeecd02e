//! Stores a stream of blocks in batches.

use super::Node;
use crate::store::{Result, Upload};
use crate::{
    PublicHost,
    store::{BlockStore, Need, Put, failed},
};
use cluster_core::ports::content::SMALL_PIN;
use cluster_core::ports::{
    BoxStream,
    content::{ContentBlock, UploadMessage, UploadRoots},
    ipfs_connector::IpfsError,
};
use cluster_runtime::{Batches, blocking};
use cluster_unixfs::{LongCid, cid_format::shorten};
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, FuturesUnordered},
};
use std::sync::{OnceLock, Weak};
use std::{sync::Arc, time::Duration};

/// A batch is stored once it has this many bytes. Each batch costs one sync of the disk.
const BATCH_BYTES: usize = 4 << 20;

/// A batch is also stored once it has this many blocks.
const BATCH_BLOCKS: usize = 4096;

/// A batch is also stored after this time, so that what a slow sender has sent survives an interruption.
const BATCH_TIME: Duration = Duration::from_millis(500);

/// One batch is verified while another is written.
const AT_ONCE: usize = 2;

/// How long a small upload may wait for the others of a crowd.
const LINGER: Duration = Duration::from_millis(1);

/// The last batches of small uploads, which share their syncs.
pub(super) type SmallUploads = Arc<Batches<Put, Result<Option<Need>>>>;

pub(super) fn batches(store: Arc<BlockStore>, public: Arc<OnceLock<Weak<dyn PublicHost>>>) -> SmallUploads {
    Batches::lingering(1, LINGER, move |puts: Vec<_>| {
        let store = store.clone();
        let host = public.get().and_then(Weak::upgrade);
        let count = puts.len();
        let stored = blocking(move || put_and_announce(&store, host, &puts));
        async move { stored.await.map_err(failed).flatten().unwrap_or_else(|error| vec![Err(error); count]) }
    })
}

fn put_and_announce(
    store: &BlockStore,
    host: Option<Arc<dyn PublicHost>>,
    puts: &[Put],
) -> Result<Vec<Result<Option<Need>>>> {
    let results = store.put(puts)?;
    let stored = puts
        .iter()
        .zip(&results)
        .filter(|(_, result)| matches!(result, Ok(None)))
        .flat_map(|(put, _)| put.blocks.iter());
    host.inspect(|host| host.on_stored(&Vec::from_iter(stored.filter_map(|block| shorten(&block.cid)))));
    Ok(results)
}

impl Node {
    /// Takes the way through the put log, if the upload is a single small block.
    pub(super) async fn store_unpinned(&self, messages: BoxStream<'static, UploadMessage>) -> Result<()> {
        let mut messages = messages.fuse();
        let first: Vec<_> = messages.by_ref().take(2).collect().await;
        if let [UploadMessage::Block(block)] = &first[..] {
            let block = block.clone();
            let public = self.public_host();
            let put = self.write(move |store| {
                let is_stored = store.put_in_log(&block)?;
                public.filter(|_| is_stored).inspect(|host| host.on_stored(shorten(&block.cid).as_slice()));
                Ok(is_stored)
            });
            if put.await? {
                return Ok(());
            }
        }
        self.store_upload(stream::iter(first).chain(messages).boxed()).await
    }

    pub(super) async fn store_upload(&self, messages: BoxStream<'static, UploadMessage>) -> Result<()> {
        let upload = Arc::new(self.store.begin_upload());
        let mut messages = messages.fuse();
        let mut roots = UploadRoots::default();
        let mut storing = FuturesUnordered::new();
        let mut last = Vec::new();
        let mut result = Ok(());
        'batches: while result.is_ok() && !messages.is_done() {
            let mut batch = Vec::new();
            let mut bytes = 0;
            let mut time_is_up = std::pin::pin!(tokio::time::sleep(BATCH_TIME));
            while bytes < BATCH_BYTES && batch.len() < BATCH_BLOCKS {
                cluster_runtime::select! {
                    message = messages.next() => {
                        let Some(message) = message else { break };
                        if let UploadMessage::Size(total) = message {
                            upload.expect(total);
                        }
                        bytes += message.size();
                        batch.extend(roots.note(message));
                    }
                    Some(stored) = storing.next() => {
                        result = stored;
                        if result.is_err() {
                            break 'batches;
                        }
                    }
                    () = &mut time_is_up, if !batch.is_empty() => break,
                }
            }
            if messages.is_done() && storing.is_empty() {
                // A small upload takes one commit, not two.
                last = batch;
            } else if !batch.is_empty() {
                storing.push(self.store_batch(upload.clone(), batch.into(), None));
            }
            if storing.len() >= AT_ONCE {
                result = storing.try_next().await.map(drop);
            }
        }
        // Also after an error: a batch that still runs would keep the upload's space in use when the caller retries.
        storing.fold(result, async |result, stored| result.and(stored)).await?;
        let root = roots.finish()?.pop().ok_or(IpfsError::NoBlocks)?;
        match last.is_empty() {
            true => self.write(move |store| store.end_upload(&upload, &root)).await,
            false => self.store_batch(upload, last.into(), Some(root)).await,
        }
    }

    /// Stores a batch, and collects garbage if it needs the space.
    pub(super) async fn store_batch(
        &self,
        upload: Arc<Upload>,
        batch: Arc<[ContentBlock]>,
        last_root: Option<LongCid>,
    ) -> Result<()> {
        let is_small = last_root.is_some()
            && batch.iter().map(|block| block.data.len() as u64).sum::<u64>() <= SMALL_PIN;
        loop {
            let put = Put {
                upload: upload.clone(),
                blocks: batch.clone(),
                last_root,
                is_verified: self.is_verified,
            };
            let public = self.public_host();
            let result = match is_small {
                true => self.unless_hanging(async { Ok(self.small_uploads.call(put).await) }).await?,
                false => self.write(move |store| put_and_announce(store, public, &[put])).await?.pop(),
            };
            let Some(need) = result.unwrap_or_else(super::stopped)? else {
                return Ok(());
            };
            let turn = self.turn_to_collect();
            let upload = upload.clone();
            let room = self.run(turn, move |store, cancel| {
                store.check_rest(upload.forecast(), need, cancel).and_then(|()| store.make_room(need, cancel))
            });
            match room.await {
                // Another upload may be first to take the room.
                Ok(true) => continue,
                Ok(false) => {}
                Err(error @ (IpfsError::TooLarge { .. } | IpfsError::NoSpaceWithFailedDisk)) => {
                    return Err(error);
                }
                Err(error) => tracing::warn!(target: "node", %error, "cannot make room for new content"),
            }
            return Err(self.store.no_space());
        }
    }
}
