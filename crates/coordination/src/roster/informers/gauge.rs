//! Measures this peer's metrics. Each measurement has a value and a weight, which ranks the peer when pins are
//! allocated.

use super::InformersDeps;
use crate::roster::ping_value::DEFAULT_TAGS;
use crate::{PingValue, pinset_reader::pages::read_store};
use cluster_core::{
    metric::DiskMetric,
    metric::{FREE_SPACE, PING, REPO_SIZE, TAG_PREFIX},
    pinset::{
        TrackedState, TrackerRow,
        counters::{Counter, Counters},
        read,
    },
    ports::{Datastore, cluster_api::ApiError, datastore::StoreError, ipfs_connector::RepoStat},
    tracker::InFlight,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Lower bound on the interval between measurements, regardless of the configuration.
const SHORTEST_DELAY: Duration = Duration::from_millis(50);

/// Settings for the disk metric: free or used space in the IPFS repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskInformer {
    /// How long a broadcast value stays valid.
    pub metric_ttl: Duration,
    /// Whether the free or the used space is broadcast.
    pub metric: DiskMetric,
}

/// Settings for this peer's tags, the key-value labels used to allocate pins. Each tag is broadcast as the metric
/// `tag:<name>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagsInformer {
    /// How long a broadcast value stays valid.
    pub metric_ttl: Duration,
    /// The tags.
    pub tags: BTreeMap<String, String>,
}

/// Settings for the metric `pinqueue`: the number of pins that wait to be pinned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PinqueueInformer {
    /// How long a broadcast value stays valid.
    pub metric_ttl: Duration,
    /// The queue length is divided by this number, so that peers with similar queues rank equally in allocation. 0
    /// disables the division.
    pub weight_bucket_size: u64,
}

/// A metric of this peer, with its settings.
pub(super) enum Gauge<'a> {
    Ping { peername: &'a str, tags: Option<&'a TagsInformer>, interval: Duration },
    Disk(&'a DiskInformer),
    Tags(&'a TagsInformer),
    Pinqueue(&'a PinqueueInformer),
}

/// A measured value, and the weight by which the allocator ranks this peer.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Reading {
    pub(super) name: String,
    pub(super) value: String,
    pub(super) weight: i64,
    pub(super) partitionable: bool,
}

impl Gauge<'_> {
    /// Returns how long a measurement of this metric stays valid.
    pub(super) fn ttl(&self) -> Duration {
        match self {
            Self::Ping { interval, .. } => interval.saturating_mul(2),
            Self::Disk(disk) => disk.metric_ttl,
            Self::Tags(tags) => tags.metric_ttl,
            Self::Pinqueue(queue) => queue.metric_ttl,
        }
    }

    pub(super) fn pause(&self) -> Duration {
        (self.ttl() / 2).max(SHORTEST_DELAY)
    }

    pub(super) fn backoff_after_failure(&self) -> Duration {
        (self.ttl() / 4).max(SHORTEST_DELAY)
    }

    /// Takes a measurement. The free-space metric yields no reading when the IPFS repository is full.
    ///
    /// # Errors
    /// When the daemon or the store does not answer.
    pub(super) async fn read(
        &self,
        deps: &InformersDeps,
        informers: &super::Informers,
    ) -> Result<Vec<Reading>, ApiError> {
        Ok(match self {
            Self::Ping { peername, tags, .. } => {
                let report = informers.own_report().map(|mut report| {
                    report.ping_lifetime = u64::try_from(self.ttl().as_millis()).ok();
                    report
                });
                let tags = Arc::new(tags.map(|informer| informer.tags.clone()).unwrap_or_default());
                let value = PingValue {
                    report,
                    tags: (report.is_some() && tags != *DEFAULT_TAGS).then_some(tags),
                    ..PingValue::new(peername, (*deps.watch.last()).as_ref())
                }
                .encode();
                vec![Reading { name: PING.to_owned(), value, weight: 0, partitionable: false }]
            }
            Self::Disk(disk) => {
                let repo = deps.ipfs.repo_stat().await?;
                informers.growth.note(repo.repo_size);
                disk_reading(disk.metric, informers.budget.cap(repo)).into_iter().collect()
            }
            Self::Tags(tags) => tags.tags.iter().map(tag).collect(),
            Self::Pinqueue(queue) => {
                let in_flight = deps.in_flight.clone();
                let queued = read_store(&deps.store, move |store| Ok(queued(store, &in_flight)?)).await?;
                vec![queue.reading(queued)]
            }
        })
    }
}

/// Converts repository statistics to a reading. `FreeSpace` yields `None` when the repository is full, so that
/// allocation by free space skips this peer.
fn disk_reading(metric: DiskMetric, RepoStat { repo_size, storage_max }: RepoStat) -> Option<Reading> {
    let (name, bytes) = match metric {
        DiskMetric::FreeSpace => (FREE_SPACE, storage_max.checked_sub(repo_size).filter(|free| *free > 0)?),
        DiskMetric::RepoSize => (REPO_SIZE, repo_size),
    };
    let weight = i64::try_from(bytes).unwrap_or(i64::MAX);
    let weight = if metric == DiskMetric::RepoSize { -weight } else { weight };
    Some(Reading { name: name.to_owned(), value: bytes.to_string(), weight, partitionable: false })
}

impl PinqueueInformer {
    fn reading(&self, queued: u64) -> Reading {
        let steps = queued.checked_div(self.weight_bucket_size).unwrap_or(queued);
        Reading {
            name: "pinqueue".to_owned(),
            value: queued.to_string(),
            weight: -i64::try_from(steps).unwrap_or(i64::MAX),
            partitionable: false,
        }
    }
}

fn tag((name, value): (&String, &String)) -> Reading {
    Reading { name: format!("{TAG_PREFIX}{name}"), value: value.clone(), weight: 0, partitionable: true }
}

/// Counts the queued pins, excluding pins in progress, which the store also records as *queued*.
fn queued(store: &dyn Datastore, in_flight: &InFlight) -> Result<u64, StoreError> {
    let snapshot = store.snapshot()?;
    let mut queued = 0;
    for state in [TrackedState::PinQueuedPriority, TrackedState::PinQueued] {
        queued += Counters::read(&*snapshot, Counter::State(state))?;
    }
    for (key, request) in in_flight.all() {
        let row = read::tracker_row(&*snapshot, &key)?;
        let is_queued = |row: &TrackerRow| row.state.wants_pin() && row.state.is_queued();
        if row.is_some_and(|row| is_queued(&row) && request.status(&row).is_some()) {
            queued = queued.saturating_sub(1);
        }
    }
    Ok(queued)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(name: &str, value: &str, weight: i64) -> Reading {
        Reading { name: name.to_owned(), value: value.to_owned(), weight, partitionable: false }
    }

    #[test]
    fn free_space_is_valid_while_there_is_some() {
        let of =
            |repo_size, storage_max| disk_reading(DiskMetric::FreeSpace, RepoStat { repo_size, storage_max });
        assert_eq!(of(100, 1100), Some(reading("freespace", "1000", 1000)));
        assert_eq!(of(99, 100), Some(reading("freespace", "1", 1)));
        assert_eq!(of(100, 100), None);
        assert_eq!(of(101, 100), None);
        assert_eq!(of(0, u64::MAX), Some(reading("freespace", "18446744073709551615", i64::MAX)));
        let used = disk_reading(DiskMetric::RepoSize, RepoStat { repo_size: 101, storage_max: 100 });
        assert_eq!(used, Some(reading("reposize", "101", -101)));
    }

    #[test]
    fn queues_weigh_by_steps() {
        let of = |weight_bucket_size, queued| {
            PinqueueInformer { metric_ttl: Duration::ZERO, weight_bucket_size }.reading(queued)
        };
        assert_eq!(of(100_000, 99_999), reading("pinqueue", "99999", 0));
        assert_eq!(of(100_000, 250_000), reading("pinqueue", "250000", -2));
        assert_eq!(of(0, 7), reading("pinqueue", "7", -7));
        assert_eq!(of(0, u64::MAX).weight, -i64::MAX);
    }
}
