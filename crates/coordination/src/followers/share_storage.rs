//! What a share takes in the IPFS daemon, which may hold the volunteer's own content too.

use super::ShareKeeper;
use cluster_core::{
    PinKey,
    follower_share::Ranked,
    pinset::{
        TrackedState, TrackerRow, read,
        sharing::{SHARE_KEY, own_pin_key},
    },
    ports::{
        cluster_api::ApiError,
        datastore::{Batch, Durability, Tree},
    },
};
use cluster_unixfs::cid_format::shorten;
use futures_util::TryStreamExt;

impl ShareKeeper {
    pub(super) fn has_node(&self) -> bool {
        self.ipfs.kept_blocks().is_some_and(|kept| kept.roots().is_some())
    }

    /// Records which of `pins` Kubo has already, before the share takes them.
    pub(super) async fn note_own_pins(&self, pins: &[Ranked]) -> Result<(), ApiError> {
        let (mut keys, mut batch) = (Vec::from_iter(pins.iter().map(|pin| pin.key.clone())), Batch::new());
        keys.sort_unstable();
        for read::Tracked { key, pin, row } in self.pinset.view(|view| read::tracked_pins(view, keys)).await?
        {
            let Some(pin) = pin.filter(|_| row.state == TrackedState::Remote) else { continue };
            match self.ipfs.pin_status(pin.cid, pin.depth).await?.satisfies(pin.depth) {
                true => batch.put(Tree::Meta, own_pin_key(&key), [1]),
                false => batch.delete(Tree::Meta, own_pin_key(&key)),
            }
        }
        self.pinset.read(|store| Ok(store.commit(batch, Durability::Flushed)?)).await
    }

    pub(super) async fn collect_garbage(&self) -> Result<(), ApiError> {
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
        Ok(self.ipfs.collect_garbage().try_for_each(|_| std::future::ready(Ok(()))).await?)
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
