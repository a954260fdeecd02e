//! Tests for copying content from a store that has a bad block.

use bytes::Bytes;
use cluster_core::{
    PinDepth,
    ports::{
        BoxFuture, BoxStream, ContentBlocks,
        content::{ContentBlock, UploadMessage, UploadRoots},
        ipfs_connector::IpfsError,
    },
};
use cluster_fetch::copy_content;
use cluster_testkit::content::FileBlocks;
use cluster_unixfs::LongCid;
use futures_util::{StreamExt, future};
use std::sync::{Arc, Mutex};

/// Stores blocks without verifying them. Reading an empty block fails.
#[derive(Default)]
struct Stored(Mutex<Vec<ContentBlock>>);

impl ContentBlocks for Stored {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(async move { Ok(self.get_block(cid).await?.is_some()) })
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>> {
        let data =
            self.0.lock().unwrap().iter().find(|block| block.cid == cid).map(|block| block.data.clone());
        Box::pin(future::ready(match data {
            Some(data) if data.is_empty() => Err(IpfsError::Storage { cause: "the disk failed".to_owned() }),
            data => Ok(data),
        }))
    }

    fn upload(&self, messages: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        Box::pin(async move {
            let blocks: Vec<_> = messages.collect().await;
            let mut roots = UploadRoots::default();
            self.0.lock().unwrap().extend(blocks.into_iter().filter_map(|message| roots.note(message)));
            Ok(())
        })
    }
}

#[tokio::test]
async fn the_bad_block_is_named_and_the_blocks_before_it_are_copied() {
    let file = FileBlocks::random(1, 10, 100).unwrap();
    for (data, why) in
        [(Some("other"), Some("does not match")), (Some(""), Some("the disk failed")), (None, None)]
    {
        let mut blocks = file.blocks.clone();
        let bad = blocks.remove(5).cid;
        blocks.extend(data.map(|data| ContentBlock { cid: bad, data: data.into() }));
        let from = Arc::new(Stored(blocks.into()));
        let to = Arc::new(Stored::default());
        let unavailable =
            copy_content(file.root, PinDepth::RECURSIVE, from, to.clone()).await.unwrap().unwrap();
        assert_eq!((unavailable.cid, unavailable.failure.is_some()), (bad, why.is_some()));
        assert!(unavailable.failure.zip(why).is_none_or(|(failure, why)| failure.0.contains(why)));
        assert!(to.has_block(file.blocks[4].cid).await.unwrap() && !to.has_block(bad).await.unwrap());
    }
}
