//! Values as dag-pb. Unlike in UnixFS, a field that is absent differs from one that is empty.

use super::{Node, ValueError, remove};
use crate::{
    Malformed,
    node::{DagNode, read_cid},
};
use prost::Message;

const UNFIT: ValueError =
    ValueError::Unfit("dag-pb takes Links, each with Hash and perhaps Name and Tsize, and perhaps Data");

#[derive(Message)]
struct Fields {
    #[prost(bytes = "vec", optional, tag = "1")]
    data: Option<Vec<u8>>,
    #[prost(message, repeated, tag = "2")]
    links: Vec<LinkFields>,
}

#[derive(Message)]
struct LinkFields {
    #[prost(bytes = "vec", required, tag = "1")]
    cid: Vec<u8>,
    #[prost(bytes = "vec", optional, tag = "2")]
    name: Option<Vec<u8>>,
    #[prost(uint64, optional, tag = "3")]
    size: Option<u64>,
}

/// `absent` stands in for the fields that the block lacks.
pub(super) fn decode(block: &[u8], absent: Option<&Node>) -> Result<Node, ValueError> {
    // This is stricter than protobuf.
    if DagNode::read(block)?.links.len() > super::MAX_VALUES / 4 {
        return Err(ValueError::TooLarge);
    }
    let Fields { data, links } = Fields::decode(block).or(Err(Malformed("it is not protobuf")))?;
    let links = links.into_iter().map(|LinkFields { cid, name, size }| {
        map(
            absent,
            [
                ("Hash", read_cid(&cid).map(|cid| Node::Link(cid.into()))),
                ("Name", name.map(Node::Text)),
                ("Tsize", size.map(|size| Node::Integer(size.into()))),
            ],
        )
    });
    Ok(map(absent, [("Links", Some(Node::List(links.collect()))), ("Data", data.map(Node::Bytes))]))
}

fn map<const N: usize>(absent: Option<&Node>, fields: [(&str, Option<Node>); N]) -> Node {
    Node::Map(
        fields
            .into_iter()
            .filter_map(|(name, value)| Some((name.into(), value.or(absent.cloned())?)))
            .collect(),
    )
}

pub(super) fn encode(node: Node) -> Result<Vec<u8>, ValueError> {
    let (links, data) = match fields(node, ["Links", "Data"])? {
        [Some(Node::List(links)), None] => (links, None),
        [Some(Node::List(links)), Some(Node::Bytes(data))] => (links, Some(data)),
        _ => return Err(UNFIT),
    };
    let mut links = links.into_iter().map(link).collect::<Result<Vec<_>, _>>()?;
    links.sort_by_cached_key(|link| link.name.clone().unwrap_or_default());
    // The links come first, against the order of the tags.
    Ok([Fields { links, data: None }, Fields { links: Vec::new(), data }]
        .map(|part| part.encode_to_vec())
        .concat())
}

fn link(node: Node) -> Result<LinkFields, ValueError> {
    let [Some(Node::Link(cid)), name, size] = fields(node, ["Hash", "Name", "Tsize"])? else {
        return Err(UNFIT);
    };
    let name = name.map(|name| if let Node::Text(name) = name { Ok(name) } else { Err(UNFIT) });
    let size =
        size.map(|size| if let Node::Integer(size @ 0..) = size { Ok(size as u64) } else { Err(UNFIT) });
    Ok(LinkFields { cid: cid.to_bytes(), name: name.transpose()?, size: size.transpose()? })
}

/// Takes a map apart that has no other keys than `names`.
fn fields<const N: usize>(node: Node, names: [&str; N]) -> Result<[Option<Node>; N], ValueError> {
    let Node::Map(mut entries) = node else { return Err(UNFIT) };
    let fields = names.map(|name| remove(&mut entries, name).filter(|value| *value != Node::Null));
    if entries.is_empty() { Ok(fields) } else { Err(UNFIT) }
}
