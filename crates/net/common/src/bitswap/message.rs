//! Messages of bitswap (internals/wire-protocol.md#bitswap).

use super::{
    dialect::Dialect,
    schema::{Block, Entry, Envelope, Presence, Wantlist, fields},
};
use bytes::{Buf, Bytes};
use cid::{Cid, Version};
use cluster_unixfs::cid_format;
use multihash::Multihash;
use prost::{
    Message as _,
    encoding::{decode_varint, encode_varint},
    length_delimiter_len,
};
use sha2::{Digest, Sha256};

/// Largest message, in bytes, read or written.
pub(super) const MAX_MESSAGE: usize = 4 * 1024 * 1024;

/// Largest block, in bytes, that fits into a message together with the fields around it.
pub(super) const MAX_BLOCK: usize = MAX_MESSAGE - 64;

/// Limit on the entries of one message: wants (requests for blocks), blocks, and presences (answers that say whether
/// the sender has a block). Further ones are skipped and counted.
pub(super) const MAX_ENTRIES: usize = 4096;

const DAG_PB: u64 = 0x70;
const SHA2_256: u64 = 0x12;

/// How the CID of each block of the DAG begins: version 1, dag-pb, and a SHA2-256 digest of 32 bytes.
const DAG_PREFIX: [u8; 4] = [1, DAG_PB as u8, SHA2_256 as u8, 32];

/// Longest binary CID accepted: four varints and a digest of 64 bytes.
const MAX_CID: usize = 4 * 10 + 64;

/// The bytes are not a valid message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed message: {0}")]
pub(super) struct Malformed(pub(super) &'static str);

impl From<prost::DecodeError> for Malformed {
    fn from(_: prost::DecodeError) -> Self {
        Self("invalid protobuf")
    }
}

/// What a want asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WantKind {
    /// The block itself.
    Block,
    /// Only whether the peer has the block.
    Have,
    /// Cancels an earlier want for the block.
    Cancel,
}

/// An entry of a want list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Want {
    /// The block's CID.
    pub(super) cid: Cid,
    /// What the peer is asked for.
    pub(super) kind: WantKind,
    /// A greater number is more urgent.
    pub(super) priority: i32,
    /// Whether the peer should answer DONT_HAVE if it lacks the block.
    pub(super) dont_have: bool,
}

/// A Bitswap message. Block CIDs are not sent on the wire; the decoder computes them by hashing the blocks.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Message {
    /// Whether the wants replace all earlier ones.
    pub(super) full: bool,
    /// Wants and cancels.
    pub(super) wants: Vec<Want>,
    /// Blocks, each with its CID.
    pub(super) blocks: Vec<(Cid, Vec<u8>)>,
    /// Blocks that the sender has (HAVE, true) or lacks (DONT_HAVE, false).
    pub(super) presences: Vec<(Cid, bool)>,
    /// New heads of the sender; empty if there are none. Only ipfs-cluster-rs peers send and read this field.
    pub(super) announcement: Vec<u8>,
    /// Number of blocks skipped during decoding because of their kind of CID. Not sent on the wire.
    pub(super) foreign: usize,
    /// Number of entries that were left out because there were too many. Not part of the encoded message.
    pub(super) skipped: usize,
}

impl Message {
    /// Reads a message, and hashes those of its blocks that can belong to the pinset's DAG.
    ///
    /// # Errors
    /// When the bytes are not a valid message.
    pub(super) fn decode(input: &[u8]) -> Result<Self, Malformed> {
        Self::decode_with(input, |prefix, data| (prefix == DAG_PREFIX).then(|| dag_cid(data)))
    }

    /// Reads a message. `name` makes a block's CID from its prefix and its data, or skips the block.
    ///
    /// If `input` is [`Bytes`], the last block keeps its buffer. So the threads that decode allocate nothing large, for which
    /// the allocator would keep some MiB in each.
    pub(super) fn decode_with(
        input: impl Buf + Clone,
        name: fn(&[u8], &[u8]) -> Option<Cid>,
    ) -> Result<Self, Malformed> {
        let mut message = Self::default();
        let mut named = Vec::new();
        for field in fields(input) {
            let Envelope { wantlist, bare_blocks, blocks, presences, announcement } = field?;
            for field in fields(&wantlist[..]) {
                let Wantlist { entries, full } = field?;
                message.full |= full;
                if message.admits(entries.len()) {
                    for entry in &entries {
                        message.wants.push(read_want(entry)?);
                    }
                }
            }
            if !message.admits(bare_blocks.len() + blocks.len() + presences.len()) {
                continue;
            }
            let bare = bare_blocks.into_iter().map(|data| Block { prefix: DAG_PREFIX.to_vec(), data });
            for Block { prefix, data } in bare.chain(blocks) {
                match name(&prefix, &data) {
                    Some(cid) => {
                        message.blocks.push((cid, Vec::new()));
                        named.push(data);
                    }
                    None => message.foreign += 1,
                }
            }
            for Presence { cid, is_missing } in presences {
                message.presences.push((read_cid(&cid)?, !is_missing));
            }
            if !announcement.is_empty() {
                message.announcement = announcement;
            }
        }
        for ((_, block), data) in message.blocks.iter_mut().zip(named) {
            *block = data.into();
            // A small block must not hold on to a large message.
            block.shrink_to_fit();
        }
        Ok(message)
    }

    /// Says whether there is room for `count` more entries, and counts them as skipped if not.
    fn admits(&mut self, count: usize) -> bool {
        let taken = self.wants.len() + self.blocks.len() + self.foreign + self.presences.len();
        let has_room = taken + count <= MAX_ENTRIES;
        if !has_room {
            self.skipped += count;
        }
        has_room
    }

    /// Returns the encoded size of a block within a Bitswap message.
    pub(super) fn block_len(data: &[u8]) -> usize {
        let field_len = |length| 1 + length_delimiter_len(length) + length;
        field_len(field_len(DAG_PREFIX.len()) + field_len(data.len()))
    }

    /// Encodes the message with a length prefix, omitting anything that `dialect` does not support.
    pub(super) fn encode(self, dialect: Dialect) -> Vec<u8> {
        let is_current = dialect == Dialect::Current;
        let entries = self.wants.iter().map(|want| Entry {
            cid: want.cid.to_bytes(),
            priority: want.priority,
            cancel: want.kind == WantKind::Cancel,
            want_type: u64::from(is_current && want.kind == WantKind::Have),
            dont_have: is_current && want.dont_have,
        });
        let presences = self.presences.iter().filter(|_| is_current);
        let mut envelope = Envelope {
            wantlist: Wantlist { entries: entries.collect(), full: self.full }.encode_to_vec(),
            presences: presences
                .map(|(cid, have)| Presence { cid: cid.to_bytes(), is_missing: !have })
                .collect(),
            announcement: self.announcement,
            ..Envelope::default()
        };
        for (cid, data) in self.blocks {
            let data = Bytes::from(data);
            if dialect == Dialect::Oldest {
                envelope.bare_blocks.push(data);
            } else {
                envelope.blocks.push(Block { prefix: prefix(&cid), data });
            }
        }
        envelope.encode_length_delimited_to_vec()
    }
}

fn read_want(entry: &Entry) -> Result<Want, Malformed> {
    let kind = match (entry.cancel, entry.want_type) {
        (true, _) => WantKind::Cancel,
        (false, 1) => WantKind::Have,
        (false, _) => WantKind::Block,
    };
    Ok(Want { cid: read_cid(&entry.cid)?, kind, priority: entry.priority, dont_have: entry.dont_have })
}

fn read_cid(bytes: &[u8]) -> Result<Cid, Malformed> {
    parse_cid(bytes).ok_or(Malformed("invalid CID"))
}

/// Parses a binary CID. Refuses trailing bytes and varints that are longer than necessary.
pub(super) fn parse_cid(bytes: &[u8]) -> Option<Cid> {
    if bytes.len() > MAX_CID {
        return None;
    }
    Cid::try_from(bytes).ok().filter(|cid| cid.encoded_len() == bytes.len())
}

/// Computes the CID of a block of the DAG from its bytes (internals/wire-protocol.md#blocks).
pub(super) fn dag_cid(data: &[u8]) -> Cid {
    // `wrap` fails only if the digest is too long, and 32 bytes always fit.
    Cid::new_v1(DAG_PB, Multihash::wrap(SHA2_256, &Sha256::digest(data)).unwrap_or_default())
}

/// Computes the CID of a block of any version, codec and hash function.
pub(super) fn any_cid(mut prefix: &[u8], data: &[u8]) -> Option<Cid> {
    let [version, codec, hash, length] = [(); 4].map(|()| decode_varint(&mut prefix).ok());
    let hash = cid_format::multihash(hash?, length?.try_into().ok()?, data)?;
    Cid::new(version?.try_into().ok()?, codec?, hash).ok()
}

fn prefix(cid: &Cid) -> Vec<u8> {
    let mut prefix = Vec::with_capacity(4);
    let version = if cid.version() == Version::V0 { 0 } else { 1 };
    for part in [version, cid.codec(), cid.hash().code(), u64::from(cid.hash().size())] {
        encode_varint(part, &mut prefix);
    }
    prefix
}

#[cfg(test)]
mod tests;
