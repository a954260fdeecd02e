//! Reads dag-cbor, dag-jose and dag-json documents in place. A decoder would build the whole value first, in many times
//! the block's size, would reorder the entries of maps, and would refuse deep nesting.
//!
//! A *value* here is the rest of a block, from the first byte of that value on.

pub(crate) mod cbor;
pub(crate) mod json;

use crate::{
    LongCid, Malformed,
    cid_format::{DAG_CBOR, DAG_JOSE, DAG_JSON},
    node::read_cid,
};

pub(crate) const BAD_LINK: Malformed = Malformed("a link has no valid CID");

/// A codec of documents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    Cbor,
    Jose,
    Json,
}

impl Codec {
    pub(crate) fn of(cid: &LongCid) -> Option<Self> {
        match cid.codec() {
            DAG_CBOR => Some(Self::Cbor),
            DAG_JOSE => Some(Self::Jose),
            DAG_JSON => Some(Self::Json),
            _ => None,
        }
    }

    /// Checks a whole block, and returns its links in order.
    pub(crate) fn links(self, block: &[u8]) -> Result<Vec<LongCid>, Malformed> {
        let mut links = if self == Self::Json { json::links(block) } else { cbor::links(block) }?;
        links.extend(self.signed(block));
        Ok(links)
    }

    /// Returns the document that a dag-jose block signs. Its CID is stored as plain bytes, and counts as the entry `link`.
    pub(crate) fn signed(self, block: &[u8]) -> Option<LongCid> {
        if self != Self::Jose || cbor::child(block, "link").is_some() {
            return None;
        }
        read_cid(cbor::bytes(cbor::child(block, "payload")?)?)
    }

    /// Returns the entry `name` of a map, or the item of a list that has this number.
    pub(crate) fn child<'a>(self, value: &'a [u8], name: &str) -> Option<&'a [u8]> {
        if self == Self::Json { json::child(value, name) } else { cbor::child(value, name) }
    }

    /// Returns where a value of a checked block points, if it is a link.
    pub(crate) fn link(self, value: &[u8]) -> Option<LongCid> {
        if self == Self::Json { json::link_text(value)?.parse().ok() } else { cbor::link(value) }
    }
}
