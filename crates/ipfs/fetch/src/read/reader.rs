//! What the read sessions of a peer share.

use super::{
    buffers::Buffers,
    cache::Cache,
    holders::RecentHolders,
    hot_blocks::{HotBlocks, StoreEpoch},
    in_transit::{InTransit, UploadInTransit},
    source_stats::{AllStats, SourceFigures, SourceId},
};
use crate::PeerDirectory;
use cluster_core::ports::ContentBlocks;
use cluster_core::{PeerId, ports::content::ContentSource};
use cluster_runtime::BandwidthCap;
use std::sync::{Arc, OnceLock};

/// Settings of a [`ContentReader`].
#[derive(Debug, Clone, Copy, Default)]
pub struct ReaderConfig {
    /// The size of the cache for the blocks of other peers.
    pub cache_bytes: usize,
    /// The cap on background traffic from other peers, in bytes a second; 0 for none.
    pub receive_rate: u64,
}

/// Reads content, through [sessions](ContentReader::session).
pub struct ContentReader {
    pub(super) local: Option<Arc<dyn ContentBlocks>>,
    pub(super) peers: Option<Arc<dyn PeerDirectory>>,
    pub(super) cache: Cache,
    pub(super) hot: OnceLock<HotBlocks>,
    pub(super) buffers: Arc<Buffers>,
    pub(super) holders: RecentHolders,
    pub(super) in_transit: Arc<InTransit>,
    pub(super) stats: AllStats,
    pub(super) cap: BandwidthCap,
}

impl ContentReader {
    /// Reads from `local`, or else from `peers`.
    pub fn new(
        local: Option<Arc<dyn ContentBlocks>>,
        peers: Option<Arc<dyn PeerDirectory>>,
        config: ReaderConfig,
    ) -> Arc<Self> {
        let cache = Cache::new(config.cache_bytes);
        let cap = BandwidthCap::new(config.receive_rate);
        let (hot, buffers, holders, in_transit, stats) = Default::default();
        Arc::new(Self { local, peers, cache, hot, buffers, holders, in_transit, stats, cap })
    }

    /// Lets clients get the small blocks that were just read from the own store from memory, until `epoch` changes.
    pub fn cache_hot_blocks(&self, epoch: StoreEpoch) {
        _ = self.hot.set(HotBlocks::new(epoch, self.stats.of(SourceId::Local)));
    }

    /// Returns one peer as a source. Nothing that it sends is verified.
    pub fn source(&self, peer: PeerId) -> Option<Box<dyn ContentSource>> {
        Some(self.peers.as_ref()?.source(peer))
    }

    /// Lets reads wait for the blocks of an upload that are sent, but not stored yet.
    pub fn begin_upload(&self) -> UploadInTransit {
        UploadInTransit::new(self.in_transit.clone())
    }

    /// Empties the cache.
    pub fn clear_cache(&self) {
        self.cache.clear();
    }

    /// Returns how many bytes the cache holds.
    pub fn cached_bytes(&self) -> usize {
        self.cache.bytes()
    }

    /// Returns the figures of each source that was used, by its name.
    pub fn figures(&self) -> Vec<(String, SourceFigures)> {
        self.stats.figures()
    }
}
