//! Writes all blocks below a root as a CAR file, depth first, each once.

use super::{
    DownloadError, blocks::Blocks, in_order::InOrder, journal::Journal, malformed, staged_file::Destination,
};
use cluster_fetch::DagScope;
use cluster_unixfs::{Block, LongCid, Walk, car};
use std::collections::HashSet;

pub(super) async fn write(
    blocks: &Blocks,
    root: LongCid,
    journal: Option<Journal>,
    out: &mut dyn Destination,
) -> Result<(), DownloadError> {
    out.write_all(&car::car_header(&[root]).map_err(malformed)?)?;
    let mut walk = Walk::new(root, true).repeating();
    let mut written = HashSet::new();
    let mut fetched = InOrder::new(blocks, &[root], DagScope::All, journal);
    while let Some(cid) = walk.next() {
        if walk.follow_inlined(&cid).map_err(malformed)? || !written.insert(cid.to_bytes()) {
            continue;
        }
        let block = Block { cid, data: fetched.get_for(cid, out).await? };
        walk.follow(&cid, &block.data).map_err(malformed)?;
        out.write_all(&car::before_block(&block))?;
        out.write_all(&block.data)?;
    }
    fetched.finish()
}
