//! What a share takes in the IPFS daemon, which may hold the volunteer's own content too.

use super::{ShareKeeper, StoredShare, share_scan::ShareScan};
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
use std::time::Duration;
use tokio::time::timeout;

/// A daemon that hangs must not hold up `cluster-follow info`.
const REPO_STAT_LIMIT: Duration = Duration::from_secs(3);

/// Upper bounds on the bytes of a share, with its queued pins.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    /// The sum of the sizes of its pins.
    pub(super) sizes: u64,
    /// What they take.
    pub(super) live: u64,
    /// What they and their garbage take.
    pub(super) on_disk: u64,
}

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
        // A collection that waits for a running pin blocks the volunteer's `ipfs add`. A stalled pin delays it until `pin_timeout`.
        if let Some(kept) = self.ipfs.kept_blocks()
            && kept.would_block_collection().await
        {
            return Ok(false);
        }
        let mut outcome = Ok(());
        let collection = Box::pin(async {
            outcome = self.run_collection().await;
            outcome.is_ok()
        });
        match self.ipfs.kept_blocks() {
            Some(kept) => kept.spare_foreign_blocks(collection).await?,
            None => _ = collection.await,
        }
        outcome.map(|()| true)
    }

    async fn run_collection(&self) -> Result<(), ApiError> {
        let mut items = self.ipfs.collect_garbage();
        let mut has_removed = false;
        let mut failure = None;
        while let Some(item) = items.try_next().await? {
            match item {
                GcItem::Removed(_) => has_removed = true,
                GcItem::Error(cause) => _ = failure.get_or_insert(cause),
            }
        }
        // Kubo removes nothing if it cannot read a block of any pin.
        match failure.filter(|_| !has_removed) {
            Some(cause) => Err(ApiError::Impossible { what: "collect garbage", cause }),
            None => Ok(()),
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

    /// Returns the size of the repository, which has all that the share takes; no bound if the daemon does not answer,
    /// or reports less than the size of `a_pin` that it holds: some datastores compress, or count late.
    pub(super) async fn repo_size(&self, a_pin: u64) -> u64 {
        let repo = timeout(REPO_STAT_LIMIT, self.ipfs.repo_stat()).await.ok().and_then(Result::ok);
        repo.map(|repo| repo.repo_size).filter(|size| *size >= a_pin).unwrap_or(u64::MAX)
    }

    /// `spent` has come since the share was `stored`.
    pub(super) async fn usage(
        &self,
        stored: &StoredShare,
        scan: &ShareScan,
        spent: u64,
    ) -> Result<Usage, ApiError> {
        let sizes = scan.bytes.saturating_add(scan.leaving_bytes);
        let repo_size = match self.limit {
            // Then nothing else tells what the pins share, and a guess would evict them.
            None if self.has_node() => self.ipfs.repo_stat().await?.repo_size,
            None => u64::MAX,
            Some(_) => self.repo_size(scan.largest).await,
        };
        let live = sizes.min(repo_size.saturating_add(scan.pending_bytes));
        let on_disk = match self.limit {
            // Pins can come without being taken or leased, as when the limit is new.
            Some(_) => stored.bytes.saturating_add(spent).max(live.min(sizes.saturating_sub(stored.shared))),
            // Without a limit, garbage is the business of the daemon.
            None => live,
        };
        Ok(Usage { sizes, live: live.min(on_disk), on_disk })
    }

    pub(super) async fn stored_share(&self) -> Result<Option<StoredShare>, ApiError> {
        self.pinset.view(StoredShare::read).await
    }

    pub(super) async fn set_stored_share(&self, share: Option<&StoredShare>) -> Result<(), ApiError> {
        let mut batch = Batch::new();
        match share {
            Some(share) => batch.put(Tree::Meta, SHARE_KEY, share.encode()),
            None => batch.delete(Tree::Meta, SHARE_KEY),
        }
        self.pinset.read(|store| Ok(store.commit(batch, Durability::Lazy)?)).await
    }
}
