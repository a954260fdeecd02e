//! Takes the blocks of a DAG from a gateway that sends them all in one response.

use crate::ReadSession;
use cluster_core::ports::{
    BoxStream, ContentBlocks, ContentSource,
    content::{ContentBlock, SourceError},
};
use cluster_unixfs::LongCid;
use futures_util::StreamExt;
use std::collections::HashMap;

/// A download ends after this many bytes in a row that were of no use: stored already, or no part of the DAG.
const MAX_WASTE: usize = 8 << 20;

/// A smaller block counts as this many bytes of waste.
const LEAST_WASTE: usize = 1024;

/// A download ends once it waits for more blocks than this. Links to blocks that came earlier are never answered.
const MAX_WANTED: usize = 1 << 17;

/// The blocks below one block. Only those are taken that a block of the DAG links to, so the gateway cannot fill the store.
pub(crate) struct Download {
    pub(crate) gateway: String,
    blocks: BoxStream<'static, Result<ContentBlock, SourceError>>,
    /// The links that have not arrived, by their CIDv1: a gateway may name a block in either version.
    wanted: HashMap<LongCid, LongCid>,
    waste: usize,
    /// Whether any wanted block has arrived.
    pub(crate) has_worked: bool,
}

/// A wanted block.
pub(crate) struct Arrived {
    pub(crate) block: ContentBlock,
    pub(crate) is_stored: bool,
}

impl Download {
    pub(crate) fn new(gateway: &dyn ContentSource, root: LongCid) -> Option<Self> {
        let blocks = gateway.fetch_dag(root)?;
        Some(Self {
            gateway: gateway.to_string(),
            blocks,
            wanted: HashMap::new(),
            waste: 0,
            has_worked: false,
        })
    }

    pub(crate) fn want(&mut self, links: Vec<LongCid>) {
        self.wanted.extend(links.into_iter().map(|cid| (version_1(cid), cid)));
    }

    /// Returns the next wanted block; `None` when the download has ended, for whichever reason.
    pub(crate) async fn next(&mut self, local: &dyn ContentBlocks, session: &ReadSession) -> Option<Arrived> {
        while self.waste < MAX_WASTE && (1..=MAX_WANTED).contains(&self.wanted.len()) {
            let ContentBlock { cid, data } = self
                .blocks
                .next()
                .await?
                .inspect_err(|error| session.note_failure(&self.gateway, error))
                .ok()?;
            self.waste += data.len().max(LEAST_WASTE);
            if let Some(cid) = self.wanted.remove(&version_1(cid)) {
                let is_stored = local.has_block(cid).await.unwrap_or(false);
                self.has_worked = true;
                self.waste = if is_stored { self.waste } else { 0 };
                return Some(Arrived { block: ContentBlock { cid, data }, is_stored });
            }
        }
        None
    }

    /// Returns the blocks that must be fetched in another way.
    pub(crate) fn into_rest(self) -> Vec<LongCid> {
        self.wanted.into_values().collect()
    }
}

fn version_1(cid: LongCid) -> LongCid {
    LongCid::new_v1(cid.codec(), *cid.hash())
}
