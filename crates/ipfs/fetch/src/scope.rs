//! Predicts which blocks a reader needs after a block. A wrong prediction costs time, but changes no result.

use bytes::Bytes;
use cluster_core::ports::content::DagScope;
use cluster_unixfs::{
    LongCid,
    cid_format::{self, DAG_PB, RAW},
    links::links,
    node::{DagNode, Kind, UnixFs},
};

/// A block that will be read. There may be very many, so the CID is kept encoded.
pub(crate) struct Upcoming {
    pub(crate) encoded: Box<[u8]>,
    pub(crate) scope: DagScope,
    /// The size of the DAG below it, if its link states that.
    pub(crate) size: Option<u64>,
}

impl Upcoming {
    pub(crate) fn new(cid: &LongCid, scope: DagScope) -> Self {
        Self { encoded: cid.to_bytes().into(), scope, size: None }
    }

    pub(crate) fn cid(&self) -> LongCid {
        LongCid::read_bytes(&*self.encoded).unwrap_or_default()
    }
}

/// Lists the links of `block` that are in `scope`, in the order of reading. An invalid block has none.
pub(crate) fn below(cid: &LongCid, block: &Bytes, scope: &DagScope) -> Vec<Upcoming> {
    match scope {
        DagScope::Block => Vec::new(),
        _ if cid.codec() == DAG_PB => below_node(block, scope).unwrap_or_default(),
        DagScope::All => {
            links(cid, block).iter().flatten().map(|link| Upcoming::new(link, DagScope::All)).collect()
        }
        _ => Vec::new(),
    }
}

fn below_node(block: &Bytes, scope: &DagScope) -> Option<Vec<Upcoming>> {
    let mut node = DagNode::read(block).ok().filter(|node| !node.links.is_empty())?;
    let message = UnixFs::read(block.slice_ref(node.data)).ok();
    let fanout = message.iter().filter(|message| message.kind == Kind::Shard).find_map(|shard| shard.fanout);
    // The link to a shard has only the number of its slot as a name.
    let digits = fanout.map(|fanout| fanout.trailing_zeros().div_ceil(4) as usize);
    let is_shard = |name: &[u8]| digits == Some(name.len());
    if !matches!(scope, DagScope::All | DagScope::Parents) {
        node.links.sort_by_key(|link| is_shard(link.name));
    }
    let (data, sizes) = message.map(|message| (message.data, message.block_sizes)).unwrap_or_default();
    let mut end = data.map_or(0, |data| data.len() as u64);
    let mut found = Vec::new();
    for (place, link) in node.links.iter().enumerate() {
        let cid = LongCid::read_bytes(link.cid).ok()?;
        let scope = match scope {
            DagScope::Bytes(range) => {
                let start = end;
                end = start.saturating_add(*sizes.get(place)?);
                if start.max(range.start) >= end.min(range.end) {
                    continue;
                }
                DagScope::Bytes(range.start.saturating_sub(start)..range.end - start)
            }
            DagScope::All | DagScope::Files => scope.clone(),
            DagScope::Parents if cid.codec() != RAW => scope.clone(),
            _ if is_shard(link.name) => scope.clone(),
            DagScope::Entries if cid.codec() != RAW => DagScope::Block,
            _ => continue,
        };
        match cid_format::inlined(&cid) {
            Some(inlined) => found.extend(below(&cid, &Bytes::copy_from_slice(inlined), &scope)),
            None => found.push(Upcoming {
                size: Some(link.cumulative_size).filter(|size| *size > 0),
                ..Upcoming::new(&cid, scope)
            }),
        }
    }
    Some(found)
}
