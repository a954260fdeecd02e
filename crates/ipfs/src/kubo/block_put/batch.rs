//! Groups blocks into batches, each sent to the daemon in one request.

use bytes::{Bytes, BytesMut};
use cid::{Cid, multihash::Multihash};
use cluster_core::ports::ipfs_connector::{ContentBlock, IpfsError};
use cluster_unixfs::{Block, car, cid_format};
use futures_util::{Stream, StreamExt};
use sha2::{Digest, Sha256};
use std::collections::VecDeque;

/// Target batch size in bytes: small enough to keep a few batches in memory, large enough to amortize the request
/// overhead.
const BYTES: usize = 8 << 20;
/// Maximum number of blocks per batch. The guard block ([`Batch::guarded`]) links to all of them, and must stay within
/// the block size limit.
const BLOCKS: usize = 16_384;
/// Blocks of at least this many bytes are sent without copying. Smaller blocks are coalesced into buffers of about this
/// size.
const PIECE: usize = 64 << 10;

/// The `raw` multicodec. All content blocks are uploaded as raw, so that the daemon neither rejects unknown codecs nor
/// follows links. Their real CIDs still work, because the blockstore is keyed by multihash.
const RAW: u64 = 0x55;
const DAG_CBOR: u64 = 0x71;
const SHA2_256: u64 = 0x12;

/// Blocks that are stored by one request.
#[derive(Debug, Default)]
pub(super) struct Batch {
    blocks: VecDeque<Block>,
    bytes: u64,
    guard: Option<Cid>,
}

/// Collects the next batch, and sets `last` to the last block seen. Returns `None` if there are no more blocks.
pub(super) async fn next_batch(
    blocks: &mut (impl Stream<Item = ContentBlock> + Unpin),
    last: &mut Option<Cid>,
) -> Option<Batch> {
    let mut batch = Batch::default();
    while (batch.bytes as usize) < BYTES
        && batch.blocks.len() < BLOCKS
        && let Some(ContentBlock { cid, data }) = blocks.next().await
    {
        *last = Some(cid);
        // An identity CID inlines its content, so there is no block to store.
        if cid_format::inlined(&cid).is_none() {
            batch.push(Block { cid: Cid::new_v1(RAW, *cid.hash()), data });
        }
    }
    (!batch.blocks.is_empty()).then_some(batch)
}

impl Batch {
    fn push(&mut self, block: Block) {
        self.bytes += block.data.len() as u64;
        self.blocks.push_back(block);
    }

    /// Adds a *guard* block that links to every block in the batch, so that pinning it protects them from garbage
    /// collection. Guards are unique, so that each can be unpinned independently. The guard is sent first: its presence
    /// on the daemon shows that the import has started.
    pub(super) fn guarded(mut self) -> Result<Self, IpfsError> {
        let links: Vec<Cid> = self.blocks.iter().map(|block| block.cid).collect();
        let unique = format!("{:032x}", rand::random::<u128>());
        let data = serde_ipld_dagcbor::to_vec(&("kept until its content is pinned", unique, links));
        let data = data.map_err(|error| IpfsError::Record { cause: error.to_string() })?;
        let hash = Multihash::wrap(SHA2_256, &Sha256::digest(&data));
        let hash = hash.map_err(|error| IpfsError::Record { cause: error.to_string() })?;
        let guard = Block { cid: Cid::new_v1(DAG_CBOR, hash), data: data.into() };
        self.guard = Some(guard.cid);
        self.blocks.push_front(guard);
        Ok(self)
    }

    /// Returns the CID of the guard block ([`Batch::guarded`]), or of the first block if there is no guard.
    pub(super) fn guard(&self) -> Cid {
        self.guard.or(self.blocks.front().map(|block| block.cid)).unwrap_or_default()
    }

    pub(super) fn is_guarded(&self) -> bool {
        self.guard.is_some()
    }

    /// Returns the block count and total size in bytes, excluding the guard block.
    pub(super) fn size(&self) -> (u64, u64) {
        (self.blocks.len() as u64 - u64::from(self.is_guarded()), self.bytes)
    }

    /// Writes the batch as a CAR file whose root is the guard.
    pub(super) fn into_car(self) -> Result<CarPieces, IpfsError> {
        let roots: Vec<_> = self.guard.iter().map(cid_format::lengthen).collect();
        let header =
            car::car_header(&roots).map_err(|error| IpfsError::Record { cause: error.to_string() })?;
        Ok(CarPieces { blocks: self.blocks, small: header.as_slice().into(), large: None })
    }
}

/// Yields the bytes of a CAR file piece by piece. Each block's memory is freed once it is sent.
pub(super) struct CarPieces {
    blocks: VecDeque<Block>,
    small: BytesMut,
    large: Option<Bytes>,
}

impl Iterator for CarPieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if let Some(large) = self.large.take() {
            return Some(large);
        }
        while self.small.len() < PIECE
            && let Some(block) = self.blocks.pop_front()
        {
            self.small.extend_from_slice(&car::before_block(&block));
            if block.data.len() >= PIECE {
                self.large = Some(block.data);
                break;
            }
            self.small.extend_from_slice(&block.data);
        }
        (!self.small.is_empty()).then(|| self.small.split().freeze())
    }
}

#[cfg(test)]
mod tests;
