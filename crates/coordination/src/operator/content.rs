//! Reads blocks and files for clients (reference/rest-api.md#content).

use crate::pins::block_reader::{read_block, read_dag, read_file, read_tree};
use bytes::Bytes;
use cluster_core::{
    ports::{
        BoxFuture, BoxStream, ContentApi, IpfsConnector,
        cluster_api::{Answer, ApiError},
        content::MAX_BLOCK,
    },
    takedown::Takedowns,
};
use cluster_fetch::ContentReader;
use cluster_unixfs::LongCid;
use futures_util::StreamExt;
use std::sync::Arc;

pub(crate) struct ContentService {
    pub(crate) content: Arc<ContentReader>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) denied: Takedowns,
}

impl ContentService {
    /// A client that gets fewer blocks asks for the next one alone, and learns why.
    fn before_denied(&self, cids: Vec<LongCid>) -> Vec<LongCid> {
        cids.into_iter().take_while(|cid| !self.denied.has(cid)).collect()
    }

    fn until_denied(
        &self,
        blocks: BoxStream<'static, (LongCid, Bytes)>,
    ) -> BoxStream<'static, (LongCid, Bytes)> {
        let denied = self.denied.clone();
        blocks.take_while(move |(cid, _)| std::future::ready(!denied.has(cid))).boxed()
    }
}

impl ContentApi for ContentService {
    fn block(&self, cid: LongCid) -> Answer<'_, Bytes> {
        Box::pin(async move {
            self.denied.check(&cid)?;
            read_block(&self.content.session(Some(cid)), cid).await
        })
    }

    fn stored_blocks(&self, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>> {
        // The client then asks for the next block alone, and learns of the error, or gets another peer's copy.
        Box::pin(async move {
            self.ipfs.get_blocks(self.before_denied(cids), MAX_BLOCK).await.unwrap_or_default()
        })
    }

    fn blocks_below(&self, root: LongCid, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>> {
        Box::pin(async move { self.content.session(Some(root)).get_many(&self.before_denied(cids)).await })
    }

    fn tree(&self, root: LongCid, cid: LongCid) -> BoxStream<'static, (LongCid, Bytes)> {
        self.until_denied(read_tree(&self.content.session(Some(root)), &cid))
    }

    fn dag(&self, root: LongCid, cid: LongCid) -> BoxStream<'static, (LongCid, Bytes)> {
        self.until_denied(read_dag(&self.content.session(Some(root)), &cid))
    }

    fn file(&self, root: LongCid, length: u64) -> BoxStream<'static, Result<Bytes, ApiError>> {
        read_file(&self.content.session(Some(root)), &root, length, self.denied.clone())
    }
}
