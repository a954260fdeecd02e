//! Gets the blocks for one response: from this peer, or else from another, without storing them.

use super::error::GatewayError;
use bytes::Bytes;
use cluster_core::ports::{ContentBlocks, ContentSource};
use cluster_unixfs::{LongCid, cid_format};
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct Blocks {
    local: Arc<dyn ContentBlocks>,
    others: Option<Arc<dyn ContentSource>>,
    /// The block that was read last. A file's root is read to choose the response, and again to send it.
    last: Option<(LongCid, Bytes)>,
}

impl Blocks {
    pub(super) fn new(local: Arc<dyn ContentBlocks>, others: Option<Arc<dyn ContentSource>>) -> Self {
        Self { local, others, last: None }
    }

    pub(super) async fn get(&mut self, cid: LongCid) -> Result<Bytes, GatewayError> {
        if let Some((_, block)) = self.last.as_ref().filter(|(last, _)| *last == cid) {
            return Ok(block.clone());
        }
        let mut found = self.local.get_block(cid).await;
        if let (Ok(None) | Err(_), Some(others)) = (&found, &self.others) {
            match others.fetch(&[cid]).await.map(|mut answers| answers.pop().flatten()) {
                Ok(Some(block)) => found = Ok(Some(block)),
                Err(_) if found.is_ok() => return Err(GatewayError::PeerFailed(cid.into())),
                _ => {}
            }
        }
        let block = found?.ok_or_else(|| GatewayError::NotHeld(cid.into()))?;
        self.last = Some((cid, block.clone()));
        Ok(block)
    }

    /// Like [`Blocks::get`], for a CID that may hold its block itself.
    pub(super) async fn get_any(&mut self, cid: &LongCid) -> Result<Bytes, GatewayError> {
        match cid_format::inlined(cid) {
            Some(inlined) => Ok(Bytes::copy_from_slice(inlined)),
            None => self.get(*cid).await,
        }
    }
}
