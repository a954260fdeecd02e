//! Stores a stream of blocks in batches.

use super::Node;
use crate::store::{Result, Upload};
use cluster_core::ports::{
    BoxStream,
    content::{ContentBlock, UploadMessage, UploadRoots},
    ipfs_connector::IpfsError,
};
use cluster_unixfs::{LongCid, cid_format::shorten};
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, FuturesUnordered},
};
use std::{sync::Arc, time::Duration};

/// A batch is stored once it has this many bytes. Each batch costs one sync of the disk.
const BATCH_BYTES: usize = 4 << 20;

/// A batch is also stored once it has this many blocks.
const BATCH_BLOCKS: usize = 4096;

/// A batch is also stored after this time, so that what a slow sender has sent survives an interruption.
const BATCH_TIME: Duration = Duration::from_millis(500);

/// One batch is verified while another is written.
const AT_ONCE: usize = 2;

impl Node {
    /// Takes the way through the put log, if the upload is a single small block.
    pub(super) async fn store_unpinned(&self, messages: BoxStream<'static, UploadMessage>) -> Result<()> {
        let mut messages = messages.fuse();
        let first: Vec<_> = messages.by_ref().take(2).collect().await;
        if let [UploadMessage::Block(block)] = &first[..] {
            let (block, public) = (block.clone(), self.public_host());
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
        let (mut messages, mut roots) = (messages.fuse(), UploadRoots::default());
        let (mut storing, mut last) = (FuturesUnordered::new(), Vec::new());
        while !messages.is_done() {
            let (mut batch, mut bytes) = (Vec::new(), 0);
            let mut time_is_up = std::pin::pin!(tokio::time::sleep(BATCH_TIME));
            while bytes < BATCH_BYTES && batch.len() < BATCH_BLOCKS {
                tokio::select! {
                    message = messages.next() => {
                        let Some(message) = message else { break };
                        if let UploadMessage::Size(total) = message {
                            upload.expect(total);
                        }
                        bytes += message.size();
                        batch.extend(roots.note(message));
                    }
                    Some(stored) = storing.next() => stored?,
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
                storing.try_next().await?;
            }
        }
        storing.try_collect::<()>().await?;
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
        loop {
            let (storing, batch, public) = (upload.clone(), batch.clone(), self.public_host());
            let put = self.write(move |store| {
                let need = store.put(&storing, &batch, last_root.as_ref())?;
                if let Some(host) = public.filter(|_| need.is_none()) {
                    host.on_stored(&batch.iter().filter_map(|block| shorten(&block.cid)).collect::<Vec<_>>());
                }
                Ok(need)
            });
            let Some(need) = put.await? else {
                return Ok(());
            };
            let (turn, upload) = (self.turn_to_collect().await, upload.clone());
            let room = self.run(turn, move |store, cancel| {
                store.check_rest(upload.forecast(), need, cancel).and_then(|()| store.make_room(need, cancel))
            });
            match room.await {
                // Another upload may be first to take the room.
                Ok(true) => continue,
                Ok(false) => {}
                Err(error @ IpfsError::TooLarge { .. }) => return Err(error),
                Err(error) => tracing::warn!(target: "node", %error, "cannot make room for new content"),
            }
            return Err(self.store.no_space());
        }
    }
}
