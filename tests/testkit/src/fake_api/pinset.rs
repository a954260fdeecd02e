//! A pinset in memory for the fake peer. Tests set the statuses of its pins.

use super::peer;
use cid::multihash::Multihash;
use cluster_core::{
    Cid, Metric, Pin, PinKey, PinKind, StatusFilter, TrackerStatus, UnixMillis, UnixSeconds,
    metric::UnixNanos,
    pinset::search::{FoundPins, PinSearch, SearchOrder},
    ports::{
        BoxFuture, BoxStream,
        cluster_api::{ApiError, GlobalPinStatus, PinRequest, PinStatusOnPeer, Scope},
        consensus::Etag,
        status_api::Totals,
    },
};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

/// The creation time of new pins.
pub const NOW: u64 = 1_769_854_830;

/// A fake cluster of two peers, in which the first peer holds every pin.
#[derive(Default)]
pub struct Pinset {
    pins: Mutex<BTreeMap<PinKey, (Pin, TrackerStatus)>>,
    /// Total number of pins returned by `search_pins`.
    pub read: AtomicUsize,
}

/// Creates a CID from a number. The CID includes its content (identity hash).
pub fn cid(number: usize) -> Cid {
    let text = format!("{number:08}");
    Cid::new_v1(0x55, Multihash::wrap(0, text.as_bytes()).unwrap())
}

impl Pinset {
    /// Inserts a pin directly into the pinset, simulating a change made by another client or peer.
    pub fn add(&self, cid: Cid, name: &str, seconds: Option<u64>, status: TrackerStatus) {
        let mut pin =
            Pin { timestamp: seconds.map(UnixSeconds), allocations: vec![peer(1)], ..Pin::new(cid) };
        pin.options.name = name.to_owned();
        self.put(pin, status);
    }

    /// Inserts or replaces a pin, with its status on the first peer.
    pub fn put(&self, pin: Pin, status: TrackerStatus) {
        self.pins.lock().insert(pin.key(), (pin, status));
    }

    /// Looks up a pin.
    pub fn pin_of(&self, cid: Cid) -> Option<Pin> {
        self.pins.lock().get(&PinKey::from_cid(&cid)).map(|(pin, _)| pin.clone())
    }

    fn status_of(&self, key: &PinKey) -> GlobalPinStatus {
        let pins = self.pins.lock();
        let (pin, status) =
            pins.get(key).cloned().unwrap_or_else(|| (Pin::new(key.cid()), TrackerStatus::Unpinned));
        let on = |seed, status| PinStatusOnPeer {
            peer: peer(seed),
            peername: format!("peer {seed}").into(),
            status,
            timestamp: UnixMillis(0),
            error: if status == TrackerStatus::PinError { "no space".to_owned() } else { String::new() },
            ..super::status_of(key.cid()).peers.remove(0)
        };
        let created = pin.created_millis().unwrap_or_default();
        GlobalPinStatus {
            pin,
            created,
            peers: vec![on(1, status), on(2, TrackerStatus::Remote)],
            shards: None,
        }
    }

    pub(super) fn pin(&self, request: PinRequest) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        let mut pin = request.pin;
        if let Some(from) = pin.options.pin_update {
            let mut source = self.pin_of(from).unwrap();
            if !pin.options.name.is_empty() {
                source.options.name.clone_from(&pin.options.name);
            }
            source.options.pin_update = Some(from);
            pin = Pin { cid: pin.cid, ..source };
        }
        pin.allocations = vec![peer(1)];
        pin.timestamp = Some(UnixSeconds(NOW));
        // Start as `Unpinned`, as if the allocated peer had not received the pin yet.
        self.put(pin.clone(), TrackerStatus::Unpinned);
        Box::pin(async { Ok((pin, Etag::of(b""))) })
    }

    pub(super) fn unpin(&self, key: PinKey) -> BoxFuture<'_, Result<Pin, ApiError>> {
        let removed = self.pins.lock().remove(&key);
        Box::pin(async { removed.map(|(pin, _)| pin).ok_or(ApiError::NotPinned) })
    }

    pub(super) fn allocation(&self, key: PinKey) -> BoxFuture<'_, Result<(Pin, Etag), ApiError>> {
        let found = self.pin_of(key.cid()).map(|pin| (pin, Etag::of(b"")));
        Box::pin(async { found.ok_or(ApiError::NotPinned) })
    }

    pub(super) fn status(
        &self,
        key: PinKey,
        scope: Scope,
    ) -> BoxFuture<'_, Result<GlobalPinStatus, ApiError>> {
        assert_eq!(scope, Scope::Cluster);
        let status = self.status_of(&key);
        Box::pin(async { Ok(status) })
    }

    pub(super) fn status_all(
        &self,
        filter: StatusFilter,
    ) -> BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>> {
        let keys: Vec<PinKey> = self.pins.lock().keys().cloned().collect();
        let mut all: Vec<_> = keys.iter().map(|key| self.status_of(key)).collect();
        all.iter_mut().for_each(|status| status.peers.retain(|peer| filter.matches(peer.status)));
        all.retain(|status| !status.peers.is_empty());
        // As in a real cluster, the statuses of other peers come with only a part of the pin.
        for GlobalPinStatus { pin, .. } in &mut all {
            *pin = Pin { allocations: pin.allocations.clone(), ..Pin::new(pin.cid) };
        }
        stream::iter([Ok(all)]).boxed()
    }

    /// In this fake, the pagination position is an offset into the results.
    pub(super) fn search_pins(
        &self,
        search: PinSearch,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> BoxFuture<'_, Result<FoundPins, ApiError>> {
        let pins = self.pins.lock();
        let mut found: Vec<Pin> =
            pins.values().map(|(pin, _)| pin).filter(|pin| search.matches(pin)).cloned().collect();
        if search.order == SearchOrder::Newest {
            found.retain(|pin| pin.timestamp.is_some());
            found.sort_by_key(|pin| std::cmp::Reverse((pin.created_second(), pin.key())));
        }
        let start = after.map_or(0, |after| usize::from_be_bytes(after.try_into().unwrap()));
        // Return short pages on purpose: the contract of `search_pins` allows it, so callers must cope.
        let end = found.len().min(start + limit.min(7));
        self.read.fetch_add(end - start, Relaxed);
        let next = (end < found.len()).then(|| end.to_be_bytes().to_vec());
        Box::pin(async move { Ok(FoundPins { pins: found[start..end].to_vec(), next }) })
    }

    pub(super) fn totals(&self) -> BoxFuture<'_, Result<Totals, ApiError>> {
        let total = |kind| self.pins.lock().values().filter(|(pin, _)| pin.kind == kind).count() as u64;
        let kinds = [PinKind::Data, PinKind::Meta].map(|kind| (kind, total(kind))).to_vec();
        Box::pin(async { Ok(Totals { kinds, ..Totals::default() }) })
    }

    pub(super) fn metrics(&self, name: &str) -> Vec<Metric> {
        assert_eq!(name, "ping");
        let ping = |seed: u8| Metric {
            name: name.to_owned(),
            peer: peer(seed),
            value: format!(r#"{{"peer_name":"x","ipfs_addresses":["/dns4/{seed}.example/tcp/4001"]}}"#),
            expires: UnixNanos(i64::MAX),
            valid: true,
            weight: 0,
            partitionable: false,
            received_at: UnixNanos(0),
        };
        vec![ping(1), ping(2)]
    }
}
