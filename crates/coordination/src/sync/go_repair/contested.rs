//! Repairs pins that Go peers merged incorrectly because they were added and removed in quick succession.
//!
//! A Go peer's merge is a non-atomic read-modify-write, so merging a pin's addition and removal concurrently can leave
//! the pin either present or absent. This race can occur at any time, not only after a restart. This module records the
//! pins at risk and, once they stop changing, checks their status on the Go peers.

use super::GoRepair;
use crate::status::is_in_pinset;
use cluster_core::{
    PeerId, PinKey,
    pinset::{ChangeKind, events},
    ports::{BoxFuture, cluster_api::ApiError, datastore::Datastore, rpc::CallError},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// An addition and a removal of a pin less than this far apart may be merged concurrently by a Go peer. Changes
/// propagate within milliseconds, but a busy peer may not start on the first until the second has arrived.
const CLOSE: Duration = Duration::from_secs(10);

/// Polling interval for pinset changes. Changes are persisted, so none are missed between polls.
const READ_EVERY: Duration = Duration::from_secs(1);

/// Number of batches of pinset changes to fetch per store read.
const BATCHES: usize = 256;
/// Maximum backlog of unread batches of changes. A larger backlog is skipped entirely.
const MAX_BATCHES: u64 = 16_384;

/// Maximum number of pins waiting to be checked on Go peers. On overflow, the least recently changed pins are dropped.
const MAX_PINS: usize = 4096;

/// Maximum number of pins to check on Go peers before polling for new pinset changes again.
const MAX_CHECKS: usize = 64;

/// Number of consecutive checks that must find a Go peer disagreeing about a pin before the pin is republished. After
/// the same number again, this peer gives up and logs a warning.
const MAX_MISMATCHES: u32 = 2;

/// Recent changes of one pin.
#[derive(Debug)]
struct Touched {
    last: Instant,
    added: Option<Instant>,
    removed: Option<Instant>,
    /// Number of checks in which a Go peer disagreed about this pin. Reset when the pin is republished.
    mismatches: u32,
    /// Whether we have already republished the pin to correct a Go peer.
    republished: bool,
}

/// The pins that were changed lately.
#[derive(Debug, Default)]
struct RecentPins(BTreeMap<PinKey, Touched>);

impl RecentPins {
    fn touch(&mut self, key: PinKey, removal: bool, now: Instant) {
        let pin = self.0.entry(key).or_insert(Touched {
            last: now,
            added: None,
            removed: None,
            mismatches: 0,
            republished: false,
        });
        pin.last = now;
        pin.mismatches = 0;
        pin.republished = false;
        *if removal { &mut pin.removed } else { &mut pin.added } = Some(now);
    }

    /// Drops pins whose addition and removal were too far apart to race on a Go peer. If too many pins remain, also
    /// drops the least recently changed.
    fn tidy(&mut self, now: Instant) {
        self.0.retain(|_, pin| match (pin.added, pin.removed) {
            (Some(added), Some(removed)) => added.max(removed) - added.min(removed) <= CLOSE,
            _ => now - pin.last <= CLOSE,
        });
        if let Some(surplus @ 1..) = self.0.len().checked_sub(MAX_PINS) {
            let mut touched: Vec<(Instant, PinKey)> =
                self.0.iter().map(|(key, pin)| (pin.last, key.clone())).collect();
            touched.sort_unstable();
            for (_, key) in &touched[..surplus] {
                self.0.remove(key);
            }
        }
    }

    /// Returns the contested pins (added and removed in quick succession) that are due for a check. The first check is
    /// due 1.5 `interval`s after the pin's last change, giving peers time to rebroadcast their heads. Further checks
    /// are half an `interval` apart, so that in-flight changes can arrive.
    fn quiet(&self, now: Instant, interval: Duration) -> Vec<PinKey> {
        let is_quiet = |pin: &Touched| {
            let halves = 3 + pin.mismatches + if pin.republished { 2 } else { 0 };
            pin.added.is_some() && pin.removed.is_some() && now - pin.last >= interval / 2 * halves
        };
        self.0.iter().filter(|(_, pin)| is_quiet(pin)).map(|(key, _)| key.clone()).collect()
    }
}

impl GoRepair {
    /// Watches for pins that are added and removed in quick succession. Once such a pin has been unchanged for longer
    /// than `interval` (the rebroadcast interval of the DAG heads), checks its status on the Go peers, and republishes
    /// it if any of them disagrees with the local pinset.
    ///
    /// Of the peers that run ipfs-cluster-rs, only the one with the lowest ID does this.
    pub fn watch_contested(self, interval: Duration) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut pins = RecentPins::default();
            let mut seen = self.pinset.newest_batch();
            loop {
                sleep(READ_EVERY).await;
                let newest = self.pinset.newest_batch();
                let mut go_peers = self.roster.members();
                go_peers.retain(|peer| self.is_trusted_go_peer(peer));
                if go_peers.is_empty() || newest - seen.min(newest) > MAX_BATCHES || !self.has_lowest_id() {
                    seen = newest;
                    pins = RecentPins::default();
                    continue;
                }
                while seen < newest {
                    match self.pinset.read(move |store| changes(store, seen, newest)).await {
                        Ok(Changes { pins: changed, upto }) => {
                            let now = Instant::now();
                            changed.into_iter().for_each(|(key, removal)| pins.touch(key, removal, now));
                            pins.tidy(now);
                            seen = upto;
                        }
                        Err(error) => {
                            tracing::debug!(target: "crdt", %error, "cannot read the changes of the pinset");
                            break;
                        }
                    }
                }
                let now = Instant::now();
                pins.tidy(now);
                for key in pins.quiet(now, interval).into_iter().take(MAX_CHECKS) {
                    self.check_pin(key, &go_peers, &mut pins).await;
                }
            }
        })
    }

    /// Checks one pin's status on `go_peers`, and republishes the pin after repeated mismatches.
    async fn check_pin(&self, key: PinKey, go_peers: &[PeerId], pins: &mut RecentPins) {
        let mut mismatched = Vec::new();
        for peer in go_peers {
            match self.contradicts(*peer, &key).await {
                Ok(true) => mismatched.push(*peer),
                Ok(false) | Err(ApiError::Call(CallError::Refused { .. })) => {}
                Err(error) => {
                    tracing::debug!(target: "crdt", %peer, %error, "cannot ask a peer about a pin");
                }
            }
        }
        let Some(pin) = pins.0.get_mut(&key) else { return };
        if mismatched.is_empty() {
            pins.0.remove(&key);
            return;
        }
        pin.mismatches += 1;
        if pin.mismatches < MAX_MISMATCHES {
            return;
        }
        let peers: Vec<String> = mismatched.iter().map(PeerId::to_string).collect();
        if pin.republished {
            tracing::warn!(
                target: "crdt", pin = %key, ?peers,
                "a pin is still out of sync on some peers after it was resent. To force a full resync, stop each \
                 affected peer, run `ipfs-cluster-service state cleanup` there, and restart it"
            );
            pins.0.remove(&key);
            return;
        }
        pin.republished = true;
        pin.mismatches = 0;
        match self.consensus.republish(vec![key.clone()]).await {
            Ok(republished) => tracing::warn!(
                target: "crdt", pin = %key, ?peers, republished,
                "a pin was added and removed within moments, and some peers now have it wrong; publishing it again"
            ),
            Err(error) => {
                tracing::debug!(target: "crdt", %error, "cannot publish again a pin that peers have wrong")
            }
        }
    }

    /// Queries a peer's status for a pin and returns whether it disagrees with our pinset.
    async fn contradicts(&self, peer: PeerId, key: &PinKey) -> Result<bool, ApiError> {
        let theirs = self.roster.calls(peer).status(key.clone()).await?;
        let ours = self.pinset.pin_of(key.clone()).await?.map(|(pin, _)| pin);
        let is_theirs = is_in_pinset(theirs.on_peer.status);
        Ok(match ours {
            None => is_theirs,
            Some(pin) => {
                let theirs_made = theirs.pin.timestamp;
                let made = pin.timestamp;
                !is_theirs || theirs_made.is_some() && made.is_some() && theirs_made != made
            }
        })
    }
}

/// The pinset changes up to batch number `upto`. The `bool` is `true` for a removal and `false` for an addition.
struct Changes {
    pins: Vec<(PinKey, bool)>,
    upto: u64,
}

/// Reads up to [`BATCHES`] batches of pinset changes, with batch numbers in `seen + 1..=newest`.
fn changes(store: &dyn Datastore, seen: u64, newest: u64) -> Result<Changes, ApiError> {
    let rows = events::batches(&*store.snapshot()?, seen + 1, newest, BATCHES)?;
    let upto = rows.last().map_or(newest, |(last, _)| *last);
    let mut pins = Vec::new();
    for change in rows.into_iter().flat_map(|(_, batch)| batch.changes) {
        match change.kind {
            ChangeKind::Pinned(_) => pins.push((change.key, false)),
            ChangeKind::Unpinned => pins.push((change.key, true)),
            ChangeKind::Status(_) | ChangeKind::UnpinnedHere | ChangeKind::Claim { .. } => {}
        }
    }
    Ok(Changes { pins, upto })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn key(name: u8) -> PinKey {
        PinKey::from_bytes(&[1, 0x55, 0, 1, name]).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_pin_is_contested_when_it_is_added_and_removed_within_moments() {
        let interval = Duration::from_secs(20);
        let mut pins = RecentPins::default();
        let touch = |pins: &mut RecentPins, name, removal| pins.touch(key(name), removal, Instant::now());
        touch(&mut pins, 1, false);
        touch(&mut pins, 2, false);
        touch(&mut pins, 3, true);
        sleep(CLOSE / 2).await;
        touch(&mut pins, 1, true);
        sleep(CLOSE).await;
        pins.tidy(Instant::now());
        // The pin is removed long after its addition: every peer has merged the addition by then.
        touch(&mut pins, 2, true);
        pins.tidy(Instant::now());
        let left: BTreeSet<PinKey> = pins.0.keys().cloned().collect();
        assert_eq!(left, [key(1), key(2)].into());
        assert_eq!(pins.quiet(Instant::now(), interval), []);
        sleep(interval).await;
        pins.tidy(Instant::now());
        assert_eq!(pins.quiet(Instant::now(), interval), [key(1)]);
        // Re-adding the pin long after its removal cannot race with that removal, so the pin needs no check.
        touch(&mut pins, 1, false);
        pins.tidy(Instant::now());
        assert_eq!(pins.quiet(Instant::now(), interval), []);
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_pins_are_dropped_when_there_are_too_many() {
        let mut pins = RecentPins::default();
        for n in 0..=u16::try_from(MAX_PINS).unwrap() {
            let [high, low] = n.to_be_bytes();
            pins.touch(PinKey::from_bytes(&[1, 0x55, 0, 2, high, low]).unwrap(), false, Instant::now());
            sleep(Duration::from_millis(1)).await;
        }
        pins.tidy(Instant::now());
        assert_eq!(pins.0.len(), MAX_PINS);
        assert!(!pins.0.contains_key(&PinKey::from_bytes(&[1, 0x55, 0, 2, 0, 0]).unwrap()));
    }
}
