//! Gets the blocks for one response: from this peer, or else from others, without storing them.

use crate::{GatewayParts, error::GatewayError};
use bytes::Bytes;
use cluster_core::ports::BoxFuture;
use cluster_unixfs::{LongCid, cid_format};
use std::sync::Arc;

/// Reads blocks from this peer, or else from others.
#[derive(Clone)]
pub struct Blocks {
    parts: Arc<GatewayParts>,
    only_local: bool,
    /// The block that was read last. A file's root is read to choose the response, and again to send it.
    last: Option<(LongCid, Bytes)>,
}

impl Blocks {
    /// Creates a reader for one response. With `only_local`, it asks no other peer.
    pub fn new(parts: Arc<GatewayParts>, only_local: bool) -> Self {
        Self { parts, only_local, last: None }
    }

    /// Reads a block.
    pub async fn get(&mut self, cid: LongCid) -> Result<Bytes, GatewayError> {
        if let Some((_, block)) = self.last.as_ref().filter(|(last, _)| *last == cid) {
            return Ok(block.clone());
        }
        let GatewayParts { local, others, strangers, denylist, .. } = &*self.parts;
        if denylist.denies_block(&cid) {
            return Err(GatewayError::Denied);
        }
        let mut found = local.get_block(cid).await.map_err(GatewayError::from);
        for source in std::iter::once(others).chain(strangers).filter(|_| !self.only_local) {
            if let Ok(Some(_)) = found {
                break;
            }
            match source.fetch(&[cid]).await.map(|mut answers| answers.pop().flatten()) {
                Ok(Some(block)) => found = Ok(Some(block)),
                Err(_) if found.is_ok() => found = Err(GatewayError::PeerFailed(cid.into())),
                _ => {}
            }
        }
        let block = found?.ok_or_else(|| GatewayError::NotHeld(cid.into()))?;
        self.last = Some((cid, block.clone()));
        Ok(block)
    }

    /// Reads the first few of `cids` that this peer has, and that are not denied.
    pub(crate) fn stored(
        &self,
        cids: impl Iterator<Item = LongCid>,
        bytes: usize,
    ) -> BoxFuture<'static, Vec<(LongCid, Bytes)>> {
        let parts = self.parts.clone();
        let cids = Vec::from_iter(cids.take_while(|cid| !parts.denylist.denies_block(cid)));
        // After a failure, `get` reports it, or finds another peer's copy.
        Box::pin(async move {
            cids.clone()
                .into_iter()
                .zip(parts.local.get_blocks(cids, bytes).await.unwrap_or_default())
                .collect()
        })
    }

    /// Like [`Blocks::get`], for a CID that may hold its block itself.
    pub async fn get_any(&mut self, cid: &LongCid) -> Result<Bytes, GatewayError> {
        match cid_format::inlined(cid) {
            Some(_) if self.parts.denylist.denies_block(cid) => Err(GatewayError::Denied),
            Some(inlined) => Ok(Bytes::copy_from_slice(inlined)),
            None => self.get(*cid).await,
        }
    }
}
