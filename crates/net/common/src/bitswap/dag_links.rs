//! Finds the links of a block of the DAG.

use super::{message::parse_cid, schema::fields};
use cid::Cid;

/// At most this many links are read from one block. A block has one link for each head that existed when it was made.
const MAX_LINKS: usize = 256;

#[derive(prost::Message)]
struct Node {
    #[prost(message, repeated, tag = "2")]
    links: Vec<Link>,
}

#[derive(prost::Message)]
struct Link {
    #[prost(bytes = "vec", tag = "1")]
    cid: Vec<u8>,
}

/// Returns the links of a dag-pb block, up to the first error.
pub(super) fn dag_links(block: &[u8]) -> Vec<Cid> {
    let links = fields::<Node>(block).map_while(Result::ok).flat_map(|node| node.links);
    links.filter_map(|link| parse_cid(&link.cid)).take(MAX_LINKS).collect()
}
