//! The blocks of a name's current version. They stand in for offers where the cluster or the token allows none.

use cluster_client::{ClientError, Names};
use cluster_unixfs::LongCid;
use std::collections::HashSet;

/// Bounds the set to 150 MiB, which covers 850 GiB of large files. Further blocks are sent.
const MAX_BLOCKS: usize = 3_500_000;

/// Holds only CIDs of the length that `publish` makes: version 1, with SHA-256.
#[derive(Default)]
pub(super) struct KnownBlocks(HashSet<[u8; 36]>);

impl KnownBlocks {
    /// Asks for the blocks of the current version. Fails only where the upload would fail too.
    pub(super) async fn of(names: &Names, name: &str) -> Result<Self, ClientError> {
        let mut known = Self::default();
        match names.blocks(name).await {
            Ok(mut blocks) => {
                while known.0.len() < MAX_BLOCKS
                    && let Some(Ok(block)) = blocks.next().await
                    && let Ok(cid) = LongCid::try_from(block.cid.as_str())
                {
                    known.0.extend(key_of(&cid));
                }
            }
            Err(error) if matches!(error.code(), 400 | 401 | 403 | 501) => return Err(error),
            Err(_) => {}
        }
        Ok(known)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, cid: &LongCid) -> bool {
        key_of(cid).is_some_and(|key| self.0.contains(&key))
    }
}

fn key_of(cid: &LongCid) -> Option<[u8; 36]> {
    cid.to_bytes().try_into().ok()
}
