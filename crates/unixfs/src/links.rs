//! The links from a block to other blocks, in every codec that has links.

use crate::{
    LongCid, Malformed,
    cid_format::{self, CBOR, DAG_CBOR, DAG_JOSE, DAG_JSON, DAG_PB, JSON, RAW},
    node::{DagNode, read_cid},
    read::ReadError,
};
use cid::{Cid, CidGeneric};
use serde_json::Value;

/// The CBOR tag of a link.
const LINK_TAG: u64 = 42;

/// Returns whether blocks with the codec of `cid` may have links, and so must be read to walk a DAG.
pub fn may_link(cid: &Cid) -> bool {
    !matches!(cid.codec(), RAW | CBOR | JSON)
}

/// Returns the stored blocks that `block` links to, in order. A block that is inlined in its link is replaced by the
/// blocks that it links to.
///
/// # Errors
/// If the block is not valid in its codec, or the codec is unknown.
pub fn links<const S: usize>(cid: &CidGeneric<S>, block: &[u8]) -> Result<Vec<Cid>, ReadError> {
    let mut found = Vec::new();
    add_links(&cid_format::lengthen(cid), block, &mut found)?;
    Ok(found)
}

/// Returns the size of the DAG below `block`, as far as the block says. Only dag-pb states the sizes of its links.
pub fn stated_size(cid: &Cid, block: &[u8]) -> u64 {
    let node = (cid.codec() == DAG_PB).then(|| DagNode::read(block).ok()).flatten().unwrap_or_default();
    node.links.iter().fold(block.len() as u64, |size, link| size.saturating_add(link.cumulative_size))
}

/// Returns whether `block`, read as dag-pb, is a valid node without links.
pub fn is_dag_pb_leaf(block: &[u8]) -> bool {
    DagNode::read(block).is_ok_and(|node| node.links.is_empty())
}

fn add_links(cid: &LongCid, block: &[u8], found: &mut Vec<Cid>) -> Result<(), ReadError> {
    let direct = match cid.codec() {
        RAW | CBOR | JSON => return Ok(()),
        DAG_PB => {
            DagNode::read(block).map(|node| node.links.iter().filter_map(|link| read_cid(link.cid)).collect())
        }
        DAG_CBOR | DAG_JOSE => cbor_links(block),
        DAG_JSON => json_links(block),
        _ => {
            Err(Malformed("its codec is not one of dag-pb, dag-cbor, dag-json, dag-jose, cbor, json and raw"))
        }
    };
    for link in direct.map_err(|cause| ReadError::Malformed { cid: Box::new(*cid), cause })? {
        match cid_format::inlined(&link) {
            // The recursion ends soon, because an inlined block is shorter than its link.
            Some(inlined) => add_links(&link, inlined, found)?,
            None => found.push(cid_format::shorten(&link).ok_or_else(|| ReadError::Format(Box::new(link)))?),
        }
    }
    Ok(())
}

/// Finds the links in one pass over the items. A decoder would build the whole value first, in many times the block's
/// size, and would reorder the entries of maps.
fn cbor_links(mut block: &[u8]) -> Result<Vec<LongCid>, Malformed> {
    const CUT_OFF: Malformed = Malformed("it is cut off");
    let (mut links, mut items_left, mut is_link) = (Vec::new(), 1u64, false);
    while items_left > 0 {
        let first = *block.split_off_first().ok_or(CUT_OFF)?;
        let number = match first & 0x1f {
            small @ 0..24 => u64::from(small),
            size @ 24..28 => {
                let bytes = block.split_off(..1 << (size - 24)).ok_or(CUT_OFF)?;
                bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
            }
            _ => return Err(Malformed("an item has no definite length")),
        };
        let (mut content, mut items_inside) = (None, 0);
        match first >> 5 {
            2 | 3 => {
                content = Some(block.split_off(..usize::try_from(number).or(Err(CUT_OFF))?).ok_or(CUT_OFF)?)
            }
            4 => items_inside = number,
            5 => items_inside = number.saturating_mul(2),
            6 => items_inside = 1,
            _ => {}
        }
        if is_link {
            let cid = content.and_then(|bytes| read_cid(bytes.strip_prefix(&[0])?));
            links.push(cid.ok_or(Malformed("a link has no valid CID"))?);
        }
        is_link = first >> 5 == 6 && number == LINK_TAG;
        items_left = (items_left - 1).saturating_add(items_inside);
    }
    if block.is_empty() { Ok(links) } else { Err(Malformed("bytes follow its end")) }
}

fn json_links(block: &[u8]) -> Result<Vec<LongCid>, Malformed> {
    let value: Value = serde_json::from_slice(block).map_err(|_| Malformed("it is not JSON"))?;
    let (mut links, mut open) = (Vec::new(), vec![&value]);
    while let Some(value) = open.pop() {
        match (json_link(value), value) {
            (Some(text), _) => links.push(text.parse().map_err(|_| Malformed("a link has no valid CID"))?),
            (_, Value::Object(map)) => open.extend(map.values().rev()),
            (_, Value::Array(items)) => open.extend(items.iter().rev()),
            _ => {}
        }
    }
    Ok(links)
}

/// Returns the text of the CID if `value` is a link in dag-json.
pub(crate) fn json_link(value: &Value) -> Option<&str> {
    value.as_object().filter(|map| map.len() == 1)?.get("/")?.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;
    use multihash::Multihash;

    fn cid(codec: u64, number: u8) -> Cid {
        Cid::new_v1(codec, Multihash::wrap(0x12, &[number; 32]).unwrap())
    }

    #[test]
    fn links_are_found_in_order_also_inside_inlined_blocks() {
        let [a, b, c] = [1, 2, 3].map(|number| cid(RAW, number));
        let inlined = Multihash::wrap(0, &serde_ipld_dagcbor::to_vec(&[b]).unwrap()).unwrap();
        let inlined = Cid::new_v1(DAG_CBOR, inlined);
        let cbor = serde_ipld_dagcbor::to_vec(&("text", 1.5, [a, inlined], u64::MAX, [[c]])).unwrap();
        assert_eq!(links(&cid(DAG_CBOR, 0), &cbor).unwrap(), [a, b, c]);
        let json = format!(
            r#"[{{"/":"{a}"}}, {{"/":{{"bytes":"AA"}}}}, {{"x":{{"/":"{inlined}"}}}}, {{"/":"{c}"}}]"#
        );
        assert_eq!(links(&cid(DAG_JSON, 0), json.as_bytes()).unwrap(), [a, b, c]);
        assert_eq!(links(&cid(CBOR, 0), &cbor).unwrap(), []);
    }

    #[test]
    fn what_cannot_be_read_is_an_error_and_never_a_block_without_links() {
        let cbor = serde_ipld_dagcbor::to_vec(&[cid(RAW, 1)]).unwrap();
        for length in 0..cbor.len() {
            assert!(links(&cid(DAG_CBOR, 0), &cbor[..length]).is_err(), "{length}");
        }
        let git = 0x78;
        for (codec, block) in [
            (DAG_CBOR, &b"\x9f\xff"[..]),
            (DAG_CBOR, b"\xd8\x2a\x01"),
            (DAG_JSON, b"{"),
            (DAG_PB, b"x"),
            (git, b""),
        ] {
            assert!(links(&cid(codec, 0), block).is_err(), "{codec} {block:?}");
        }
    }
}
