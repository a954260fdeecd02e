//! The names of codecs in options.

use super::error::CallError;
use crate::arguments::integer;
use cluster_unixfs::cid_format::{CBOR, DAG_CBOR, DAG_JOSE, DAG_JSON, DAG_PB, JSON, RAW};

/// Those that `ipfs cid codecs --supported` lists. Any other can be given by its number.
const NAMES: [(&str, u64); 9] = [
    ("cbor", CBOR),
    ("dag-cbor", DAG_CBOR),
    ("dag-jose", DAG_JOSE),
    ("dag-json", DAG_JSON),
    ("dag-pb", DAG_PB),
    ("git-raw", 0x78),
    ("json", JSON),
    ("libp2p-key", LIBP2P_KEY),
    ("raw", RAW),
];

pub(super) const LIBP2P_KEY: u64 = 0x72;

pub(super) fn code(name: &str) -> Result<u64, CallError> {
    let named = NAMES.iter().find(|(known, _)| *known == name).map(|(_, code)| *code);
    named.or_else(|| integer(name)?.try_into().ok()).ok_or_else(|| CallError::Codec(name.to_owned()))
}
