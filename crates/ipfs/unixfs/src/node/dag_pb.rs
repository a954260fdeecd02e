//! The dag-pb codec. A node is encoded as its links followed by its data.
//!
//! A derived protobuf message cannot stand for a whole node. It would write the data first, which gives other CIDs than
//! Kubo's, and it would accept the repeated, misplaced and unknown fields that Kubo refuses.

use super::Malformed;
use crate::LongCid;
use prost::{
    Message,
    encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint, message},
};

const DATA: u32 = 1;
const LINK: u32 = 2;

/// A link as it is written: Kubo leaves out neither an empty name nor the size 0.
#[derive(Message)]
struct WrittenLink {
    #[prost(bytes = "vec", required, tag = "1")]
    cid: Vec<u8>,
    #[prost(bytes = "vec", required, tag = "2")]
    name: Vec<u8>,
    #[prost(uint64, required, tag = "3")]
    cumulative_size: u64,
}

/// Encodes a DAG-PB node incrementally, one link at a time.
#[derive(Debug, Default)]
pub struct DagWriter {
    bytes: Vec<u8>,
    /// The sum of the cumulative sizes of the links added so far.
    linked: u64,
}

impl DagWriter {
    /// Appends a link. The caller must add links sorted by name.
    pub fn link(&mut self, name: &[&[u8]], cid: &[u8], cumulative_size: u64) {
        let link = WrittenLink { cid: cid.to_vec(), name: name.concat(), cumulative_size };
        message::encode(LINK, &link, &mut self.bytes);
        self.linked = self.linked.saturating_add(cumulative_size);
    }

    /// Appends the `Data` field. Returns the encoded node and its cumulative size, which includes all linked blocks.
    pub fn finish(mut self, data: &[u8]) -> (Vec<u8>, u64) {
        put_header(&mut self.bytes, DATA, data.len());
        self.bytes.extend_from_slice(data);
        let cumulative_size = self.linked.saturating_add(self.bytes.len() as u64);
        (self.bytes, cumulative_size)
    }
}

/// Appends the key and the length of a field of bytes. The caller appends the bytes.
pub(crate) fn put_header(out: &mut Vec<u8>, field: u32, length: usize) {
    encode_key(field, WireType::LengthDelimited, out);
    encode_varint(length as u64, out);
}

/// Returns the encoded size of a link.
pub(crate) fn link_len(name: &[u8], cid: &[u8], cumulative_size: u64) -> usize {
    message::encoded_len(LINK, &WrittenLink { cid: cid.to_vec(), name: name.to_vec(), cumulative_size })
}

/// A decoded node.
#[derive(Debug, Default, PartialEq)]
pub struct DagNode<'a> {
    /// Its links, in their order.
    pub links: Vec<NodeLink<'a>>,
    /// Its field `Data`.
    pub data: &'a [u8],
}

/// A link of a node.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeLink<'a> {
    /// Bytes of a valid CID.
    pub cid: &'a [u8],
    /// Empty in a file.
    pub name: &'a [u8],
    /// What the link says of the size of all blocks below it.
    pub cumulative_size: u64,
}

impl<'a> DagNode<'a> {
    /// Decodes a node as strictly as Kubo does: at most one `Data` field, either before or after all the links.
    pub fn read(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut node = Self::default();
        let mut has_data = false;
        let mut links_ended = false;
        while !bytes.is_empty() {
            match next_field(&mut bytes)? {
                (DATA, _) if has_data => return Err(Malformed("it has data twice")),
                (DATA, Value::Bytes(data)) => {
                    node.data = data;
                    has_data = true;
                    links_ended = !node.links.is_empty();
                }
                (LINK, _) if links_ended => return Err(Malformed("data stands between its links")),
                (LINK, Value::Bytes(link)) => node.links.push(NodeLink::read(link)?),
                _ => return Err(Malformed("it has a field that is neither links nor data")),
            }
        }
        Ok(node)
    }
}

impl<'a> NodeLink<'a> {
    fn read(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut cid = None;
        let mut name = &[][..];
        let mut cumulative_size = 0;
        let mut last = 0;
        while !bytes.is_empty() {
            let (field, value) = next_field(&mut bytes)?;
            if field <= last {
                return Err(Malformed("a link has fields that are repeated or out of order"));
            }
            match (field, value) {
                (1, Value::Bytes(bytes)) => cid = Some(bytes).filter(|bytes| is_cid(bytes)),
                (2, Value::Bytes(bytes)) => name = bytes,
                (3, Value::Number(number)) => cumulative_size = number,
                _ => return Err(Malformed("a link has an unknown field")),
            }
            last = field;
        }
        Ok(Self { cid: cid.ok_or(Malformed("a link has no valid CID"))?, name, cumulative_size })
    }
}

enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

/// Removes the next field from `input`, and returns its number and its value.
#[inline(always)] // It runs four times for each link, and a call costs more than most fields do.
fn next_field<'a>(input: &mut &'a [u8]) -> Result<(u32, Value<'a>), Malformed> {
    // The usual field has one byte for its key, and one for its length.
    if let [key @ (0x0a | 0x12), length @ ..0x80, ref rest @ ..] = **input
        && let Some((bytes, rest)) = rest.split_at_checked(length.into())
    {
        *input = rest;
        return Ok((u32::from(key >> 3), Value::Bytes(bytes)));
    }
    let invalid = |_| Malformed("it has an invalid number");
    let (field, wire_type) = decode_key(input).map_err(invalid)?;
    let number = decode_varint(input).map_err(invalid)?;
    match wire_type {
        WireType::Varint => Ok((field, Value::Number(number))),
        WireType::LengthDelimited => {
            let bytes = usize::try_from(number).ok().and_then(|length| input.split_off(..length));
            Ok((field, Value::Bytes(bytes.ok_or(Malformed("a field is cut off"))?)))
        }
        _ => Err(Malformed("a field has an unknown type")),
    }
}

/// Knows the usual CIDs without decoding them, since each request for a path checks all links of its folders.
fn is_cid(bytes: &[u8]) -> bool {
    match bytes {
        [0x12, 32, digest @ ..] | [1, 0x55 | 0x70, 0x12, 32, digest @ ..] if digest.len() == 32 => true,
        _ => read_cid(bytes).is_some(),
    }
}

/// Reads a CID. Returns `None` if it is invalid, or if more bytes follow it.
pub(crate) fn read_cid(bytes: &[u8]) -> Option<LongCid> {
    LongCid::try_from(bytes).ok().filter(|cid| cid.encoded_len() == bytes.len())
}
