//! Counts the pins that were created at or after a time.
//!
//! Each page of a listing reports how many pins are older than `before`, computed as the total minus the newer pins. A
//! paginating client moves `before` back step by step, so counts are cached, and only the pins between a cached
//! timestamp and the requested one have to be read.

use crate::{
    created::Created,
    list_query::{all_listed, is_listed},
};
use cluster_core::{
    pinset::search::{FoundPins, PinSearch, SearchOrder},
    ports::{PinsetApi, cluster_api::ApiError},
};
use parking_lot::Mutex;
use std::collections::VecDeque;

/// Maximum number of cached counts; each paginating client needs one. The oldest is evicted first.
const CAPACITY: usize = 64;

/// The number of pins to fetch per pinset query.
const PAGE: usize = 1000;

#[derive(Default)]
pub(crate) struct NewerPins(Mutex<VecDeque<Count>>);

#[derive(Clone, Copy)]
struct Count {
    pinset: Pinset,
    from: Created,
    pins: u64,
}

/// A fingerprint of the pinset, used to invalidate cached counts. Adding a pin changes `newest`, and removing one
/// changes `pins`.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Pinset {
    pins: u64,
    newest: Option<Created>,
}

/// Finds when the newest pin was created. The first pages are empty if many shards are newer.
async fn newest(api: &dyn PinsetApi) -> Result<Option<Created>, ApiError> {
    let search = PinSearch { order: SearchOrder::Newest, ..all_listed() };
    let mut after = None;
    loop {
        let FoundPins { pins, next } = api.search_pins(search.clone(), after, 1).await?;
        if !pins.is_empty() || next.is_none() {
            return Ok(pins.first().map(Created::of));
        }
        after = next;
    }
}

impl NewerPins {
    /// Counts the pins that were created at `from` or later. `all` is the number of all pins.
    pub(crate) async fn count(&self, api: &dyn PinsetApi, from: Created, all: u64) -> Result<u64, ApiError> {
        let pinset = Pinset { pins: all, newest: newest(api).await? };
        let known = self.nearest(pinset, from);
        let search = PinSearch {
            created_from: Some(from.second()),
            created_before: known.map(|known| known.from.next_second()),
            ..all_listed()
        };
        let is_between = |created: Created| created >= from && known.is_none_or(|known| created < known.from);
        let mut pins = known.map_or(0, |known| known.pins);
        let mut after = None;
        loop {
            let FoundPins { pins: found, next } = api.search_pins(search.clone(), after, PAGE).await?;
            pins += found.iter().filter(|pin| is_listed(pin) && is_between(Created::of(pin))).count() as u64;
            if next.is_none() {
                break;
            }
            after = next;
        }
        self.remember(Count { pinset, from, pins });
        Ok(pins)
    }

    /// Returns the cached count whose timestamp is closest to `from`.
    fn nearest(&self, pinset: Pinset, from: Created) -> Option<Count> {
        let counts = self.0.lock();
        let usable = counts.iter().filter(|count| count.pinset == pinset && count.from >= from);
        usable.min_by_key(|count| count.from).copied()
    }

    fn remember(&self, count: Count) {
        let mut counts = self.0.lock();
        if counts.len() == CAPACITY {
            counts.pop_front();
        }
        counts.push_back(count);
    }
}
