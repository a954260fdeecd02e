//! Finds the newest pins that match a query, and counts all that match. Memory depends on the size of the page and on
//! the number of unfinished pins (those that are not pinned everywhere they should be), not on the size of the pinset.
//!
//! There are three ways to find the pins:
//! * If the query names CIDs, look up their pins.
//! * If the query includes the status `pinned`, which most pins have, read the pinset. First collect the unfinished
//!   pins whose status the query excludes, to leave them out. If there are conditions on name, metadata or `after`, use
//!   a search. Otherwise read from the newest pin back until the page is full, and compute the count from counters of
//!   the pinset.
//! * Otherwise read only the unfinished pins, and new pins that no peer reports on yet.

use crate::{
    created::{Created, whole_seconds},
    list_query::{ListQuery, all_listed},
    service::Service,
    status,
};
use cluster_api_types::pinsvc::Status;
use cluster_core::{
    PeerId, Pin, PinKey, PinKind, UnixMillis,
    pinset::search::{FoundPins, PinSearch, SearchOrder},
    ports::cluster_api::{ApiError, Scope},
};
use cluster_runtime::now;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{
    collections::{BTreeMap, HashSet, hash_map::RandomState},
    hash::BuildHasher,
    time::Duration,
};

/// The number of pins to fetch per pinset query.
const PAGE: usize = 1000;

/// The maximum number of concurrent lookups of individual pins.
pub(crate) const LOOKUPS: usize = 32;

/// Number of extra pins to fetch beyond the page size when filtering by status. They replace pins whose status no
/// longer matches by the time the response is built.
const SPARE: usize = 64;

/// Time allowed for a new pin to reach its allocated peers. Pins younger than this may be missing from the peers'
/// status listings, so they are looked up individually.
const PROPAGATION_TIME: Duration = Duration::from_secs(30);

pub(crate) struct Selection<'a> {
    service: &'a Service,
    query: &'a ListQuery,
    /// Queued, pinning or failed pins that the query's status filter excludes.
    hidden: KeySet,
    /// How many pins in `hidden` are older than the query's `before`.
    hidden_in_time: u64,
    /// The newest matching pins.
    newest: BTreeMap<(Created, PinKey), Pin>,
    /// The maximum number of pins to keep in `newest`.
    keep: usize,
    /// The total number of matching pins, including those not kept in `newest`.
    count: u64,
}

impl<'a> Selection<'a> {
    /// Returns the newest matching pins, newest first, and the number of all matching pins. If the query filters by
    /// status, the caller still has to check the status of each pin.
    pub(crate) async fn find(
        service: &'a Service,
        query: &'a ListQuery,
    ) -> Result<(Vec<(Created, Pin)>, u64), ApiError> {
        // Fetch at least one extra pin, to detect a page boundary between two pins created in the same millisecond.
        let spare = if query.is_about_status() { SPARE.max(query.cids.len()) } else { 1 };
        let keep = query.limit + spare;
        let mut selection = Self {
            service,
            query,
            hidden: KeySet::default(),
            hidden_in_time: 0,
            newest: BTreeMap::new(),
            keep,
            count: 0,
        };
        if !query.cids.is_empty() {
            selection.look_up(query.cids.iter().cloned().collect()).await?;
        } else if query.wants(Status::Pinned) {
            if query.is_about_status() {
                selection.hide().await?;
            }
            match query.search() {
                Some(search) => selection.scan(search).await?,
                None => selection.walk_back().await?,
            }
        } else {
            selection.find_unfinished().await?;
        }
        let newest = selection.newest.into_iter().rev().map(|((created, _), pin)| (created, pin));
        Ok((newest.collect(), selection.count))
    }

    fn offer(&mut self, pin: Pin) {
        let key = pin.key();
        if self.hidden.contains(&key) || !self.query.matches(&pin) {
            return;
        }
        self.count += 1;
        if !self.is_too_old(&pin) {
            self.newest.insert((Created::of(&pin), key), pin);
            if self.newest.len() > self.keep {
                self.newest.pop_first();
            }
        }
    }

    /// Returns whether `self.newest` is already full of pins newer than `pin`.
    fn is_too_old(&self, pin: &Pin) -> bool {
        let oldest = self.newest.first_key_value().map(|((created, _), _)| created.seconds());
        self.newest.len() == self.keep && oldest.is_some_and(|oldest| whole_seconds(pin) < oldest)
    }

    /// Runs `search` page by page, and adds each result that matches the query to the selection.
    async fn scan(&mut self, search: PinSearch) -> Result<(), ApiError> {
        let mut after = None;
        loop {
            let FoundPins { pins, next } =
                self.service.cluster.pinset.search_pins(search.clone(), after, PAGE).await?;
            pins.into_iter().for_each(|pin| self.offer(pin));
            if next.is_none() {
                return Ok(());
            }
            after = next;
        }
    }

    /// Collects pins newest-first until the page is full. The total number of matches is computed from the pinset's
    /// counters, to avoid reading the older pins.
    async fn walk_back(&mut self) -> Result<(), ApiError> {
        let kinds = self.service.cluster.statuses.totals().await?.kinds;
        let total =
            |wanted: PinKind| kinds.iter().find(|(kind, _)| *kind == wanted).map_or(0, |(_, total)| *total);
        // Each root of Go IPFS Cluster has one list of its shards, and is not listed.
        let all = total(PinKind::Data) + total(PinKind::Meta).saturating_sub(total(PinKind::ClusterDag));
        let newer = match self.query.before {
            Some(before) => self.service.newer.count(&*self.service.cluster.pinset, before, all).await?,
            None => 0,
        };
        let left = all.saturating_sub(self.hidden_in_time + newer);
        let search = PinSearch {
            created_before: self.query.before.map(Created::next_second),
            order: SearchOrder::Newest,
            ..all_listed()
        };
        // Start with a small page, which is usually enough unless many pins were created in the same second.
        let mut after = None;
        let mut limit = self.keep.min(PAGE);
        loop {
            let found = self.service.cluster.pinset.search_pins(search.clone(), after, limit).await?;
            limit = PAGE;
            for pin in found.pins {
                if self.is_too_old(&pin) {
                    self.count = self.count.max(left);
                    return Ok(());
                }
                self.offer(pin);
            }
            if found.next.is_none() {
                break;
            }
            after = found.next;
        }
        if self.count < left {
            // Fewer pins were found than expected, because the time index omits pins without a timestamp. Fall back to
            // a full scan.
            self.count = 0;
            self.newest.clear();
            self.scan(all_listed()).await?;
        }
        Ok(())
    }

    /// Fills `self.hidden` with the queued, pinning or failed pins that the status filter excludes.
    async fn hide(&mut self) -> Result<(), ApiError> {
        let members = self.members();
        let before = self.query.before.filter(|_| self.query.search().is_none());
        let mut pages = self
            .service
            .cluster
            .statuses
            .status_all(cluster_core::StatusFilter::unfinished(), Scope::Cluster);
        while let Some(page) = pages.next().await {
            let mut changed_later = Vec::new();
            for found in page? {
                if self.query.wants(status::of_unfinished(&found, &members)) {
                    continue;
                }
                self.hidden.insert(&found.pin.key());
                // A status only says when the pin was last changed.
                match before.is_some_and(|before| found.created >= before.second()) {
                    true => changed_later.push(found.pin.key()),
                    false => self.hidden_in_time += 1,
                }
            }
            let pins = self.pins_of(changed_later).await?;
            self.hidden_in_time += pins.iter().filter(|pin| Some(Created::of(pin)) < before).count() as u64;
        }
        Ok(())
    }

    fn members(&self) -> Vec<PeerId> {
        self.service.cluster.peers.pings().into_iter().map(|ping| ping.peer).collect()
    }

    /// Collects the queued, pinning or failed pins that match the status filter.
    async fn find_unfinished(&mut self) -> Result<(), ApiError> {
        let mut seen = KeySet::default();
        let members = self.members();
        let mut pages = self
            .service
            .cluster
            .statuses
            .status_all(cluster_core::StatusFilter::unfinished(), Scope::Cluster);
        while let Some(page) = pages.next().await {
            let mut keys = Vec::new();
            for found in page? {
                let key = found.pin.key();
                let status = status::of_unfinished(&found, &members);
                // A peer that is left out of the list may also be one that has not received the pin yet.
                if status != Status::Pinned {
                    seen.insert(&key);
                }
                if self.query.wants(status) {
                    keys.push(key);
                }
            }
            self.look_up(keys).await?;
        }
        if self.query.wants(Status::Queued) {
            self.find_unreported(&seen).await?;
        }
        Ok(())
    }

    /// Collects pins too new to appear in any peer's status listing, treating them as queued.
    async fn find_unreported(&mut self, seen: &KeySet) -> Result<(), ApiError> {
        let created_from = Some(UnixMillis(now().0.saturating_sub(PROPAGATION_TIME.as_millis() as u64)));
        let search = PinSearch { created_from, order: SearchOrder::Newest, ..all_listed() };
        let mut recent = Vec::new();
        let mut after = None;
        while recent.len() < PAGE {
            let FoundPins { pins, next } =
                self.service.cluster.pinset.search_pins(search.clone(), after, PAGE).await?;
            recent.extend(pins);
            after = next;
            if after.is_none() {
                break;
            }
        }
        let unreported = recent.into_iter().filter(|pin| !seen.contains(&pin.key())).map(|pin| {
            let api = self.service.cluster.clone();
            async move {
                let found = api.statuses.status(pin.key(), Scope::Cluster).await?;
                Ok::<_, ApiError>((pin, status::of_pin(&found)))
            }
        });
        let unreported: Vec<(Pin, Status)> = stream::iter(unreported).buffered(LOOKUPS).try_collect().await?;
        let queued = unreported.into_iter().filter(|(_, status)| *status == Status::Queued);
        queued.for_each(|(pin, _)| self.offer(pin));
        Ok(())
    }

    /// Looks up the pin for each key, and adds it to the selection if it matches the query.
    async fn look_up(&mut self, keys: Vec<PinKey>) -> Result<(), ApiError> {
        self.pins_of(keys).await?.into_iter().for_each(|pin| self.offer(pin));
        Ok(())
    }

    /// Skips missing pins.
    async fn pins_of(&self, keys: Vec<PinKey>) -> Result<Vec<Pin>, ApiError> {
        let pins = keys.into_iter().map(|key| {
            let api = self.service.cluster.clone();
            async move {
                match api.pinset.allocation(key).await {
                    Ok((pin, _)) => Ok(Some(pin)),
                    Err(ApiError::NotPinned) => Ok(None),
                    Err(error) => Err(error),
                }
            }
        });
        let pins: Vec<Option<Pin>> = stream::iter(pins).buffered(LOOKUPS).try_collect().await?;
        Ok(pins.into_iter().flatten().collect())
    }
}

/// A set of keys that stores only their hashes, to save memory: after an import, millions of pins may be queued.
#[derive(Default)]
struct KeySet {
    hashes: HashSet<u64>,
    hasher: RandomState,
}

impl KeySet {
    fn insert(&mut self, key: &PinKey) {
        self.hashes.insert(self.hasher.hash_one(key));
    }

    fn contains(&self, key: &PinKey) -> bool {
        !self.hashes.is_empty() && self.hashes.contains(&self.hasher.hash_one(key))
    }
}
