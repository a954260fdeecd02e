//! Turns chunks into the leaves of a file.

use crate::{
    Attributes, Block, ImportError, Layout, LongCid, Options,
    cid_format::{self, DAG_PB, RAW},
    node::{DagNode, DagWriter, Kind, UnixFs, put_header},
};
use bytes::Bytes;
use prost::encoding::uint64;
use std::io::{self, Read};

/// A chunk of a file. Its buffer has headroom, so that the chunk can be wrapped in a dag-pb node without copying.
#[derive(Debug)]
pub struct Chunk(Vec<u8>);

/// Bytes reserved before a chunk for the dag-pb and UnixFS headers. The headers need only 16. But on AMD Zen
/// processors, a copy is ten times slower if its destination starts 1 to 31 bytes further into a page than its source.
pub(crate) const ROOM_BEFORE: usize = 128;
/// Bytes reserved after a chunk for the trailing UnixFS fields.
pub(crate) const ROOM_BEHIND: usize = 8;

impl Chunk {
    /// Wraps a buffer that holds [`ROOM_BEFORE`] bytes of headroom followed by the chunk's data.
    pub(crate) fn with_headroom(buffer: Vec<u8>) -> Self {
        Self(buffer)
    }

    /// Creates a chunk by copying `data`, for callers that do their own chunking.
    pub fn copy_from(data: &[u8]) -> Self {
        let mut buffer = Vec::with_capacity(ROOM_BEFORE + data.len() + ROOM_BEHIND);
        buffer.resize(ROOM_BEFORE, 0);
        buffer.extend_from_slice(data);
        Self(buffer)
    }

    /// Reads `length` bytes, or fewer at the end of `source`. Nothing is copied or zeroed.
    ///
    /// # Errors
    /// If reading fails.
    pub fn read(source: impl Read, length: usize) -> io::Result<Self> {
        let mut buffer = Vec::with_capacity(ROOM_BEFORE + length + ROOM_BEHIND);
        buffer.resize(ROOM_BEFORE, 0);
        source.take(length as u64).read_to_end(&mut buffer)?;
        Ok(Self(buffer))
    }

    /// Turns the chunk into its data, without a copy.
    pub fn into_bytes(self) -> Bytes {
        Bytes::from(self.0).slice(ROOM_BEFORE..)
    }

    /// Returns the chunk's data, without the headroom.
    pub fn bytes(&self) -> &[u8] {
        &self.0[ROOM_BEFORE..]
    }
}

/// A chunk that has been encoded and hashed as a leaf block, ready to be added to the file's DAG.
#[derive(Debug, Clone)]
pub struct Leaf {
    pub(crate) cid: LongCid,
    pub(crate) data: Bytes,
    /// Number of file bytes in this leaf.
    pub(crate) file_size: u64,
}

impl Leaf {
    /// Returns the block to store, or `None` if it is inlined in its CID.
    pub fn block(&self) -> Option<Block> {
        cid_format::inlined(&self.cid).is_none().then(|| Block { cid: self.cid, data: self.data.clone() })
    }
}

/// Encodes and hashes chunks into leaves. Leaves are independent, so this can be done in parallel and in any order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeafFormat {
    cids: crate::CidFormat,
    /// The UnixFS type of leaf nodes; `None` for raw leaves.
    kind: Option<Kind>,
}

impl LeafFormat {
    /// Creates the leaf format that `options` specify.
    pub fn new(options: &Options) -> Self {
        let kind = match options.layout {
            // `Raw` would be valid too, but Kubo uses `File` for balanced leaves, and our CIDs must match.
            Layout::Balanced => Kind::File,
            Layout::Trickle => Kind::Raw,
        };
        Self { cids: options.cids, kind: (!options.raw_leaves).then_some(kind) }
    }

    /// Encodes `chunk` as a leaf block and hashes it. An import spends nearly all of its time here.
    ///
    /// # Errors
    /// If the hash function is `identity` and the chunk is too large to inline.
    pub fn leaf(&self, chunk: Chunk) -> Result<Leaf, ImportError> {
        let file_size = chunk.bytes().len() as u64;
        let data = self.encode(chunk);
        Ok(Leaf { cid: self.cids.cid(self.codec(), &data)?, data, file_size })
    }

    /// Makes a leaf of each chunk, as [`LeafFormat::leaf`] does. For [`LeafFormat::lanes`] chunks of similar size, this is
    /// up to several times faster.
    ///
    /// # Errors
    /// As [`LeafFormat::leaf`].
    pub fn leaves(&self, chunks: Vec<Chunk>) -> Result<Vec<Leaf>, ImportError> {
        let encode = |chunk: Chunk| (chunk.bytes().len() as u64, self.encode(chunk));
        let encoded: Vec<(u64, Bytes)> = chunks.into_iter().map(encode).collect();
        let blocks: Vec<&[u8]> = encoded.iter().map(|(_, data)| &data[..]).collect();
        let digests = self.cids.hash().digests(&blocks);
        let leaves = encoded.into_iter().zip(digests).map(|((file_size, data), digest)| {
            Ok(Leaf { cid: self.cids.cid_of_hashed(self.codec(), &data, &digest)?, data, file_size })
        });
        leaves.collect()
    }

    /// Returns how many chunks [`LeafFormat::leaves`] can hash at once on this processor.
    pub fn lanes(&self) -> usize {
        self.cids.hash().lanes()
    }

    fn codec(&self) -> u64 {
        if self.kind.is_some() { DAG_PB } else { RAW }
    }

    /// Returns the bytes of the leaf block that holds `chunk`.
    fn encode(&self, Chunk(mut buffer): Chunk) -> Bytes {
        let start = self.kind.map_or(ROOM_BEFORE, |kind| wrap(&mut buffer, kind));
        Bytes::from(buffer).slice(start..)
    }

    /// Makes the root of an empty file.
    pub(crate) fn empty(&self) -> Result<Leaf, ImportError> {
        match self.kind {
            None => self.leaf(Chunk::copy_from(&[])),
            Some(kind) => {
                self.node(UnixFs { file_size: Some(0), ..UnixFs::new(kind, Attributes::default()) })
            }
        }
    }

    /// Adds `attributes` to the only leaf of a single-chunk file. A raw leaf cannot store them and is returned
    /// unchanged.
    pub(crate) fn with_attributes(&self, leaf: Leaf, attributes: Attributes) -> Result<Leaf, ImportError> {
        if self.kind.is_none() || attributes.is_empty() {
            return Ok(leaf);
        }
        match DagNode::read(&leaf.data).and_then(|node| UnixFs::read(leaf.data.slice_ref(node.data))) {
            Ok(node) => self.node(UnixFs { attributes, ..node }),
            // Unreachable: `LeafFormat::leaf` encoded this node, so it always parses.
            Err(_) => Ok(leaf),
        }
    }

    fn node(&self, node: UnixFs) -> Result<Leaf, ImportError> {
        let file_size = node.file_size.unwrap_or(0);
        let (data, _) = DagWriter::default().finish(&node.into_bytes());
        let cid = self.cids.cid(DAG_PB, &data)?;
        Ok(Leaf { cid, data: data.into(), file_size })
    }
}

/// Wraps the chunk in a dag-pb node in place, using the buffer's headroom. Returns the offset at which the node starts.
fn wrap(buffer: &mut Vec<u8>, kind: Kind) -> usize {
    let length = buffer.len() - ROOM_BEFORE;
    uint64::encode(3, &(length as u64), buffer);
    let mut before = Vec::with_capacity(ROOM_BEFORE);
    let mut message = Vec::with_capacity(ROOM_BEFORE);
    uint64::encode(1, &(kind as u64), &mut message);
    put_header(&mut message, 2, length);
    put_header(&mut before, 1, message.len() + buffer.len() - ROOM_BEFORE);
    before.extend(message);
    let start = ROOM_BEFORE - before.len();
    buffer[start..ROOM_BEFORE].copy_from_slice(&before);
    start
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CidFormat, HashFunction};
    use cid::Version;

    #[test]
    fn a_group_of_chunks_gives_the_same_leaves_as_each_chunk_alone() {
        let format = |name| CidFormat::new(Version::V1, HashFunction::from_name(name).unwrap()).unwrap();
        let formats = [CidFormat::default(), format("sha2-256").inline(32).unwrap(), format("blake3")];
        let content: Vec<u8> = (0..2000u32).flat_map(u32::to_le_bytes).collect();
        // Equal sizes, and sizes around SHA-256's block of 64 bytes and its padding.
        let sizes: [&[usize]; 2] = [&[256], &[5000, 1, 55, 56, 63, 64, 65, 119, 120, 4096, 32]];
        for (cids, raw_leaves) in formats.into_iter().flat_map(|cids| [(cids, false), (cids, true)]) {
            let format = LeafFormat::new(&Options { cids, raw_leaves, ..Options::default() });
            for (sizes, count) in sizes.into_iter().flat_map(|sizes| (0..=35).map(move |n| (sizes, n))) {
                let chunks = || (0..count).map(|n| Chunk::copy_from(&content[n..][..sizes[n % sizes.len()]]));
                let parts = |leaf: Leaf| (leaf.cid, leaf.data, leaf.file_size);
                let together = format.leaves(chunks().collect()).unwrap().into_iter().map(parts);
                let alone = chunks().map(|chunk| parts(format.leaf(chunk).unwrap()));
                assert!(together.eq(alone), "{count} chunks, {format:?}");
            }
        }
    }
}
