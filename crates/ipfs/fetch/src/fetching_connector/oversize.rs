//! Keeps a pin that is larger than the whole node from evicting its garbage, and from taking all its room
//! (reference/embedded-node.md#space).
//!
//! The size that a root states is no proof, because a block that is linked twice counts twice. So such a pin is first
//! fetched without being stored, until it has proved too large or has ended.

use super::{FetchingConnector, Progress};
use cid::Cid;
use cluster_core::ports::{
    BoxStream,
    ipfs_connector::{ContentBlock, IpfsError},
};
use cluster_unixfs::{cid_format::lengthen, links::stated_size};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    hash::{BuildHasher, RandomState},
    sync::Arc,
};

/// No node is smaller, so for most pins it need not be asked.
const SMALLEST_NODE: u64 = 32 << 20;

/// For each pin that was measured, how many bytes it was found to lack. Its retries are not measured again.
pub(super) type Measured = Arc<Mutex<HashMap<Cid, Lack>>>;

#[derive(Clone, Copy)]
pub(super) enum Lack {
    /// No more than the node takes.
    Fits,
    /// At least so many bytes.
    AtLeast(u64),
}

impl FetchingConnector {
    /// Passes on the missing `blocks` of a pin. Returns `None` if they were used up for measuring, and the pin fits.
    pub(super) async fn unless_too_large(
        &self,
        root: Cid,
        mut blocks: BoxStream<'static, ContentBlock>,
        progress: &Progress,
    ) -> Result<Option<BoxStream<'static, ContentBlock>>, IpfsError> {
        let first = blocks.next().await;
        let cid = lengthen(&root);
        let data = match &first {
            Some(block) if block.cid == cid => Some(block.data.clone()),
            _ => self.inner.get_block(cid).await?,
        };
        let stated = data.map_or(0, |data| stated_size(&cid, &data));
        let blocks = stream::iter(first).chain(blocks).boxed();
        if stated <= SMALLEST_NODE {
            return Ok(Some(blocks));
        }
        let room = self.inner.repo_stat().await?.storage_max;
        let known = self.measured.lock().get(&root).copied();
        let lack = match known {
            _ if stated <= room => return Ok(Some(blocks)),
            Some(Lack::Fits) => return Ok(Some(blocks)),
            Some(Lack::AtLeast(bytes)) if bytes > room => Lack::AtLeast(bytes),
            _ => measure(progress.counting(blocks), room).await,
        };
        self.measured.lock().insert(root, lack);
        match lack {
            Lack::Fits => Ok(None),
            Lack::AtLeast(_) => Err(IpfsError::LargerThanNode { stated, room }),
        }
    }
}

async fn measure(mut blocks: BoxStream<'static, ContentBlock>, room: u64) -> Lack {
    let mut seen = HashSet::new();
    let hasher = RandomState::new();
    let mut bytes = 0;
    while let Some(block) = blocks.next().await {
        if seen.insert(hasher.hash_one(block.cid.hash())) {
            bytes += block.data.len() as u64;
        }
        if bytes > room {
            return Lack::AtLeast(bytes);
        }
    }
    Lack::Fits
}
