//! Writes all blocks below a root as a CAR file, depth first, each once.

use super::{blocks::Blocks, failed, in_order::InOrder, journal::Journal, staged_file::Destination};
use crate::failure::Failure;
use cluster_fetch::DagScope;
use cluster_unixfs::{Block, LongCid, Walk, car};
use std::collections::HashSet;

pub(super) async fn write<'a>(
    blocks: &'a Blocks<'a>,
    root: LongCid,
    journal: Option<Journal<'a>>,
    out: &mut dyn Destination,
) -> Result<(), Failure> {
    out.write_all(&car::car_header(&[root]).map_err(failed)?)?;
    let mut walk = Walk::new(root, true).repeating();
    let mut written = HashSet::new();
    let mut fetched = InOrder::new(blocks, &[root], DagScope::All, journal);
    while let Some(cid) = walk.next() {
        if walk.follow_inlined(&cid).map_err(failed)? || !written.insert(cid.to_bytes()) {
            continue;
        }
        let block = Block { cid, data: fetched.get_for(cid, out).await? };
        walk.follow(&cid, &block.data).map_err(failed)?;
        out.write_all(&car::before_block(&block))?;
        out.write_all(&block.data)?;
    }
    fetched.finish()
}
