//! Anti-entropy: detects and repairs differences in a Go peer's pinset after it reconnects.
//!
//! A Go peer can end up with a wrong pinset in two ways. If it was killed during its first walk through the DAG, it
//! believes that the part it has is complete, and never fetches the rest (internals/wire-protocol.md#receiving). If it
//! merges two changes of one pin at the same moment, it may end with the wrong value, or keep or lose the pin, because
//! each merge reads the old state first and writes later.

use super::GoRepair;
use crate::status::{
    is_in_pinset,
    merge::{Source, merge, template},
};
use cluster_core::{
    PeerId, PinKey, PinKindFilter, StatusFilter, UnixSeconds,
    ports::{
        BoxFuture, BoxStream, PinsetApi,
        cluster_api::{ApiError, GlobalPinStatus},
        rpc::CallError,
    },
};
use cluster_runtime::now;
use futures_util::StreamExt;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep_until},
};

/// Maximum number of missing pins republished for a Go peer at a time. Also limits the number of missed removals.
const MAX_REPUBLISHED: usize = 20_000;

/// Maximum number of peers queued for a pinset comparison.
const MAX_PEERS: usize = 256;

/// Delay between a peer connecting and its first pinset comparison, in rebroadcast intervals.
const FIRST: u32 = 2;

/// How many rebroadcast intervals a peer gets to catch up. Three are enough, because every peer announces the heads
/// again within 2.6 intervals.
const SETTLE: u32 = 3;

/// The differences between another peer's pinset and ours.
#[derive(Debug, Default)]
struct Difference {
    /// Number of pins that the peer lacks, or has in an older version.
    lacks: usize,
    /// The keys of the pins counted in `lacks`, capped at [`MAX_REPUBLISHED`].
    lacking: Vec<PinKey>,
    /// Pins that the other peer has but we do not, capped at [`MAX_REPUBLISHED`].
    kept: BTreeSet<PinKey>,
}

impl Difference {
    /// Counts the differences. An extra pin (`kept`) is ignored if the previous comparison, `before`, did not show it,
    /// because its removal may still be propagating.
    fn lasting(&self, before: Option<&Self>) -> usize {
        let kept = before.map_or(self.kept.len(), |before| self.kept.intersection(&before.kept).count());
        self.lacks + kept
    }
}

/// The catch-up progress of a reconnected peer.
#[derive(Default)]
struct Progress {
    /// The differences at the last comparison.
    before: Option<Difference>,
    /// Whether we have republished the differing pins and are still waiting for the peer to catch up.
    republished: bool,
}

/// The action to take after comparing a Go peer's pins with the local pinset.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// Stop: the pinsets match, and this was not the first comparison.
    Same,
    /// Compare again later: this was the first comparison, or the peer is catching up.
    Wait,
    /// The peer is making no progress, so republish the pins on which it disagrees with us.
    Republish,
    /// The peer is making no progress even after we republished the pins, so give up and log a warning.
    GiveUp,
}

impl Step {
    /// Chooses the next step: compares the differences seen now with those at the last comparison.
    fn after(seen: &Difference, progress: &Progress) -> Self {
        let before = progress.before.as_ref();
        let lasting = seen.lasting(before);
        match before {
            None => Self::Wait,
            Some(_) if lasting == 0 => Self::Same,
            Some(before) if lasting < before.lasting(None) => Self::Wait,
            Some(_) if progress.republished => Self::GiveUp,
            Some(_) => Self::Republish,
        }
    }
}

impl GoRepair {
    /// Compares the pins of each Go peer that connects with the local pinset, and republishes the changes it missed.
    ///
    /// `interval` is the rebroadcast interval of the DAG heads. The first comparison runs after two intervals, and at
    /// least one more follows, because syncing the DAG takes time. Comparisons continue while the Go peer makes
    /// progress. If it stalls with pins missing or not removed, those pins are republished in a new delta. If that
    /// fails too, a log message tells the operator what to do.
    ///
    /// Of the peers that run ipfs-cluster-rs, only the one with the lowest ID does this.
    pub fn anti_entropy(
        self,
        mut arrivals: mpsc::Receiver<PeerId>,
        interval: Duration,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut waiting: BTreeMap<PeerId, (Instant, Progress)> = BTreeMap::new();
            let mut has_marked = false;
            loop {
                let next = waiting.iter().map(|(peer, (due, _))| (*due, *peer)).min();
                let due = next.map_or_else(|| Instant::now() + interval, |(due, _)| due);
                tokio::select! {
                    peer = arrivals.recv() => {
                        let Some(peer) = peer else { return };
                        if waiting.len() < MAX_PEERS || waiting.contains_key(&peer) {
                            waiting.insert(peer, (Instant::now() + FIRST * interval, Progress::default()));
                        }
                    }
                    () = sleep_until(due) => {
                        let Some((_, peer)) = next else { continue };
                        let Some((_, progress)) = waiting.remove(&peer) else { continue };
                        // On every writer, because each may have stored such pins until its upgrade.
                        if !has_marked && self.is_trusted_go_peer(&peer) && self.roster.may_write().await.is_ok() {
                            if let Err(error) = self.mark_derived_pins().await {
                                tracing::debug!(target: "crdt", %error, "cannot mark the pins that are derived from claims");
                                waiting.insert(peer, (Instant::now() + SETTLE * interval, progress));
                                continue;
                            }
                            has_marked = true;
                        }
                        if let Some((progress, intervals)) = self.compare(peer, progress, interval).await {
                            waiting.insert(peer, (Instant::now() + intervals * interval, progress));
                        }
                    }
                }
            }
        })
    }

    /// Compares a peer's pinset with ours, republishing pins if necessary. If a follow-up comparison is needed, returns
    /// the updated `Progress` and the delay as a multiple of `interval`.
    async fn compare(&self, peer: PeerId, progress: Progress, interval: Duration) -> Option<(Progress, u32)> {
        if !self.is_trusted_go_peer(&peer) || !self.has_lowest_id() {
            return None;
        }
        let seen = match self.difference(peer, interval).await {
            Ok(seen) => seen,
            // The peer does not trust us, so it would ignore what we publish for it.
            Err(ApiError::Call(CallError::Refused { .. })) => return None,
            Err(error) => {
                tracing::debug!(
                    target: "crdt", %peer, %error,
                    "cannot compare another peer's pinset with the local pinset"
                );
                return Some((progress, SETTLE));
            }
        };
        let lacks = seen.lacks;
        let keeps = seen.kept.len();
        match Step::after(&seen, &progress) {
            Step::Same => {
                if progress.before.is_some_and(|before| before.lasting(None) > 0) {
                    tracing::info!(
                        target: "crdt", %peer,
                        "the pinset of a Go IPFS Cluster peer is back in sync"
                    );
                }
                None
            }
            Step::Wait => {
                // If the first comparison shows differences, recheck soon to see whether the peer is catching up by
                // itself.
                let soon = progress.before.is_none() && seen.lasting(None) > 0;
                Some((Progress { before: Some(seen), republished: false }, if soon { 1 } else { SETTLE }))
            }
            Step::GiveUp => {
                tracing::warn!(
                    target: "crdt", %peer, lacks, keeps,
                    "a Go IPFS Cluster peer is still out of sync after the changes it missed were resent. To \
                     force a full resync, stop that peer, run `ipfs-cluster-service state cleanup` there, and \
                     restart it"
                );
                None
            }
            Step::Republish => {
                let pins = seen.lacking.iter().chain(&seen.kept).cloned().collect();
                let republished = match self.consensus.republish(pins).await {
                    // Nothing was republished, so we have no record of the Go peer's extra pins. They are not missed
                    // removals, but new pins that have yet to reach us.
                    Ok(0) if lacks == 0 => return None,
                    Ok(sent) => {
                        tracing::warn!(
                            target: "crdt", %peer, lacks, keeps, sent,
                            "a Go IPFS Cluster peer missed some pins or unpins; resending them"
                        );
                        sent > 0
                    }
                    Err(error) => {
                        tracing::debug!(
                            target: "crdt", %peer, %error,
                            "cannot resend the pins and unpins that a Go IPFS Cluster peer missed"
                        );
                        false
                    }
                };
                Some((Progress { before: Some(seen), republished }, SETTLE))
            }
        }
    }

    /// Fetches a peer's list of pins and compares it with our pinset, ignoring pins created within the last `interval`.
    async fn difference(&self, peer: PeerId, interval: Duration) -> Result<Difference, ApiError> {
        // Capture any stream error and return it. Otherwise a truncated listing would look like missing pins.
        let broken = Arc::new(OnceLock::new());
        let note = broken.clone();
        let statuses = self.roster.calls(peer).status_all(StatusFilter::ALL).inspect(move |page| {
            if let Err(error) = page {
                _ = note.set(error.clone());
            }
        });
        let source = Source {
            template: template(peer, String::new(), None),
            is_member: true,
            ordered: false,
            statuses: statuses.boxed(),
            stand_in: None,
        };
        let mut theirs = TheirPins {
            pages: merge(vec![source], self.scratch.clone()),
            ahead: VecDeque::new(),
            others: BTreeSet::new(),
        };
        let recent = now();
        let mut seen = Difference::default();
        let mut ours = self.pinset.allocations(PinKindFilter::ALL);
        while let Some(page) = ours.next().await {
            for pin in page? {
                let key = pin.key();
                let is_old = pin.timestamp.is_none_or(|at| at.millis().plus(interval) <= recent);
                if !theirs.has(&key, pin.timestamp).await? && is_old {
                    seen.lacks += 1;
                    if seen.lacking.len() < MAX_REPUBLISHED {
                        seen.lacking.push(key);
                    }
                }
            }
        }
        seen.kept = theirs.others().await?;
        broken.get().map_or(Ok(seen), |error| Err(error.clone().into()))
    }
}

/// A cursor over another peer's list of pins, in key order.
struct TheirPins {
    pages: BoxStream<'static, Result<Vec<GlobalPinStatus>, ApiError>>,
    ahead: VecDeque<GlobalPinStatus>,
    /// The remote peer's extra pins: listed by it, but never looked up with [`TheirPins::has`]. Capped at
    /// [`MAX_REPUBLISHED`].
    others: BTreeSet<PinKey>,
}

impl TheirPins {
    /// Says whether the peer lists the pin `key` with the creation time `made`. Call it with ascending keys.
    async fn has(&mut self, key: &PinKey, made: Option<UnixSeconds>) -> Result<bool, ApiError> {
        while let Some(status) = self.next().await? {
            match status.pin.key().cmp(key) {
                std::cmp::Ordering::Less => self.pass_over(&status),
                std::cmp::Ordering::Equal => {
                    let theirs = status.pin.timestamp;
                    return Ok(theirs.is_none() || made.is_none() || theirs == made);
                }
                std::cmp::Ordering::Greater => {
                    self.ahead.push_front(status);
                    return Ok(false);
                }
            }
        }
        Ok(false)
    }

    /// Returns the remote peer's extra pins: listed by it, but never looked up with [`TheirPins::has`]. Capped at
    /// [`MAX_REPUBLISHED`].
    async fn others(mut self) -> Result<BTreeSet<PinKey>, ApiError> {
        while let Some(status) = self.next().await? {
            self.pass_over(&status);
        }
        Ok(self.others)
    }

    async fn next(&mut self) -> Result<Option<GlobalPinStatus>, ApiError> {
        while self.ahead.is_empty() {
            let Some(page) = self.pages.next().await else { return Ok(None) };
            self.ahead.extend(page?);
        }
        Ok(self.ahead.pop_front())
    }

    fn pass_over(&mut self, status: &GlobalPinStatus) {
        if self.others.len() < MAX_REPUBLISHED && status.peers.iter().any(|on| is_in_pinset(on.status)) {
            self.others.insert(status.pin.key());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::TrackerStatus;

    fn keys(names: &[u8]) -> BTreeSet<PinKey> {
        names.iter().map(|name| PinKey::from_bytes(&[1, 0x55, 0, 1, *name]).unwrap()).collect()
    }

    fn seen(lacks: usize, kept: &[u8]) -> Difference {
        Difference { lacks, lacking: Vec::new(), kept: keys(kept) }
    }

    fn before(lacks: usize, kept: &[u8], republished: bool) -> Progress {
        Progress { before: Some(seen(lacks, kept)), republished }
    }

    #[test]
    fn pins_are_published_again_once_for_a_peer_that_stops_catching_up() {
        let new = Progress::default();
        let after = |lacks, progress: &Progress| Step::after(&seen(lacks, &[]), progress);
        // One matching comparison is not enough: the peer may not have started syncing the DAG.
        assert_eq!(after(0, &new), Step::Wait);
        assert_eq!(after(0, &before(0, &[], false)), Step::Same);
        // The peer may still be syncing the DAG.
        assert_eq!(after(9, &new), Step::Wait);
        assert_eq!(after(8, &before(9, &[], false)), Step::Wait);
        assert_eq!(after(8, &before(8, &[], false)), Step::Republish);
        assert_eq!(after(9, &before(8, &[], false)), Step::Republish);
        // A delta links to a limited number of blocks, so one republish may fix only some pins. Give up only
        // if it fixes none.
        assert_eq!(after(3, &before(8, &[], true)), Step::Wait);
        assert_eq!(after(3, &before(3, &[], true)), Step::GiveUp);
        assert_eq!(after(0, &before(3, &[], true)), Step::Same);
    }

    #[tokio::test]
    async fn what_a_peer_lists_is_compared_by_time_and_what_it_unpins_is_not_counted() {
        let listed = |name: u8, made: u64, on: TrackerStatus| {
            let key = keys(&[name]).pop_first().unwrap();
            let mut pin = crate::status::merge::bare(&key);
            pin.timestamp = Some(UnixSeconds(made));
            let mut on_peer = template(PeerId::random(), String::new(), None);
            on_peer.status = on;
            GlobalPinStatus { pin, created: now(), peers: vec![on_peer], shards: None }
        };
        let page = vec![
            listed(1, 5, TrackerStatus::Pinned),
            listed(3, 7, TrackerStatus::Remote),
            listed(4, 7, TrackerStatus::Unpinning),
            listed(5, 7, TrackerStatus::PinError),
        ];
        let pages = futures_util::stream::iter([Ok(page)]).boxed();
        let mut theirs = TheirPins { pages, ahead: VecDeque::new(), others: BTreeSet::new() };
        let mut has = Vec::new();
        for (name, made) in [(1, Some(6)), (2, Some(6)), (3, Some(7))] {
            let key = keys(&[name]).pop_first().unwrap();
            has.push(theirs.has(&key, made.map(UnixSeconds)).await.unwrap());
        }
        assert_eq!(has, [false, false, true]);
        assert_eq!(theirs.others().await.unwrap(), keys(&[5]));
    }

    #[test]
    fn removals_are_published_again_only_if_a_peer_keeps_the_same_pins() {
        let after = |kept: &[u8], progress: &Progress| Step::after(&seen(0, kept), progress);
        assert_eq!(after(&[1, 2], &Progress::default()), Step::Wait);
        assert_eq!(after(&[1, 2], &before(0, &[1, 2], false)), Step::Republish);
        assert_eq!(after(&[3, 4], &before(0, &[1, 2], true)), Step::Same);
        assert_eq!(after(&[2, 3, 4], &before(0, &[1, 2], true)), Step::Wait);
        assert_eq!(after(&[2], &before(0, &[2], false)), Step::Republish);
        assert_eq!(after(&[2], &before(0, &[2], true)), Step::GiveUp);
    }
}
