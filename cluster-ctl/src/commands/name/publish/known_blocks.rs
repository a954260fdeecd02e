//! The blocks that need not be sent.

use cluster_client::{ClientError, Names};
use cluster_unixfs::LongCid;
use std::collections::HashSet;

/// Bounds the set to 150 MiB, which covers 850 GiB of large files. Further blocks are sent.
const MAX_BLOCKS: usize = 3_500_000;

/// Holds only CIDs of the length that `publish` makes: version 1, with SHA-256.
#[derive(Default)]
pub(crate) struct KnownBlocks(HashSet<[u8; 36]>);

impl KnownBlocks {
    /// Asks for the blocks of the current version. Fails only where the upload would fail too.
    pub(crate) async fn of(names: &Names, name: &str) -> Result<Self, ClientError> {
        let mut known = Self::default();
        match names.blocks(name).await {
            Ok(mut blocks) => {
                while known.0.len() < MAX_BLOCKS
                    && let Some(Ok(block)) = blocks.next().await
                    && let Ok(cid) = LongCid::try_from(block.cid.as_str())
                {
                    known.insert(&cid);
                }
            }
            Err(error) if matches!(error.code(), 400 | 401 | 403 | 501) => return Err(error),
            Err(_) => {}
        }
        Ok(known)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the block is new.
    pub(super) fn insert(&mut self, cid: &LongCid) -> bool {
        let Ok(key) = <[u8; 36]>::try_from(cid.to_bytes()) else { return true };
        if self.0.len() < MAX_BLOCKS { self.0.insert(key) } else { !self.0.contains(&key) }
    }
}
