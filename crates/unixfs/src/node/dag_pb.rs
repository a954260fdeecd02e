//! The dag-pb codec. A node is encoded as its links followed by its data.

use super::fields::{Malformed, Value, bytes_len, next_field, put_bytes, put_header, put_varint, varint_len};
use crate::LongCid;

/// Encodes a DAG-PB node incrementally, one link at a time.
#[derive(Debug, Default)]
pub(crate) struct DagWriter {
    bytes: Vec<u8>,
    /// The sum of the cumulative sizes of the links added so far.
    linked: u64,
}

impl DagWriter {
    /// Appends a link. The caller must add links sorted by name.
    pub(crate) fn link(&mut self, name: &[&[u8]], cid: &[u8], cumulative_size: u64) {
        let name_len = name.iter().map(|part| part.len()).sum();
        put_header(&mut self.bytes, 2, link_fields_len(name_len, cid.len(), cumulative_size));
        put_bytes(&mut self.bytes, 1, cid);
        put_header(&mut self.bytes, 2, name_len);
        name.iter().for_each(|part| self.bytes.extend_from_slice(part));
        put_varint(&mut self.bytes, 3, cumulative_size);
        self.linked = self.linked.saturating_add(cumulative_size);
    }

    /// Appends the `Data` field. Returns the encoded node and its cumulative size, which includes all linked blocks.
    pub(crate) fn finish(mut self, data: &[u8]) -> (Vec<u8>, u64) {
        put_bytes(&mut self.bytes, 1, data);
        let cumulative_size = self.linked.saturating_add(self.bytes.len() as u64);
        (self.bytes, cumulative_size)
    }
}

/// Returns the encoded size of a link whose name and CID are `name` and `cid` bytes long.
pub(crate) fn link_len(name: usize, cid: usize, cumulative_size: u64) -> usize {
    bytes_len(link_fields_len(name, cid, cumulative_size))
}

fn link_fields_len(name: usize, cid: usize, cumulative_size: u64) -> usize {
    bytes_len(cid) + bytes_len(name) + varint_len(cumulative_size)
}

/// A decoded node.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct DagNode<'a> {
    pub(crate) links: Vec<NodeLink<'a>>,
    pub(crate) data: &'a [u8],
}

/// A link of a node.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct NodeLink<'a> {
    /// Bytes of a valid CID.
    pub(crate) cid: &'a [u8],
    pub(crate) name: &'a [u8],
    pub(crate) cumulative_size: u64,
}

impl<'a> DagNode<'a> {
    /// Decodes a node as strictly as Kubo does: at most one `Data` field, either before or after all the links.
    pub(crate) fn read(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut node = Self::default();
        let (mut has_data, mut links_ended) = (false, false);
        while let Some((field, value)) = next_field(&mut bytes)? {
            match field {
                1 if has_data => return Err(Malformed("it has data twice")),
                1 => {
                    node.data = value.bytes()?;
                    (has_data, links_ended) = (true, !node.links.is_empty());
                }
                2 if links_ended => return Err(Malformed("data stands between its links")),
                2 => node.links.push(NodeLink::read(value.bytes()?)?),
                _ => return Err(Malformed("it has a field that is neither links nor data")),
            }
        }
        Ok(node)
    }
}

impl<'a> NodeLink<'a> {
    fn read(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        let (mut cid, mut name, mut cumulative_size, mut last) = (None, &[][..], 0, 0);
        while let Some((field, value)) = next_field(&mut bytes)? {
            if field <= last {
                return Err(Malformed("a link has fields that are repeated or out of order"));
            }
            match (field, value) {
                (1, Value::Bytes(bytes)) => cid = read_cid(bytes).map(|_| bytes),
                (2, Value::Bytes(bytes)) => name = bytes,
                (3, Value::Number(number)) => cumulative_size = number,
                _ => return Err(Malformed("a link has an unknown field")),
            }
            last = field;
        }
        Ok(Self { cid: cid.ok_or(Malformed("a link has no valid CID"))?, name, cumulative_size })
    }
}

/// Reads a CID. Returns `None` if it is invalid, or if more bytes follow it.
pub(crate) fn read_cid(bytes: &[u8]) -> Option<LongCid> {
    LongCid::try_from(bytes).ok().filter(|cid| cid.encoded_len() == bytes.len())
}
