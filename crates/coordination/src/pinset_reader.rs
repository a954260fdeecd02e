//! Reads the pinset from the store.

mod api;
mod changes;
pub(crate) mod external_sort;
pub(crate) mod pages;

pub(crate) use changes::filtered;

use crate::{PeerDeps, pinset_reader::pages::read_store};
use cluster_core::{
    Cid, PeerId, Pin, PinKey,
    claims::{self, Claim, Owner},
    pinset::{
        counters::{Counter, Counters},
        read,
    },
    ports::{
        Consensus, ConsistencyApi, Datastore, HeadsExchange,
        cluster_api::{Answer, ApiError},
        consensus::Etag,
        datastore::{Cursor, Snapshot, StoreError, Tree},
    },
    shards::RootsAmong,
    tenant::Usage,
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// For so long after the start, a read waits for Raft instead of failing. Scripts wait for `/id`, and then list the pins.
const STARTING: Duration = Duration::from_secs(10);

/// This peer's copy of the pinset, for reading.
pub(crate) struct PinsetReader {
    pub(crate) store: Arc<dyn Datastore>,
    consensus: Arc<dyn Consensus>,
    heads: Arc<dyn HeadsExchange>,
    ready: watch::Receiver<bool>,
    started: Instant,
    batches: watch::Receiver<u64>,
}

impl PinsetReader {
    pub(crate) fn new(parts: &PeerDeps) -> Self {
        Self {
            store: parts.store.clone(),
            consensus: parts.consensus.clone(),
            heads: parts.heads.clone(),
            ready: parts.ready.clone(),
            started: Instant::now(),
            batches: parts.batches.clone(),
        }
    }

    pub(crate) fn is_readable(&self) -> bool {
        *self.ready.borrow()
    }

    /// See [`claims::read::own_pin`].
    pub(crate) async fn requested_by(
        &self,
        owner: Owner,
        key: PinKey,
    ) -> Result<Option<(Pin, Etag)>, ApiError> {
        if owner.is_operator() {
            let stored = self.pin_of(key.clone()).await?;
            if stored.as_ref().is_none_or(|(pin, _)| !pin.is_claimed) {
                return Ok(stored);
            }
        }
        self.view(move |view| claims::read::own_pin(view, &key, &owner)).await
    }

    /// Returns the number of the last batch that was committed to the store.
    pub(crate) fn newest_batch(&self) -> u64 {
        *self.batches.borrow()
    }

    /// Runs a store read on the blocking thread pool.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Datastore) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        read_store(&self.store, read).await
    }

    /// Like [`PinsetReader::read`], on one snapshot.
    pub(crate) async fn view<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Snapshot) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, ApiError> {
        self.read(|store| Ok(read(&*store.snapshot()?)?)).await
    }

    /// Reads the pin under a key, if there is one.
    pub(crate) async fn pin_of(&self, key: PinKey) -> Result<Option<(Pin, Etag)>, ApiError> {
        // Clients mostly ask for a pin that they have just made. Then the trip to another thread and back can be saved.
        let recent = || read::recent_pin(&*self.store, &key);
        if let Some(found) = recent() {
            return Ok(Some(found));
        }
        let wanted = key.clone();
        if let Some(found) = self.view(move |view| read::pin(view, &wanted)).await? {
            return Ok(Some(found));
        }
        // If they made it on another peer, it arrives at about the same time as their request.
        self.heads.until_merged().await;
        Ok(recent())
    }

    /// Reads those of `keys` that are in the pinset.
    pub(crate) async fn pins_of(&self, keys: Vec<PinKey>) -> Result<Vec<(Pin, Etag)>, ApiError> {
        self.view(move |view| read::pins(view, &keys)).await
    }

    /// Finds the sharded roots for which the stored pins with these `cids` stand.
    pub(crate) async fn roots_among(&self, cids: Vec<Cid>) -> Result<RootsAmong, ApiError> {
        self.view(move |view| RootsAmong::read(view, &cids)).await
    }

    /// Reads the claims on a CID, or those of one owner.
    pub(crate) async fn claims_on(&self, key: PinKey, owner: Option<Owner>) -> Result<Vec<Claim>, ApiError> {
        self.view(move |view| claims::read::on(view, &key, owner.as_ref())).await
    }

    /// Reads the claim that `owner` sees as its pin of a CID. It may have failed.
    pub(crate) async fn shown_claim(&self, owner: &Owner, key: PinKey) -> Result<Option<Claim>, ApiError> {
        Ok(Claim::shown(&self.claims_on(key, Some(owner.clone())).await?).cloned())
    }

    /// Like [`Self::shown_claim`], for display: see [`claims::read::shown_with_name`].
    pub(crate) async fn named_claim(&self, owner: Owner, key: PinKey) -> Result<Option<Claim>, ApiError> {
        self.view(move |view| claims::read::shown_with_name(view, &key, &owner)).await
    }

    /// Reads what `owner` uses in a cluster of so many `peers`.
    pub(crate) async fn usage(&self, owner: Owner, peers: usize) -> Result<Usage, ApiError> {
        self.view(move |view| claims::usage::now(view, &owner, peers)).await
    }

    /// Lists the peers to which a pin is allocated.
    pub(crate) async fn holders(&self) -> Result<Vec<PeerId>, ApiError> {
        let counters = self.view(|view| Counters::load(view)).await?;
        let peer = |(counter, _)| if let Counter::Peer(peer) = counter { Some(peer) } else { None };
        Ok(counters.iter().filter_map(peer).collect())
    }

    /// Reads the next keys that the index of pins by peer lists under `prefix`.
    pub(crate) async fn indexed(
        &self,
        prefix: Vec<u8>,
        after: Option<PinKey>,
        limit: usize,
    ) -> Result<Vec<PinKey>, ApiError> {
        self.read(move |store| {
            let after = after.map(|key| [&prefix, key.as_bytes()].concat());
            let rows = after
                .into_iter()
                .fold(Cursor::prefix(Tree::ByPeer, &prefix), Cursor::after)
                .next_page(store, limit)?;
            Ok(rows.iter().filter_map(|(row, _)| PinKey::from_bytes(row.get(prefix.len()..)?).ok()).collect())
        })
        .await
    }
}

impl ConsistencyApi for PinsetReader {
    fn check_readable(&self) -> Answer<'_, ()> {
        Box::pin(async move {
            if !self.is_readable() {
                _ = timeout_at(self.started + STARTING, self.ready.clone().wait_for(|is_ready| *is_ready))
                    .await;
            }
            if self.is_readable() { Ok(()) } else { Err(ApiError::NotReady) }
        })
    }

    fn read_barrier(&self) -> Answer<'_, ()> {
        Box::pin(async move { Ok(self.consensus.read_barrier().await?) })
    }
}
