//! Resolves an IPFS path with the stored blocks.

use super::{BlockStore, Result, walk::bad_content};
use cid::Cid;
use cluster_core::{parse_cid, ports::ipfs_connector::IpfsError};
use cluster_unixfs::{
    cid_format,
    read::{ReadError, Resolver, Step},
};

impl BlockStore {
    /// Returns the block in which `path` ends.
    pub(crate) fn resolve(&self, path: &str) -> Result<Cid> {
        let rest = path.strip_prefix("/ipfs/").or_else(|| path.strip_prefix("/ipld/"));
        let rest = rest.ok_or(IpfsError::NeedsKubo("resolve IPNS names"))?;
        let (root, names) = rest.split_once('/').unwrap_or((rest, ""));
        let mut at = cid_format::lengthen(&parse_cid(root).map_err(bad_content)?);
        let mut resolver = Resolver::new(&at, names);
        loop {
            match resolver.step().map_err(bad_content)? {
                Step::Need(cid) => {
                    let block = self.get(&cid)?.ok_or_else(|| IpfsError::MissingBlock(cid.into()))?;
                    resolver.supply(block).map_err(bad_content)?;
                }
                Step::Ready(next) => at = next,
                Step::End => {
                    return cid_format::shorten(&at).ok_or_else(|| bad_content(ReadError::Format(at.into())));
                }
            }
        }
    }
}
