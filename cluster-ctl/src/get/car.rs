//! Writes all blocks below a root as a CAR file, depth first, each once.

use super::{
    blocks::Blocks,
    failed,
    read_ahead::{ReadAhead, Window},
};
use crate::failure::Failure;
use cluster_unixfs::{Block, LongCid, Walk, car};
use std::{collections::HashSet, io::Write, sync::Arc};

pub(super) async fn write(blocks: &Arc<Blocks>, root: LongCid, out: &mut dyn Write) -> Result<(), Failure> {
    out.write_all(&car::car_header(&[root]).map_err(failed)?)?;
    let (mut walk, mut written, mut fetched) =
        (Walk::new(root, true).repeating(), HashSet::new(), ReadAhead::new(blocks, Window::ALONE));
    while let Some(cid) = walk.next() {
        if walk.follow_inlined(&cid).map_err(failed)? || !written.insert(cid.to_bytes()) {
            continue;
        }
        let ahead = walk.ahead().take_while(|cid| !written.contains(&cid.to_bytes()));
        let block = Block { cid, data: fetched.take(cid, ahead).await? };
        walk.follow(&cid, &block.data).map_err(failed)?;
        out.write_all(&car::before_block(&block))?;
        out.write_all(&block.data)?;
    }
    Ok(())
}
