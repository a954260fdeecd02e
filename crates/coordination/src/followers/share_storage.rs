//! What a share takes in the IPFS daemon, which may hold the volunteer's own content too.

use super::ShareKeeper;
use cluster_core::{
    PinKey,
    pinset::{TrackerRow, read, sharing::SHARE_KEY},
    ports::{
        cluster_api::ApiError,
        datastore::{Batch, Durability, Tree},
        ipfs_connector::GcItem,
    },
};
use cluster_unixfs::cid_format::shorten;
use futures_util::TryStreamExt;

impl ShareKeeper {
    pub(super) fn has_node(&self) -> bool {
        self.ipfs.kept_blocks().is_some_and(|kept| kept.roots().is_some())
    }

    /// Returns whether the garbage is gone.
    pub(super) async fn collect_garbage(&self) -> Result<bool, ApiError> {
        // Fetched blocks are protected like those of an upload, for an hour if their pin is evicted early.
        if let Some(kept) = self.ipfs.kept_blocks() {
            for stream in kept.ended().await? {
                let keys = Vec::from_iter(
                    stream.roots.iter().filter_map(shorten).map(|root| PinKey::from_cid(&root)),
                );
                let rows = self
                    .pinset
                    .view(move |view| {
                        keys.iter().map(|key| read::tracker_row(view, key)).collect::<Result<Vec<_>, _>>()
                    })
                    .await?;
                // In an open cluster, nobody uploads to a follower, so no pin is on its way.
                let may_go = |row: &Option<TrackerRow>| {
                    row.as_ref().map_or(self.roster.is_collaborative(), |row| {
                        !row.state.wants_pin()
                            && (self.roster.is_collaborative() || row.since >= stream.ended)
                    })
                };
                if !rows.is_empty() && rows.iter().all(may_go) {
                    kept.release(&stream).await?;
                }
            }
        }
        if let Some(kept) = self.ipfs.kept_blocks()
            && kept.would_block_collection().await
        {
            return Ok(false);
        }
        let (mut items, mut has_removed, mut failure) = (self.ipfs.collect_garbage(), false, None);
        while let Some(item) = items.try_next().await? {
            match item {
                GcItem::Removed(_) => has_removed = true,
                GcItem::Error(cause) => _ = failure.get_or_insert(cause),
            }
        }
        // Kubo removes nothing if it cannot read a block of any pin.
        match failure.filter(|_| !has_removed) {
            Some(cause) => Err(ApiError::Impossible { what: "collect garbage", cause }),
            None => Ok(true),
        }
    }

    /// Kubo's own `StorageMax` is no limit: it only starts its garbage collection.
    /// Returns `None` while a disk is late, because the share must not shrink to fit the others.
    pub(super) async fn capacity(&self) -> Result<Option<u64>, ApiError> {
        if self.ipfs.awaits_disk() {
            return Ok(None);
        }
        let of_node = if self.has_node() { self.ipfs.repo_stat().await?.storage_max } else { u64::MAX };
        Ok((!self.ipfs.awaits_disk()).then(|| self.limit.map_or(of_node, |limit| limit.min(of_node))))
    }

    /// Reads how many bytes this follower has put into the daemon, and not had collected. Kubo may hold others too.
    pub(super) async fn stored_bytes(&self) -> Result<Option<u64>, ApiError> {
        let row = self.pinset.view(|view| view.get(Tree::Meta, SHARE_KEY)).await?;
        Ok(row.map(|row| row.first_chunk().copied().map_or(0, u64::from_be_bytes)))
    }

    pub(super) async fn set_stored_bytes(&self, bytes: Option<u64>) -> Result<(), ApiError> {
        let mut batch = Batch::new();
        match bytes {
            Some(bytes) => batch.put(Tree::Meta, SHARE_KEY, bytes.to_be_bytes()),
            None => batch.delete(Tree::Meta, SHARE_KEY),
        }
        self.pinset.read(|store| Ok(store.commit(batch, Durability::Lazy)?)).await
    }
}
