//! Follows a path to its end.

use crate::{blocks::Blocks, error::GatewayError};
use bytes::Bytes;
use cluster_unixfs::{
    LongCid,
    read::{ReadError, Resolver, Step},
};

/// The end of a path.
pub(crate) struct Target {
    pub(crate) cid: LongCid,
    pub(crate) block: Bytes,
    /// The blocks that were read on the way. A client needs them to verify the path.
    pub(crate) proof: Vec<LongCid>,
    /// The root, and the block that each name led to.
    pub(crate) roots: Vec<LongCid>,
    pub(crate) ends_inside: bool,
}

/// Where a path leads. That block is not read yet.
pub struct Trail {
    /// The block at the end of the path.
    pub cid: LongCid,
    proof: Vec<LongCid>,
    /// The root, and the block that each name led to.
    pub roots: Vec<LongCid>,
    ends_inside: bool,
}

pub(crate) async fn follow(blocks: &mut Blocks, root: LongCid, path: &[u8]) -> Result<Target, GatewayError> {
    let Trail { cid, proof, roots, ends_inside } = trace(blocks, root, path).await?;
    Ok(Target { block: blocks.get(cid).await?, cid, proof, roots, ends_inside })
}

/// Resolves `path` below `root`.
pub async fn trace(blocks: &mut Blocks, root: LongCid, path: &[u8]) -> Result<Trail, GatewayError> {
    let mut resolver = Resolver::new(&root, path);
    let mut cid = root;
    let mut roots = vec![root];
    let mut proof = Vec::new();
    // A path through a raw block leads nowhere, like one through any other file.
    let no_folder = |error| match error {
        ReadError::Format(cid) => ReadError::NotAFolder(cid),
        other => other,
    };
    loop {
        match resolver.step().map_err(no_folder)? {
            Step::Need(needed) => {
                resolver.supply(blocks.get(needed).await?).map_err(no_folder)?;
                proof.push(needed);
            }
            Step::Ready(next) => {
                cid = next;
                roots.push(next);
            }
            Step::End => {
                return Ok(Trail { cid, proof, roots, ends_inside: resolver.ends_inside() });
            }
        }
    }
}
