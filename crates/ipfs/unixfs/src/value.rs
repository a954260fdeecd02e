//! Whole values of IPLD, to convert a block from one codec to another with the same bytes as Kubo.
//!
//! The crates around `ipld-core` would give other CIDs: they sort the maps of plain JSON and CBOR, round some numbers
//! differently, and write others in another notation.

mod cbor;
mod jose;
mod json;
mod protobuf;

use crate::{
    LongCid, Malformed,
    cid_format::{CBOR, DAG_CBOR, DAG_JOSE, DAG_JSON, DAG_PB, JSON, RAW},
};
use std::collections::HashSet;

/// How deep lists and maps may be nested, as in Kubo. Reading and writing recurse.
const MAX_DEPTH: usize = 1024;

/// The longest encoded value, in bytes. A block grows when it is written as JSON.
pub const MAX_ENCODED: usize = 16 << 20;

/// The most values inside of one. Each takes up to 150 bytes, even if it is encoded in one.
const MAX_VALUES: usize = 1 << 20;

/// A value of the IPLD data model.
#[derive(Debug, Clone, PartialEq)]
pub struct Value(Node);

/// Texts are bytes, because CBOR and the names of links need not be UTF-8.
#[derive(Debug, Clone, PartialEq)]
enum Node {
    Null,
    Bool(bool),
    Integer(i128),
    Float(f64),
    Text(Vec<u8>),
    Bytes(Vec<u8>),
    Link(Box<LongCid>),
    List(Vec<Node>),
    Map(Entries),
}

type Entries = Vec<(Vec<u8>, Node)>;

/// The `dag-` codecs have links and sort their maps. Plain JSON and CBOR do neither.
#[derive(Clone, Copy, PartialEq)]
enum Dialect {
    Dag,
    Plain,
}

/// Why a value cannot be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    /// The codec is not known.
    #[error("the codec {0:#x} is not one of dag-pb, dag-cbor, dag-json, dag-jose, cbor, json and raw")]
    Codec(u64),
    /// The bytes are not valid in their codec.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// A map has a key twice.
    #[error("cannot repeat map key {0:?}")]
    RepeatedKey(String),
    /// The codec cannot express the value.
    #[error("cannot encode the value: {0}")]
    Unfit(&'static str),
    /// A limit is exceeded.
    #[error("the document has more than {MAX_DEPTH} levels, {MAX_VALUES} values or {MAX_ENCODED} bytes")]
    TooLarge,
}

impl Value {
    /// Reads a block.
    ///
    /// # Errors
    /// If the codec is unknown, or the block is invalid or too large.
    pub fn decode(codec: u64, block: &[u8]) -> Result<Self, ValueError> {
        Ok(Self(match codec {
            RAW => Node::Bytes(block.to_vec()),
            DAG_PB => protobuf::decode(block, None)?,
            DAG_CBOR => cbor::decode(block, Dialect::Dag)?,
            CBOR => cbor::decode(block, Dialect::Plain)?,
            DAG_JSON => json::decode(block, Dialect::Dag)?,
            JSON => json::decode(block, Dialect::Plain)?,
            DAG_JOSE => jose::shown(cbor::decode(block, Dialect::Dag)?)?,
            other => return Err(ValueError::Codec(other)),
        }))
    }

    /// Reads a block as `ipfs dag get` shows it: with null for the fields that a node of dag-pb lacks.
    ///
    /// # Errors
    /// As [`Value::decode`].
    pub fn decode_to_show(codec: u64, block: &[u8]) -> Result<Self, ValueError> {
        if codec == DAG_PB {
            protobuf::decode(block, Some(&Node::Null)).map(Self)
        } else {
            Self::decode(codec, block)
        }
    }

    /// Writes a block.
    ///
    /// # Errors
    /// If the codec is unknown, or cannot express the value.
    pub fn encode(self, codec: u64) -> Result<Vec<u8>, ValueError> {
        let mut out = Vec::new();
        match (codec, self.0) {
            (RAW, Node::Bytes(bytes)) => out = bytes,
            (RAW, _) => return Err(ValueError::Unfit("raw takes only bytes")),
            (DAG_PB, node) => out = protobuf::encode(node)?,
            (DAG_CBOR, node) => cbor::write(&node, Dialect::Dag, &mut out)?,
            (CBOR, node) => cbor::write(&node, Dialect::Plain, &mut out)?,
            (DAG_JSON, node) => out = json::encode(&node, Dialect::Dag)?,
            (JSON, node) => out = json::encode(&node, Dialect::Plain)?,
            (DAG_JOSE, node) => cbor::write(&jose::stored(node)?, Dialect::Dag, &mut out)?,
            (other, _) => return Err(ValueError::Codec(other)),
        }
        Ok(out)
    }

    /// Returns the entry `name` of a map, or the item of a list that has this number.
    pub fn into_child(self, name: &str) -> Option<Self> {
        match self.0 {
            Node::Map(mut entries) => remove(&mut entries, name).map(Self),
            Node::List(items) => items.into_iter().nth(name.parse().ok()?).map(Self),
            _ => None,
        }
    }
}

/// The rest of a block that is being read.
struct Input<'a> {
    rest: &'a [u8],
    dialect: Dialect,
    values: usize,
}

impl Input<'_> {
    fn count_value(&mut self, depth: usize) -> Result<(), ValueError> {
        self.values += 1;
        if depth > MAX_DEPTH || self.values > MAX_VALUES { Err(ValueError::TooLarge) } else { Ok(()) }
    }
}

fn checked_map(entries: Entries) -> Result<Node, ValueError> {
    let mut keys = HashSet::new();
    match entries.iter().find(|(key, _)| !keys.insert(key)) {
        Some((key, _)) => Err(ValueError::RepeatedKey(String::from_utf8_lossy(key).into_owned())),
        None => Ok(Node::Map(entries)),
    }
}

fn remove(entries: &mut Entries, name: &str) -> Option<Node> {
    let at = entries.iter().position(|(key, _)| key == name.as_bytes())?;
    Some(entries.remove(at).1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn depth_values_and_output_are_limited() {
        // The gate does not optimise this test program, so the deepest document needs more than the usual stack.
        std::thread::Builder::new().stack_size(64 << 20).spawn(check_limits).unwrap().join().unwrap();
    }

    fn check_limits() {
        let nested = |depth, inner: &str| ["[".repeat(depth), "]".repeat(depth)].join(inner).into_bytes();
        let deepest = Value::decode(DAG_JSON, &nested(MAX_DEPTH, "0")).unwrap().encode(DAG_CBOR).unwrap();
        assert_eq!(Value::decode(DAG_CBOR, &deepest).unwrap().encode(DAG_JSON), Ok(nested(MAX_DEPTH, "0")));
        assert_eq!(Value::decode(DAG_JSON, &nested(100_000, "0")), Err(ValueError::TooLarge));
        assert_eq!(Value::decode(DAG_CBOR, &vec![0x81; 100_000]), Err(ValueError::TooLarge));
        let endless = [vec![0x9b], vec![0xff; 8], vec![0; MAX_VALUES]].concat();
        assert_eq!(Value::decode(DAG_CBOR, &endless), Err(ValueError::TooLarge));
        // Plain JSON indents each of these items.
        let wide = Value::decode(JSON, &nested(1000, &vec!["0"; 20_000].join(","))).unwrap();
        assert_eq!(wide.encode(JSON), Err(ValueError::TooLarge));
    }
}
