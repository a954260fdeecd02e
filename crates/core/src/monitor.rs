//! Monitors peer health: stores each peer's latest metrics, and raises an alert when a metric expires
//! (reference/behaviour.md#metrics-of-peers).
//!
//! The monitor has no clock: callers pass the time. All memory is bounded, since any peer of the swarm may send
//! metrics.

mod entry;

pub use entry::{ENTRY_LEN, MAX_NAME_LEN, MAX_NAMES, MAX_PEERS, MAX_TOTAL_LEN, MAX_VALUE_LEN, MetricRefusal};

use crate::{
    Metric, UnixMillis,
    metric::{FREE_SPACE, PING, REPO_SIZE, UnixNanos},
    ports::health_api::Alert,
};
use entry::Entry;
use libp2p_identity::PeerId;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

/// Maximum number of alerts kept. Beyond this, the oldest are dropped.
pub const MAX_ALERTS: usize = 1000;

/// An expired metric is dropped after this many calls to [`Monitor::check`].
pub const MAX_FAILED_CHECKS: u16 = 300;

/// Maximum time until a metric expires. A later expiry suggests that the sender's clock is wrong, and is clamped so
/// that a dead peer does not appear alive for too long.
pub const FARTHEST_EXPIRY: Duration = Duration::from_secs(24 * 3600);

/// The result of successfully inserting a metric into the monitor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Taken {
    /// The metric was stored unchanged: it had not expired, and its expiry was within [`FARTHEST_EXPIRY`].
    Fresh,
    /// The metric's expiry was clamped to [`FARTHEST_EXPIRY`], because the sender's clock is ahead of ours.
    Shortened,
    /// The metric had already expired on arrival, because the sender's clock is behind ours or delivery was slow.
    Late,
}

/// Counts of metrics that were refused, had their expiry clamped, or had expired on arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MonitorCounts {
    /// Metrics refused for exceeding a size or count limit.
    pub refused: u64,
    /// Metrics whose expiry was clamped ([`Taken::Shortened`]).
    pub shortened: u64,
    /// Number of metrics that had already expired on arrival ([`Taken::Late`]).
    pub late: u64,
}

/// Keeps each peer's latest metric of each name, and raises an alert when a metric expires.
#[derive(Debug, Clone, Default)]
pub struct Monitor {
    /// The latest metrics, keyed by peer ID and then by metric name.
    peers: BTreeMap<PeerId, BTreeMap<String, Entry>>,
    /// Memory taken by all metrics, in bytes.
    total_len: usize,
    /// Newest first.
    alerts: VecDeque<Alert>,
    counts: MonitorCounts,
}

impl Monitor {
    /// Stores a metric that arrived at `now`, replacing the same peer's previous metric of that name. An expired metric
    /// never replaces a valid one.
    ///
    /// # Errors
    /// When the metric is too large, or when there is no room for another peer or name. Refused metrics are counted.
    pub fn insert(&mut self, mut metric: Metric, now: UnixMillis) -> Result<Taken, MetricRefusal> {
        let old = self.peers.get(&metric.peer).and_then(|names| names.get(&metric.name));
        let total_len = match self.check_room(&metric, old) {
            Ok(total_len) => total_len,
            Err(refusal) => {
                self.counts.refused += 1;
                return Err(refusal);
            }
        };
        metric.received_at = UnixNanos::from_millis(now);
        let farthest = UnixNanos::from_millis(now.plus(FARTHEST_EXPIRY));
        let mut taken = Taken::Fresh;
        if metric.expires > farthest {
            metric.expires = farthest;
            self.counts.shortened += 1;
            taken = Taken::Shortened;
        } else if entry::has_expired(&metric, now) {
            self.counts.late += 1;
            taken = Taken::Late;
            if old.is_some_and(|old| old.metric.counts_at(now)) {
                return Ok(taken);
            }
        }
        // If the new metric is expired or invalid, carry over `failed_checks`. Resetting it would raise a second alert
        // for the same outage.
        let failed_checks = if metric.counts_at(now) { 0 } else { old.map_or(0, |old| old.failed_checks) };
        self.total_len = total_len;
        let names = self.peers.entry(metric.peer).or_default();
        names.insert(metric.name.clone(), Entry { metric, failed_checks, allocated: 0 });
        Ok(taken)
    }

    /// Checks that `metric` fits within the limits, and returns the total memory usage once it has replaced `old`.
    fn check_room(&self, metric: &Metric, old: Option<&Entry>) -> Result<usize, MetricRefusal> {
        entry::check_size(metric)?;
        let names = self.peers.get(&metric.peer).map(BTreeMap::len);
        if old.is_none() && names.is_some_and(|names| names >= MAX_NAMES) {
            return Err(MetricRefusal::TooManyNames);
        }
        if names.is_none() && self.peers.len() >= MAX_PEERS {
            return Err(MetricRefusal::TooManyPeers);
        }
        let rest = self.total_len - old.map_or(0, Entry::len);
        let total_len = rest + entry::len_of(metric);
        if total_len > MAX_TOTAL_LEN { Err(MetricRefusal::NoRoom) } else { Ok(total_len) }
    }

    /// Returns each peer's latest `name` metric, sorted by binary peer ID. Skips invalid and expired metrics.
    pub fn latest(&self, name: &str, now: UnixMillis) -> Vec<Metric> {
        self.counting(name, now).map(|entry| entry.metric.clone()).collect()
    }

    /// Like [`Monitor::latest`], but the weights of disk metrics are lowered by what [`Monitor::allocate`] has counted.
    pub fn for_ranking(&self, name: &str, now: UnixMillis) -> Vec<Metric> {
        let weighed = |Entry { metric, allocated, .. }: &Entry| Metric {
            weight: metric.weight.saturating_sub_unsigned(*allocated),
            ..metric.clone()
        };
        self.counting(name, now).map(weighed).collect()
    }

    /// Counts `bytes` as stored on `peer`, until its next disk metric tells what it really stores.
    pub fn allocate(&mut self, peer: &PeerId, bytes: u64) {
        let Some(names) = self.peers.get_mut(peer) else { return };
        for name in [FREE_SPACE, REPO_SIZE] {
            if let Some(entry) = names.get_mut(name) {
                entry.allocated = entry.allocated.saturating_add(bytes);
            }
        }
    }

    /// Returns the peers that have a valid, unexpired `ping` metric, sorted by binary peer ID.
    pub fn members(&self, now: UnixMillis) -> Vec<PeerId> {
        self.counting(PING, now).map(|ping| ping.metric.peer).collect()
    }

    /// Lists the latest ping of each peer, valid or not, sorted by binary peer ID.
    pub fn last_pings(&self) -> impl Iterator<Item = &Metric> {
        self.peers.values().filter_map(|names| Some(&names.get(PING)?.metric))
    }

    /// Returns `peer`'s latest metric called `name`, even if it is expired or invalid.
    pub fn last(&self, name: &str, peer: &PeerId) -> Option<&Metric> {
        Some(&self.peers.get(peer)?.get(name)?.metric)
    }

    /// Lists the latest metrics of `peer`, even if they are expired or invalid.
    pub fn all_of(&self, peer: &PeerId) -> impl Iterator<Item = &Metric> {
        self.peers.get(peer).into_iter().flat_map(BTreeMap::values).map(|entry| &entry.metric)
    }

    fn counting(&self, name: &str, now: UnixMillis) -> impl Iterator<Item = &Entry> {
        let entries = self.peers.values().filter_map(move |names| names.get(name));
        entries.filter(move |entry| entry.metric.counts_at(now))
    }

    /// Returns the sorted names of all stored metrics.
    pub fn names(&self) -> Vec<String> {
        let names: BTreeSet<&String> = self.peers.values().flat_map(BTreeMap::keys).collect();
        names.into_iter().cloned().collect()
    }

    /// Drops all of `peer`'s metrics, so that their expiry raises no alerts.
    pub fn forget(&mut self, peer: &PeerId) {
        let names = self.peers.remove(peer).unwrap_or_default();
        self.total_len -= names.values().map(Entry::len).sum::<usize>();
    }

    /// Raises and returns an alert for each newly expired metric. Drops metrics that have been expired for
    /// [`MAX_FAILED_CHECKS`] checks.
    pub fn check(&mut self, now: UnixMillis) -> Vec<Alert> {
        let mut raised = Vec::new();
        let total_len = &mut self.total_len;
        self.peers.retain(|_, names| {
            names.retain(|_, entry| {
                if !entry::has_expired(&entry.metric, now) {
                    return true;
                }
                if entry.failed_checks == 0 {
                    raised.push(Alert { metric: entry.metric.clone(), triggered_at: now });
                }
                entry.failed_checks += 1;
                let stays = entry.failed_checks < MAX_FAILED_CHECKS;
                *total_len -= if stays { 0 } else { entry.len() };
                stays
            });
            !names.is_empty()
        });
        for alert in &raised {
            self.alerts.push_front(alert.clone());
        }
        self.alerts.truncate(MAX_ALERTS);
        raised
    }

    /// Lists the alerts, newest first.
    pub fn alerts(&self) -> Vec<Alert> {
        self.alerts.iter().cloned().collect()
    }

    /// Returns how many metrics were refused, had their expiry clamped, or had expired on arrival.
    pub fn counts(&self) -> MonitorCounts {
        self.counts
    }
}

#[cfg(test)]
mod tests;
