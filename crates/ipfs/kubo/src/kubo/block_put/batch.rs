//! Groups blocks into batches, each sent to the daemon in one request.

use bytes::{Bytes, BytesMut};
use cid::multihash::Multihash;
use cluster_core::ports::ipfs_connector::{ContentBlock, IpfsError};
use cluster_unixfs::{Block, HashFunction, LongCid, car, cid_format};
use futures_util::{Stream, StreamExt};
use sha2::{Digest, Sha256};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Target batch size in bytes: small enough to keep a few batches in memory, large enough to amortize the request
/// overhead.
const BYTES: usize = 8 << 20;
/// Maximum number of blocks per batch. The guard block ([`Batch::guard`]) links to all of them, and must stay within
/// the block size limit.
const BLOCKS: usize = 16_384;
/// A batch that has been filling for this long ends with the next block. Otherwise each of many slow uploads would hold
/// up to [`BYTES`] in memory.
const MAX_AGE: Duration = Duration::from_secs(30);
/// A batch also ends after this long without a block: the client may be waiting to read what it has sent so far.
const MAX_IDLE: Duration = Duration::from_secs(5);
/// Blocks of at least this many bytes are sent without copying. Smaller blocks are coalesced into buffers of about this
/// size.
const PIECE: usize = 64 << 10;

/// The `raw` multicodec. All content blocks are uploaded as raw, so that the daemon neither rejects unknown codecs nor
/// follows links. Their real CIDs still work, because the blockstore is keyed by multihash.
const RAW: u64 = 0x55;
pub(super) const DAG_CBOR: u64 = 0x71;
const SHA2_256: u64 = 0x12;
const BLAKE3: u64 = 0x1e;

/// The text with which a guard block begins, after three bytes of CBOR.
pub(super) const GUARD_MARK: &str = "kept until its content is pinned";

/// The text with which a guard block ends if it is a shield (`shield.rs`).
const SHIELD_MARK: &str = "not the cluster's";

/// A group of blocks uploaded to the daemon in a single `dag/import` request.
#[derive(Debug, Default)]
pub(super) struct Batch {
    blocks: Vec<Block>,
    bytes: u64,
}

/// Collects the next batch. Returns `None` if there are no more blocks.
pub(super) async fn next_batch(blocks: &mut (impl Stream<Item = ContentBlock> + Unpin)) -> Option<Batch> {
    let mut batch = Batch::default();
    let began = Instant::now();
    while (batch.bytes as usize) < BYTES
        && batch.blocks.len() < BLOCKS
        && (batch.blocks.is_empty() || began.elapsed() < MAX_AGE)
        && let Some(ContentBlock { cid, data }) = match batch.blocks.is_empty() {
            true => blocks.next().await,
            false => timeout(MAX_IDLE, blocks.next()).await.unwrap_or(None),
        }
    {
        // An identity CID inlines its content, so there is no block to store.
        if cid_format::inlined(&cid).is_none() {
            batch.push(Block { cid: LongCid::new_v1(RAW, *cid.hash()), data });
        }
    }
    (!batch.blocks.is_empty()).then_some(batch)
}

/// Builds a guard block with these links. Guards are unique, so that each can be unpinned independently.
pub(super) fn guard_of(links: Vec<LongCid>) -> Result<Block, IpfsError> {
    let unique = format!("{:032x}", rand::random::<u128>());
    cbor_block(&(GUARD_MARK, unique, links))
}

/// Builds a guard block for blocks that are not the cluster's.
pub(super) fn shield_of(links: Vec<LongCid>) -> Result<Block, IpfsError> {
    let unique = format!("{:032x}", rand::random::<u128>());
    cbor_block(&(GUARD_MARK, unique, links, SHIELD_MARK))
}

pub(super) fn is_guard(block: &[u8]) -> bool {
    block.get(3..3 + GUARD_MARK.len()) == Some(GUARD_MARK.as_bytes())
}

pub(super) fn is_shield(block: &[u8]) -> bool {
    is_guard(block) && block.ends_with(SHIELD_MARK.as_bytes())
}

fn cbor_block(value: &impl serde::Serialize) -> Result<Block, IpfsError> {
    let data = serde_ipld_dagcbor::to_vec(value);
    let data = data.map_err(|error| IpfsError::Record { cause: error.to_string() })?;
    let hash = Multihash::wrap(SHA2_256, &Sha256::digest(&data));
    let hash = hash.map_err(|error| IpfsError::Record { cause: error.to_string() })?;
    Ok(Block { cid: LongCid::new_v1(DAG_CBOR, hash), data: data.into() })
}

impl Batch {
    pub(super) fn push(&mut self, block: Block) {
        self.bytes += block.data.len() as u64;
        self.blocks.push(block);
    }

    /// Builds a *guard* block that links to the blocks of the batch, so that pinning it protects them from garbage
    /// collection.
    pub(super) fn guard(&self) -> Result<Block, IpfsError> {
        // The daemon refuses to import a block with a weak hash, and a pinned link to one would fail every collection.
        let is_accepted = |cid: &LongCid| {
            HashFunction::from_code(cid.hash().code()).is_ok()
                && cid.hash().digest().len() >= HashFunction::SHORTEST
        };
        guard_of(self.blocks.iter().map(|block| block.cid).filter(is_accepted).collect())
    }

    pub(super) fn has_blake3(&self) -> bool {
        self.blocks.iter().any(|block| block.cid.hash().code() == BLAKE3)
    }

    /// Returns the block count and total size in bytes.
    pub(super) fn size(&self) -> (u64, u64) {
        (self.blocks.len() as u64, self.bytes)
    }

    /// Writes the batch as a CAR file, and returns the file in pieces.
    pub(super) fn into_car(self) -> Result<Vec<Bytes>, IpfsError> {
        // go-ipfs 0.12 refuses a file without roots, so this names the empty identity CID.
        let root = LongCid::new_v1(RAW, Multihash::default());
        let header =
            car::car_header(&[root]).map_err(|error| IpfsError::Record { cause: error.to_string() })?;
        let mut pieces = Vec::new();
        let mut small = BytesMut::from(header.as_slice());
        for block in self.blocks {
            small.extend_from_slice(&car::before_block(&block));
            if block.data.len() >= PIECE {
                pieces.extend([small.split().freeze(), block.data]);
                continue;
            }
            small.extend_from_slice(&block.data);
            if small.len() >= PIECE {
                pieces.push(small.split().freeze());
            }
        }
        pieces.push(small.freeze());
        Ok(pieces)
    }
}

#[cfg(test)]
mod tests;
