//! Reads the pinset from the store.

mod changes;
pub(crate) mod external_sort;
pub(crate) mod pages;

pub(crate) use changes::filtered;

use crate::{
    PeerDeps,
    pinset_reader::pages::{FIRST_PAGE, PAGE, read_store, stream},
};
use cluster_core::{
    PeerId, Pin, PinKey, PinKindFilter,
    claims::{self, Claim, Owner},
    pinset::{
        counters::{Counter, Counters},
        read,
    },
    ports::{
        BoxStream, Consensus, Datastore, HeadsExchange,
        cluster_api::ApiError,
        consensus::Etag,
        datastore::{Cursor, Snapshot, StoreError, Tree},
    },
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

    pub(crate) async fn check_readable(&self) -> Result<(), ApiError> {
        if !self.is_readable() {
            _ = timeout_at(self.started + STARTING, self.ready.clone().wait_for(|is_ready| *is_ready)).await;
        }
        if self.is_readable() { Ok(()) } else { Err(ApiError::NotReady) }
    }

    pub(crate) async fn read_barrier(&self) -> Result<(), ApiError> {
        Ok(self.consensus.read_barrier().await?)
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

    /// Reads the claims on a CID, or those of one owner.
    pub(crate) async fn claims_on(&self, key: PinKey, owner: Option<Owner>) -> Result<Vec<Claim>, ApiError> {
        self.view(move |view| claims::read::on(view, &key, owner.as_ref())).await
    }

    /// Reads the claim that `owner` sees as its pin of a CID. It may have failed.
    pub(crate) async fn shown_claim(&self, owner: &Owner, key: PinKey) -> Result<Option<Claim>, ApiError> {
        Ok(Claim::shown(&self.claims_on(key, Some(owner.clone())).await?).cloned())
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

    /// Streams the pins in key order. Each page shows the pinset as it is when the page is read.
    pub(crate) fn pins(&self, kinds: PinKindFilter) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        let (store, mut cursor, mut limit) = (self.store.clone(), Cursor::all(Tree::Pins), FIRST_PAGE);
        stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let rows = cursor.next_page(&*store, std::mem::replace(&mut limit, PAGE))?;
            Ok(Some(read::decode_pins(rows).into_iter().filter(|pin| kinds.matches(pin.kind)).collect()))
        })
    }

    /// Streams the pins that the operator has requested, with its own options.
    pub(crate) fn pins_of_operator(&self) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        let (store, mut cursor) = (self.store.clone(), Cursor::all(Tree::Pins));
        stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let (view, mut own) = (store.snapshot()?, Vec::new());
            for pin in read::decode_pins(cursor.next_page_of(&*view, PAGE)?) {
                own.extend(match pin.is_claimed {
                    true => claims::read::own_pin(&*view, &pin.key(), &Owner::Operator)?.map(|(pin, _)| pin),
                    false => Some(pin),
                });
            }
            Ok(Some(own))
        })
    }

    /// Streams the lines of an export, all from one snapshot of the store.
    pub(crate) fn pins_at_once(
        &self,
        kinds: PinKindFilter,
    ) -> BoxStream<'static, Result<Vec<Pin>, ApiError>> {
        let (store, mut cursor, mut snapshot) = (self.store.clone(), Cursor::all(Tree::Pins), None);
        stream(move || {
            let snapshot = match &snapshot {
                Some(taken) => taken,
                None => snapshot.insert(store.long_snapshot()?),
            };
            if cursor.is_done() {
                return Ok(None);
            }
            let rows = cursor.next_page_of(&**snapshot, PAGE)?;
            let pins = read::decode_pins(rows).into_iter().filter(|pin| kinds.matches(pin.kind));
            Ok(Some(pins.map(|pin| claims::exports::exported(&**snapshot, pin)).collect::<Result<_, _>>()?))
        })
    }
}
