//! Writes all blocks below a root as a CAR file, depth first, each once.

use super::{blocks::Blocks, failed};
use crate::failure::Failure;
use cluster_fetch::DagScope;
use cluster_unixfs::{Block, LongCid, Walk, car};
use std::{collections::HashSet, io::Write};

pub(super) async fn write(blocks: &Blocks, root: LongCid, out: &mut dyn Write) -> Result<(), Failure> {
    out.write_all(&car::car_header(&[root]).map_err(failed)?)?;
    let (mut walk, mut written, mut fetched) =
        (Walk::new(root, true).repeating(), HashSet::new(), blocks.below(&[root], DagScope::All));
    while let Some(cid) = walk.next() {
        if walk.follow_inlined(&cid).map_err(failed)? || !written.insert(cid.to_bytes()) {
            continue;
        }
        let block = Block { cid, data: fetched.get(cid).await? };
        walk.follow(&cid, &block.data).map_err(failed)?;
        out.write_all(&car::before_block(&block))?;
        out.write_all(&block.data)?;
    }
    Ok(())
}
