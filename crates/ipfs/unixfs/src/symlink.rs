//! Symlinks.

use crate::{
    Attributes, Block, ImportError, Link, Options,
    block::name_block,
    cid_format::DAG_PB,
    node::{DagWriter, Kind, UnixFs},
};

/// Encodes a symlink to `target`. The mode is not stored. No block is returned if the node is inlined in its CID.
///
/// # Errors
/// If the hash function is `identity` and the node is too large to inline.
pub fn symlink(
    options: &Options,
    target: &[u8],
    attributes: Attributes,
) -> Result<(Option<Block>, Link), ImportError> {
    let message =
        UnixFs { data: Some(target.to_vec().into()), ..UnixFs::new(Kind::Symlink, attributes.of_symlink()) };
    let (bytes, cumulative_size) = DagWriter::default().finish(&message.into_bytes());
    let (cid, block) = name_block(options.cids, DAG_PB, bytes)?;
    Ok((block, Link { cid, cumulative_size }))
}
