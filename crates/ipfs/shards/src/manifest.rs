//! The list of the shards of one root: a dag-pb block that links to pages. A page is a raw block, so its CIDs are no links.

use crate::{FormatError, named};
use cid::Cid;
use cluster_unixfs::{
    Block, LongCid,
    cid_format::{DAG_PB, RAW},
    node::{DagNode, DagWriter},
};
use prost::Message;

const MAGIC: &[u8] = b"ipfs-cluster-manifest/";
const FORMAT: u32 = 1;

const PER_PAGE: usize = 8192;
const MAX_PAGES: usize = 512;

/// A shard, as a manifest names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    /// The CID of its list.
    pub cid: Cid,
    /// Its bytes.
    pub size: u64,
    /// Whether it has the blocks that connect other shards.
    pub is_interior: bool,
}

#[derive(Message)]
struct Head {
    #[prost(uint32, tag = "1")]
    format: u32,
    #[prost(bytes = "vec", tag = "2")]
    root: Vec<u8>,
    #[prost(uint64, tag = "3")]
    shards: u64,
}

#[derive(Message)]
struct Page {
    #[prost(message, repeated, tag = "1")]
    shards: Vec<Row>,
}

#[derive(Message)]
struct Row {
    #[prost(bytes = "vec", tag = "1")]
    cid: Vec<u8>,
    #[prost(uint64, tag = "2")]
    size: u64,
    #[prost(bool, tag = "3")]
    is_interior: bool,
}

fn read_cid(bytes: &[u8]) -> Result<Cid, FormatError> {
    let cid = Cid::try_from(bytes).ok().filter(|cid| cid.encoded_len() == bytes.len());
    cid.ok_or(FormatError::Invalid("a CID is malformed"))
}

/// The shards that together have all blocks below a root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// The root of the content.
    pub root: Cid,
    /// The shards.
    pub shards: Vec<Shard>,
}

impl Manifest {
    /// The most shards of one root.
    pub const MAX_SHARDS: usize = MAX_PAGES * PER_PAGE;

    /// Returns the pages, and then the block that links to them.
    ///
    /// # Errors
    /// If there are too many shards.
    pub fn encode(&self) -> Result<Vec<Block>, FormatError> {
        if self.shards.len() > Self::MAX_SHARDS {
            return Err(FormatError::Invalid("it has more than 4,194,304 shards"));
        }
        let row = |it: &Shard| Row { cid: it.cid.to_bytes(), size: it.size, is_interior: it.is_interior };
        let page = |shards: &[Shard]| Page { shards: shards.iter().map(row).collect() }.encode_to_vec();
        let mut blocks = Vec::from_iter(self.shards.chunks(PER_PAGE).map(|shards| named(RAW, page(shards))));
        let mut node = DagWriter::default();
        blocks.iter().for_each(|page| node.link(&[], &page.cid.to_bytes(), page.data.len() as u64));
        let head = Head { format: FORMAT, root: self.root.to_bytes(), shards: self.shards.len() as u64 };
        blocks.push(named(DAG_PB, node.finish(&[MAGIC, &head.encode_to_vec()].concat()).0));
        Ok(blocks)
    }
}

/// The root block of a [`Manifest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManifestHead {
    /// The root of the content.
    pub root: Cid,
    /// The pages, in their order.
    pub pages: Vec<LongCid>,
    shards: usize,
}

impl ManifestHead {
    /// Reads the block.
    ///
    /// # Errors
    /// If it is invalid, beyond the limits, or of a later format.
    pub fn decode(block: &[u8]) -> Result<Self, FormatError> {
        const INVALID: FormatError = FormatError::Invalid("it is no manifest");
        let node = DagNode::read(block).map_err(|_| INVALID)?;
        let head = node.data.strip_prefix(MAGIC).and_then(|head| Head::decode(head).ok()).ok_or(INVALID)?;
        if head.format != FORMAT {
            return Err(if head.format > FORMAT { FormatError::Newer(head.format) } else { INVALID });
        }
        let shards = usize::try_from(head.shards).ok().filter(|count| *count <= Manifest::MAX_SHARDS);
        let shards = shards.filter(|count| count.div_ceil(PER_PAGE) == node.links.len());
        let pages =
            node.links.iter().map(|link| LongCid::try_from(link.cid).ok().filter(|it| it.codec() == RAW));
        let (shards, pages) =
            shards.zip(pages.collect()).ok_or(FormatError::Invalid("its pages do not fit"))?;
        Ok(Self { root: read_cid(&head.root)?, pages, shards })
    }

    /// Reads the page with this number.
    ///
    /// # Errors
    /// If it is invalid, or has not as many shards as it should.
    pub fn decode_page(&self, number: usize, block: &[u8]) -> Result<Vec<Shard>, FormatError> {
        const INVALID: FormatError = FormatError::Invalid("it is no page of the manifest");
        let expected = self.shards.saturating_sub(number.saturating_mul(PER_PAGE)).min(PER_PAGE);
        // Empty rows take two bytes, and many times that in memory.
        let page = (block.len() <= 128 * expected).then(|| Page::decode(block).ok()).flatten();
        let rows = page.map(|page| page.shards).filter(|rows| rows.len() == expected).ok_or(INVALID)?;
        let shard =
            |row: Row| Ok(Shard { cid: read_cid(&row.cid)?, size: row.size, is_interior: row.is_interior });
        rows.into_iter().map(shard).collect()
    }
}
