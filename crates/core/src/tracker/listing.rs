//! Decides when to list all pins of the IPFS daemon at once, instead of looking up each waiting pin. After a restart or
//! an import, for instance, many waiting pins may be on the daemon already.

use crate::{PinKey, UnixMillis};
use std::{collections::HashSet, time::Duration};

/// Looking up one pin costs the daemon about as much as listing this many. Used to decide whether a full listing is
/// cheaper than looking up each newly queued pin.
const LINES_PER_LOOK_UP: u64 = 64;

/// How long to wait before retrying when listing the daemon's pins fails.
const RETRY: Duration = Duration::from_secs(30);

/// Tracks the current listing of the daemon's pins, and decides when to start the next.
#[derive(Debug)]
pub(super) struct Listing {
    /// With at most this many pins queued, each is looked up individually instead of listing all of the daemon's pins.
    max_look_ups: u64,
    /// Number of pins queued since the last listing of the daemon's pins started.
    queued: u64,
    /// Whether a pin was queued since the last call of [`Listing::begin`].
    are_arriving: bool,
    /// When the current listing of the daemon's pins started; `None` if no listing is in progress.
    began: Option<UnixMillis>,
    /// CIDs unpinned since the current listing began, which the listing may still report as pinned.
    removed: HashSet<PinKey>,
    not_before: UnixMillis,
}

impl Listing {
    /// Creates the initial state, which allows a listing right away because a previous run may have left many pins
    /// queued.
    pub(super) fn new(max_look_ups: u64) -> Self {
        Self {
            max_look_ups,
            queued: u64::MAX,
            are_arriving: false,
            began: None,
            removed: HashSet::new(),
            not_before: UnixMillis(0),
        }
    }

    pub(super) fn on_queued(&mut self) {
        self.queued = self.queued.saturating_add(1);
        self.are_arriving = true;
    }

    /// Records that row updates from the writer were lost, so an unknown number of pins may have been queued.
    pub(super) fn on_missed_signals(&mut self) {
        self.queued = u64::MAX;
    }

    /// Records that `key` was just unpinned on the daemon, so that its entry in the current listing is ignored.
    pub(super) fn on_removed(&mut self, key: &PinKey) {
        if self.began.is_some() {
            self.removed.insert(key.clone());
        }
    }

    /// Returns whether a listing should start now and, if so, marks it as started. `waiting` is the number of queued
    /// pins, and `pinned` an estimate of the number of pins on the daemon. Called once per tick.
    pub(super) fn begin(&mut self, waiting: u64, pinned: u64, now: UnixMillis) -> bool {
        let is_worth_it = waiting.min(self.queued) > self.max_look_ups.max(pinned / LINES_PER_LOOK_UP);
        // If most of the queue is older than the last listing, that listing found little. While pins keep arriving,
        // as when a new peer fetches the pinset, ever longer listings would follow each other without a pause.
        let is_too_soon = std::mem::take(&mut self.are_arriving) && self.queued < waiting / 2;
        if self.began.is_some() || now < self.not_before || !is_worth_it || is_too_soon {
            return false;
        }
        self.queued = 0;
        self.began = Some(now);
        true
    }

    /// Returns whether the current listing can be trusted for `key`: the listing began after the pin entered its
    /// current state (`since`), and the CID has not been unpinned in the meantime.
    pub(super) fn answers(&self, key: &PinKey, since: UnixMillis) -> bool {
        self.began.is_some_and(|began| since < began) && !self.removed.contains(key)
    }

    /// Records that the listing ended. An incomplete listing may be retried after [`RETRY`].
    pub(super) fn on_end(&mut self, is_whole: bool, now: UnixMillis) {
        self.began = None;
        self.removed.clear();
        if !is_whole {
            self.queued = u64::MAX;
            self.not_before = now.plus(RETRY);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_needs_many_waiting_pins_compared_to_the_pins_of_the_daemon() {
        let begins = |waiting, pinned| Listing::new(1000).begin(waiting, pinned, UnixMillis(5));
        assert!(!begins(1000, 0));
        assert!(begins(1001, 0));
        assert!(begins(1001, 64_000));
        assert!(!begins(1001, 1_000_000));
        assert!(begins(100_000, 1_000_000));
    }

    #[test]
    fn arriving_pins_cause_few_listings_unless_the_daemon_has_them() {
        let listings = |is_held: bool| {
            let mut listing = Listing::new(1000);
            let mut waiting = 0;
            let mut ticks = Vec::new();
            for tick in 1..=105 {
                if tick <= 100 {
                    (0..2000).for_each(|_| listing.on_queued());
                    waiting += 2000;
                }
                if listing.begin(waiting, 0, UnixMillis(tick)) {
                    ticks.push(tick);
                    waiting = if is_held { 0 } else { waiting };
                    listing.on_end(true, UnixMillis(tick));
                }
            }
            ticks
        };
        assert_eq!(listings(false), [1, 2, 4, 8, 16, 32, 64, 101], "the last one is for the rest");
        assert_eq!(listings(true), Vec::from_iter(1..=100));
    }

    #[test]
    fn a_queue_causes_one_listing_unless_that_fails() {
        let mut listing = Listing::new(1000);
        assert!(listing.begin(5000, 0, UnixMillis(1)));
        assert!(!listing.begin(5000, 0, UnixMillis(2)), "one runs");
        listing.on_end(true, UnixMillis(3));
        assert!(!listing.begin(5000, 0, UnixMillis(4)), "nothing new");
        (0..1001).for_each(|_| listing.on_queued());
        assert!(!listing.begin(6000, 0, UnixMillis(5)), "more may come");
        assert!(listing.begin(6000, 0, UnixMillis(5)));
        listing.on_end(false, UnixMillis(6));
        assert!(!listing.begin(6000, 0, UnixMillis(7)), "at once again");
        assert!(listing.begin(6000, 0, UnixMillis(6).plus(RETRY)));
    }
}
