//! Gets the blocks for one response: from this peer, or else from others, without storing them.

use super::{GatewayParts, error::GatewayError};
use bytes::Bytes;
use cluster_unixfs::{LongCid, cid_format};
use std::{collections::VecDeque, sync::Arc};

/// The blocks of a file are read together, up to this many and about this many bytes. A switch of threads for each would take
/// as long as reading it.
const AHEAD: usize = 32;
const AHEAD_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(super) struct Blocks {
    parts: Arc<GatewayParts>,
    only_local: bool,
    /// The block that was read last. A file's root is read to choose the response, and again to send it.
    last: Option<(LongCid, Bytes)>,
    ahead: VecDeque<(LongCid, Bytes)>,
}

impl Blocks {
    pub(super) fn new(parts: Arc<GatewayParts>, only_local: bool) -> Self {
        Self { parts, only_local, last: None, ahead: VecDeque::new() }
    }

    /// Gets `cid`, which is the first of `coming`. Some of the others are read with it, if this peer has them.
    pub(super) async fn next_of(
        &mut self,
        cid: LongCid,
        coming: impl Iterator<Item = LongCid>,
    ) -> Result<Bytes, GatewayError> {
        if self.ahead.front().is_none_or(|(next, _)| *next != cid) {
            let allowed =
                Vec::from_iter(coming.take(AHEAD).take_while(|cid| !self.parts.denylist.denies_block(cid)));
            self.ahead.clear();
            if allowed.len() > 1 && allowed[0] == cid {
                let read = self.parts.local.get_blocks(allowed.clone(), AHEAD_BYTES).await;
                self.ahead.extend(allowed.into_iter().zip(read.unwrap_or_default()));
            }
        }
        match self.ahead.pop_front() {
            Some((_, block)) => Ok(block),
            None => self.get(cid).await,
        }
    }

    pub(super) async fn get(&mut self, cid: LongCid) -> Result<Bytes, GatewayError> {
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

    /// Like [`Blocks::get`], for a CID that may hold its block itself.
    pub(super) async fn get_any(&mut self, cid: &LongCid) -> Result<Bytes, GatewayError> {
        match cid_format::inlined(cid) {
            Some(_) if self.parts.denylist.denies_block(cid) => Err(GatewayError::Denied),
            Some(inlined) => Ok(Bytes::copy_from_slice(inlined)),
            None => self.get(*cid).await,
        }
    }
}
