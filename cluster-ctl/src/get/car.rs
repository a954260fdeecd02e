//! Writes all blocks below a root as a CAR file, depth first, each once.

use super::{blocks::Blocks, failed};
use crate::failure::Failure;
use cluster_unixfs::{Block, LongCid, car, cid_format, links::links};
use std::{
    collections::{HashMap, HashSet},
    io::Write,
};

pub(super) async fn write(blocks: &Blocks<'_>, root: LongCid, out: &mut dyn Write) -> Result<(), Failure> {
    out.write_all(&car::car_header(&[root]).map_err(failed)?)?;
    let mut open = match cid_format::inlined(&root) {
        None => vec![root],
        Some(inlined) => links(&root, inlined).map_err(failed)?,
    };
    let (mut written, mut fetched) = (HashSet::new(), HashMap::new());
    while let Some(cid) = open.pop() {
        if !written.insert(cid.to_bytes()) {
            continue;
        }
        let ahead = open.iter().rev().copied().take_while(|cid| !written.contains(&cid.to_bytes()));
        let block = Block { cid, data: blocks.take(cid, ahead, &mut fetched).await? };
        open.extend(links(&cid, &block.data).map_err(failed)?.into_iter().rev());
        out.write_all(&car::before_block(&block))?;
        out.write_all(&block.data)?;
    }
    Ok(())
}
