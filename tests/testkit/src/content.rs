//! Content for tests, as blocks.

use crate::dice::Dice;
use anyhow::{Context as _, Result};
use cluster_core::{
    Cid, PinDepth,
    ports::{
        IpfsConnector,
        ipfs_connector::{ContentBlock, IpfsError, IpfsPinRequest},
    },
};
use cluster_unixfs::{Attributes, Block, FileImport, HashFunction, LongCid, Options, car, cid_format};
use futures_util::{StreamExt, stream};
use std::sync::Arc;

/// Returns `length` random bytes, which depend only on `seed`.
pub fn random_bytes(seed: u64, length: usize) -> Vec<u8> {
    let mut dice = Dice::new(seed);
    let mut bytes = Vec::with_capacity(length + 256);
    while bytes.len() < length {
        bytes.extend_from_slice(&dice.bytes::<256>());
    }
    bytes.truncate(length);
    bytes
}

/// Returns the CID and the CAR file of `blocks` documents, each of which has `size` bytes of text and links to the next.
///
/// # Errors
/// If there are no blocks.
pub fn chain_car(blocks: usize, size: usize) -> Result<(String, Vec<u8>)> {
    let mut next = None::<LongCid>;
    let mut sections = Vec::new();
    for _ in 0..blocks {
        let link = next.map_or("null".to_owned(), |cid| format!(r#"{{"/":"{cid}"}}"#));
        let data = format!(r#"{{"next":{link},"text":"{}"}}"#, "x".repeat(size)).into_bytes();
        next = cid_format::of_block(cid_format::DAG_JSON, HashFunction::SHA2_256, None, &data);
        let block = Block { cid: next.context("no CID")?, data: data.into() };
        sections.push([&car::before_block(&block)[..], &block.data].concat());
    }
    let root = next.context("a chain needs a block")?;
    sections.push(car::car_header(&[root])?);
    Ok((root.to_string(), sections.into_iter().rev().flatten().collect()))
}

/// A file as the blocks that `ipfs add` makes of it.
#[derive(Debug, Clone)]
pub struct FileBlocks {
    /// The file's CID.
    pub root: Cid,
    /// The blocks, the root last.
    pub blocks: Vec<ContentBlock>,
}

impl FileBlocks {
    /// Splits `bytes` into chunks of `chunk` bytes.
    ///
    /// # Errors
    /// If the size of the chunks is not allowed.
    pub fn of(mut bytes: &[u8], chunk: usize) -> Result<Self> {
        let options = Options { chunker: format!("size-{chunk}").parse()?, ..Options::default() };
        let mut file = FileImport::new(&options, Attributes::default());
        while !bytes.is_empty() {
            bytes = &bytes[file.write(bytes)?..];
        }
        let (blocks, root) = file.finish()?;
        let blocks =
            blocks.into_iter().map(|block| ContentBlock { cid: block.cid, data: block.data }).collect();
        Ok(Self { root: cid_format::shorten(&root.cid).context("the CID is too long")?, blocks })
    }

    /// Makes a file of `chunks` random chunks with `chunk` bytes each.
    ///
    /// # Errors
    /// As [`FileBlocks::of`].
    pub fn random(seed: u64, chunks: usize, chunk: usize) -> Result<Self> {
        Self::of(&random_bytes(seed, chunks * chunk), chunk)
    }

    /// Stores the blocks.
    ///
    /// # Errors
    /// Those of `ipfs`.
    pub async fn put(&self, ipfs: &dyn IpfsConnector) -> Result<(), IpfsError> {
        ipfs.put_blocks(stream::iter(self.blocks.clone()).boxed()).await
    }

    /// Stores the blocks, and pins them recursively.
    ///
    /// # Errors
    /// Those of `ipfs`.
    pub async fn add(&self, ipfs: &dyn IpfsConnector) -> Result<(), IpfsError> {
        self.put(ipfs).await?;
        pin(ipfs, self.root, PinDepth::RECURSIVE).await
    }

    /// Counts the blocks that `ipfs` returns with the right bytes.
    ///
    /// # Errors
    /// Those of `ipfs`.
    pub async fn count_in(&self, ipfs: &dyn IpfsConnector) -> Result<usize, IpfsError> {
        let mut count = 0;
        for block in &self.blocks {
            count += usize::from(ipfs.get_block(block.cid).await?.as_ref() == Some(&block.data));
        }
        Ok(count)
    }
}

/// Pins `cid`, and ignores the progress.
///
/// # Errors
/// Those of `ipfs`.
pub async fn pin(ipfs: &dyn IpfsConnector, cid: Cid, depth: PinDepth) -> Result<(), IpfsError> {
    ipfs.pin(
        IpfsPinRequest { cid, depth, origins: Vec::new(), update_from: None, holders: Default::default() },
        Arc::new(drop),
    )
    .await
}
