//! The links from a block to other blocks, in every codec that has links.

use crate::{
    Link, LongCid, Malformed,
    cid_format::{self, CBOR, DAG_PB, JSON, RAW},
    document::Codec,
    node::{DagNode, read_cid},
    read::{FolderEntry, ReadError},
};
use bytes::Bytes;

const OTHER_CODEC: Malformed =
    Malformed("its codec is not one of dag-pb, dag-cbor, dag-json, dag-jose, cbor, json and raw");

/// Returns whether blocks with the codec of `cid` may have links, and so must be read to walk a DAG.
pub fn may_link(cid: &LongCid) -> bool {
    !matches!(cid.codec(), RAW | CBOR | JSON)
}

/// Returns the stored blocks that `block` links to, in order. A block that is inlined in its link is replaced by the
/// blocks that it links to.
///
/// # Errors
/// If the block is not valid in its codec, or the codec is unknown.
pub fn links(cid: &LongCid, block: &[u8]) -> Result<Vec<LongCid>, ReadError> {
    let mut found = Vec::new();
    add_links(cid, block, &mut found)?;
    Ok(found)
}

/// Returns the links as `block` has them, also those to inlined blocks. Only dag-pb gives them names and sizes.
///
/// # Errors
/// As [`links`].
pub fn entries(cid: &LongCid, block: &[u8]) -> Result<Vec<FolderEntry>, ReadError> {
    direct(cid, block, |cid, name, cumulative_size| FolderEntry {
        name: Bytes::copy_from_slice(name),
        link: Link { cid, cumulative_size },
    })
}

/// Returns the size of the DAG below `block`, as far as the block says. Only dag-pb states the sizes of its links.
pub fn stated_size(cid: &LongCid, block: &[u8]) -> u64 {
    let node = (cid.codec() == DAG_PB).then(|| DagNode::read(block).ok()).flatten().unwrap_or_default();
    node.links.iter().fold(block.len() as u64, |size, link| size.saturating_add(link.cumulative_size))
}

/// Returns whether `block`, read as dag-pb, is a valid node without links.
pub fn is_dag_pb_leaf(block: &[u8]) -> bool {
    DagNode::read(block).is_ok_and(|node| node.links.is_empty())
}

/// Calls `make` with the CID, name and size of each link.
fn direct<T>(
    cid: &LongCid,
    block: &[u8],
    make: impl Fn(LongCid, &[u8], u64) -> T,
) -> Result<Vec<T>, ReadError> {
    let made = match cid.codec() {
        RAW | CBOR | JSON => Ok(Vec::new()),
        DAG_PB => DagNode::read(block).map(|node| {
            let links = node.links.iter();
            links
                .filter_map(|link| Some(make(read_cid(link.cid)?, link.name, link.cumulative_size)))
                .collect()
        }),
        _ => Codec::of(cid)
            .ok_or(OTHER_CODEC)
            .and_then(|codec| codec.links(block))
            .map(|links| links.into_iter().map(|link| make(link, b"", 0)).collect()),
    };
    made.map_err(|cause| ReadError::Malformed { cid: Box::new(*cid), cause })
}

fn add_links(cid: &LongCid, block: &[u8], found: &mut Vec<LongCid>) -> Result<(), ReadError> {
    for link in direct(cid, block, |link, _, _| link)? {
        match cid_format::inlined(&link) {
            // The recursion ends soon, because an inlined block is shorter than its link.
            Some(inlined) => add_links(&link, inlined, found)?,
            None => found.push(link),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        cid_format::{DAG_CBOR, DAG_JOSE, DAG_JSON},
        read::{Resolver, Step},
    };
    use multihash::Multihash;

    fn cid(codec: u64, number: u8) -> LongCid {
        LongCid::new_v1(codec, Multihash::wrap(0x12, &[number; 32]).unwrap())
    }

    #[test]
    fn links_are_found_in_order_also_inside_inlined_blocks() {
        let [a, b, c] = [1, 2, 3].map(|number| cid(RAW, number));
        let inlined = Multihash::wrap(0, &serde_ipld_dagcbor::to_vec(&[b]).unwrap()).unwrap();
        let inlined = LongCid::new_v1(DAG_CBOR, inlined);
        let cbor = serde_ipld_dagcbor::to_vec(&("text", 1.5, [a, inlined], u64::MAX, [[c]])).unwrap();
        assert_eq!(links(&cid(DAG_CBOR, 0), &cbor).unwrap(), [a, b, c]);
        let json = format!(
            r#"[{{"/":"{a}"}}, {{"/":{{"bytes":"AA"}}}}, {{"x":{{"/":"{inlined}"}}}}, {{"/":"{c}"}}]"#
        );
        assert_eq!(links(&cid(DAG_JSON, 0), json.as_bytes()).unwrap(), [a, b, c]);
        assert_eq!(links(&cid(CBOR, 0), &cbor).unwrap(), []);
    }

    /// Follows `path` through one block, and returns the last CID that it yields.
    fn resolve(codec: u64, block: &[u8], path: &str) -> Result<Option<LongCid>, ReadError> {
        let mut resolver = Resolver::new(&cid(codec, 0), path);
        let mut last = None;
        loop {
            match resolver.step()? {
                Step::Need(_) => resolver.supply(block.to_vec().into())?,
                Step::Ready(next) => last = Some(next),
                Step::End => return Ok(last),
            }
        }
    }

    #[test]
    fn a_signature_links_to_its_payload() {
        let signed = cid(DAG_CBOR, 1);
        let jose = [&b"\xa2\x67payload\x58\x24"[..], &signed.to_bytes(), b"\x6asignatures\x80"].concat();
        assert_eq!(links(&cid(DAG_JOSE, 0), &jose).unwrap(), [signed]);
        assert_eq!(resolve(DAG_JOSE, &jose, "link"), Ok(Some(signed)));
        assert_eq!(links(&cid(DAG_CBOR, 0), &jose).unwrap(), []);
        assert_eq!(links(&cid(DAG_JOSE, 0), b"\xa1\x6aciphertext\x41x").unwrap(), []);
    }

    #[test]
    fn links_and_paths_are_followed_at_any_depth() {
        let leaf = cid(RAW, 1);
        let depth = 5000;
        let link = format!(r#"{{ "\/" : "{leaf}" }}"#);
        let json =
            [r#"{"a": "{\"/\":\"x\"}", "b": [1e999, "#.repeat(depth), link, "]}".repeat(depth)].concat();
        let cbor =
            [b"\xa2\x61a\x81\x00\x61b\x82\x01".repeat(depth), serde_ipld_dagcbor::to_vec(&leaf).unwrap()];
        for (codec, block) in [(DAG_JSON, json.into_bytes()), (DAG_CBOR, cbor.concat())] {
            assert_eq!(links(&cid(codec, 0), &block).unwrap(), [leaf]);
            assert_eq!(resolve(codec, &block, &"b/1/".repeat(depth)), Ok(Some(leaf)));
            assert_eq!(resolve(codec, &block, "b/0"), Ok(Some(cid(codec, 0))));
            for absent in ["c", "b/2", "b/x", "b/0/0"] {
                assert!(matches!(resolve(codec, &block, absent), Err(ReadError::NoEntry { .. })), "{absent}");
            }
        }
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
