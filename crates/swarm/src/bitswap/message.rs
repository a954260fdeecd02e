//! Messages of bitswap (reference/wire-protocol.md#bitswap).

use super::{
    dialect::Dialect,
    fields::{Malformed, Value, bytes_len, next_field, put_bytes, put_header, put_number, varint},
};
use cid::{Cid, Version};
use multihash::Multihash;
use prost::encoding::encode_varint;
use sha2::{Digest, Sha256};

/// Largest message, in bytes, read or written.
pub(super) const MAX_MESSAGE: usize = 4 * 1024 * 1024;

/// Largest block, in bytes, that fits into a message together with the fields around it.
pub(super) const MAX_BLOCK: usize = MAX_MESSAGE - 64;

/// Limit on the entries of one message: wants (requests for blocks), blocks, and presences (answers that say whether
/// the sender has a block). Further ones are skipped and counted.
pub(super) const MAX_ENTRIES: usize = 4096;

/// The field for [`Message::announcement`]. Its number is far from those of bitswap's own fields.
const ANNOUNCEMENT: u64 = 9096;

const DAG_PB: u64 = 0x70;
const SHA2_256: u64 = 0x12;

/// Longest binary CID accepted: four varints and a digest of 64 bytes.
const MAX_CID: usize = 4 * 10 + 64;

/// What a want asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WantKind {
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
    /// Number of blocks skipped during decoding because their CID type is not the one used by the pinset's DAG. Not
    /// sent on the wire.
    pub(super) foreign: usize,
    /// Number of entries that were left out because there were too many. Not part of the encoded message.
    pub(super) skipped: usize,
}

impl Message {
    /// Reads a message and hashes its blocks.
    ///
    /// # Errors
    /// When the bytes are not a valid message.
    pub(super) fn decode(mut input: &[u8]) -> Result<Self, Malformed> {
        let mut message = Self::default();
        while let Some((field, value)) = next_field(&mut input)? {
            match field {
                1 => message.read_wantlist(value.bytes()?)?,
                2..=4 if !message.has_room() => message.skipped += 1,
                2 => {
                    let data = value.bytes()?;
                    message.blocks.push((dag_cid(data), data.to_vec()));
                }
                3 => message.read_payload(value.bytes()?)?,
                4 => message.presences.push(read_presence(value.bytes()?)?),
                ANNOUNCEMENT => message.announcement = value.bytes().unwrap_or_default().to_vec(),
                _ => {}
            }
        }
        Ok(message)
    }

    fn has_room(&self) -> bool {
        self.wants.len() + self.blocks.len() + self.foreign + self.presences.len() < MAX_ENTRIES
    }

    fn read_wantlist(&mut self, mut input: &[u8]) -> Result<(), Malformed> {
        while let Some((field, value)) = next_field(&mut input)? {
            match field {
                1 if !self.has_room() => self.skipped += 1,
                1 => self.wants.push(read_want(value.bytes()?)?),
                2 => self.full = value.number()? != 0,
                _ => {}
            }
        }
        Ok(())
    }

    fn read_payload(&mut self, mut input: &[u8]) -> Result<(), Malformed> {
        let (mut prefix, mut data): (&[u8], &[u8]) = (&[], &[]);
        while let Some((field, value)) = next_field(&mut input)? {
            match field {
                1 => prefix = value.bytes()?,
                2 => data = value.bytes()?,
                _ => {}
            }
        }
        match (varint(&mut prefix)?, varint(&mut prefix)?, varint(&mut prefix)?, varint(&mut prefix)?) {
            (1, DAG_PB, SHA2_256, 32) if prefix.is_empty() => {
                self.blocks.push((dag_cid(data), data.to_vec()))
            }
            _ => self.foreign += 1,
        }
        Ok(())
    }

    /// Returns the encoded size of a block within a Bitswap message.
    pub(super) fn block_len(data: &[u8]) -> usize {
        bytes_len(bytes_len(4) + bytes_len(data.len()))
    }

    /// Encodes the message with a length prefix, omitting anything that `dialect` does not support.
    pub(super) fn encode(&self, dialect: Dialect) -> Vec<u8> {
        let mut list = Vec::with_capacity(self.wants.len() * 52);
        for want in &self.wants {
            write_want(&mut list, want, dialect);
        }
        put_number(&mut list, 2, u64::from(self.full));

        let blocks: usize = self.blocks.iter().map(|(_, data)| Self::block_len(data)).sum();
        let mut body = Vec::with_capacity(list.len() + 16 + blocks + self.presences.len() * 44);
        put_bytes(&mut body, 1, &list);
        for (cid, data) in &self.blocks {
            if dialect == Dialect::Oldest {
                put_bytes(&mut body, 2, data);
                continue;
            }
            let prefix = prefix(cid);
            put_header(&mut body, 3, bytes_len(prefix.len()) + bytes_len(data.len()));
            put_bytes(&mut body, 1, &prefix);
            put_bytes(&mut body, 2, data);
        }
        if dialect == Dialect::Current {
            for (cid, have) in &self.presences {
                let cid = cid.to_bytes();
                put_header(&mut body, 4, bytes_len(cid.len()) + if *have { 0 } else { 2 });
                put_bytes(&mut body, 1, &cid);
                put_number(&mut body, 2, u64::from(!have));
            }
        }
        if !self.announcement.is_empty() {
            put_bytes(&mut body, ANNOUNCEMENT, &self.announcement);
        }

        let mut frame = Vec::with_capacity(body.len() + 4);
        encode_varint(body.len() as u64, &mut frame);
        frame.extend_from_slice(&body);
        frame
    }
}

fn read_want(mut input: &[u8]) -> Result<Want, Malformed> {
    let (mut cid, mut priority, mut cancel, mut have, mut dont_have) = (None, 0, false, false, false);
    while let Some((field, value)) = next_field(&mut input)? {
        match field {
            1 => cid = Some(read_cid(value)?),
            // The priority is a protobuf `int32`: keep the low 32 bits of the varint.
            2 => priority = value.number()? as u32 as i32,
            3 => cancel = value.number()? != 0,
            4 => have = value.number()? == 1,
            5 => dont_have = value.number()? != 0,
            _ => {}
        }
    }
    let kind = match (cancel, have) {
        (true, _) => WantKind::Cancel,
        (false, true) => WantKind::Have,
        (false, false) => WantKind::Block,
    };
    Ok(Want { cid: cid.ok_or(Malformed("a want has no CID"))?, kind, priority, dont_have })
}

fn write_want(list: &mut Vec<u8>, want: &Want, dialect: Dialect) {
    let cid = want.cid.to_bytes();
    let mut entry = Vec::with_capacity(cid.len() + 14);
    put_bytes(&mut entry, 1, &cid);
    // A negative int32 is written as ten bytes, so extend the sign first.
    put_number(&mut entry, 2, i64::from(want.priority) as u64);
    put_number(&mut entry, 3, u64::from(want.kind == WantKind::Cancel));
    if dialect == Dialect::Current {
        put_number(&mut entry, 4, u64::from(want.kind == WantKind::Have));
        put_number(&mut entry, 5, u64::from(want.dont_have));
    }
    put_bytes(list, 1, &entry);
}

fn read_presence(mut input: &[u8]) -> Result<(Cid, bool), Malformed> {
    let (mut cid, mut have) = (None, true);
    while let Some((field, value)) = next_field(&mut input)? {
        match field {
            1 => cid = Some(read_cid(value)?),
            2 => have = value.number()? == 0,
            _ => {}
        }
    }
    Ok((cid.ok_or(Malformed("a presence has no CID"))?, have))
}

fn read_cid(value: Value<'_>) -> Result<Cid, Malformed> {
    parse_cid(value.bytes()?).ok_or(Malformed("invalid CID"))
}

/// Parses a binary CID. Refuses trailing bytes and varints that are longer than necessary.
pub(super) fn parse_cid(bytes: &[u8]) -> Option<Cid> {
    if bytes.len() > MAX_CID {
        return None;
    }
    Cid::try_from(bytes).ok().filter(|cid| cid.encoded_len() == bytes.len())
}

/// Computes the CID of a block of the DAG from its bytes (reference/wire-protocol.md#blocks).
pub(super) fn dag_cid(data: &[u8]) -> Cid {
    // `wrap` fails only if the digest is too long, and 32 bytes always fit.
    Cid::new_v1(DAG_PB, Multihash::wrap(SHA2_256, &Sha256::digest(data)).unwrap_or_default())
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
