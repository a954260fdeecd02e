//! The `informer` group (reference/configuration.md#all-keys).

use super::{
    declaration::keys,
    key::{SECOND, key},
    key_type::{KeyType, Wrong, text, wrong},
    key_value::KeyValue,
    kind::Kind,
    node::quote,
    walk::{HasKeys, Walk},
};
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};

/// Settings of the informers, which broadcast this peer's metrics. `None` disables an informer.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct InformersConfig {
    /// Broadcasts free or used space of the IPFS repository.
    pub disk: Option<DiskConfig>,
    /// Broadcasts this peer's tags, such as its region. A pin's replicas are spread across different tag values.
    pub tags: Option<TagsConfig>,
    /// Broadcasts the length of this peer's pin queue.
    pub pinqueue: Option<PinqueueConfig>,
}

keys! {
    /// Settings of the disk informer.
    pub struct DiskConfig {
        /// How long other peers may use a value that was sent. A new one is sent after half of this time.
        metric_ttl: Duration = key(30 * SECOND),
        /// What is measured: freespace (bytes left) or reposize (bytes used).
        metric_type: DiskMetric = key(DiskMetric::FreeSpace),
    }
}

keys! {
    /// Settings of the tags informer.
    pub struct TagsConfig {
        /// How long other peers may use a value that was sent. A new one is sent after half of this time.
        metric_ttl: Duration = key(30 * SECOND),
        /// This peer's tags: a name and a value for each.
        tags: BTreeMap<String, String> = key([("group".to_owned(), "default".to_owned())].into())
            .missing_in_json(BTreeMap::new()),
    }
}

keys! {
    /// Settings of the queue informer.
    pub struct PinqueueConfig {
        /// How long other peers may use a value that was sent. A new one is sent after half of this time.
        metric_ttl: Duration = key(30 * SECOND),
        /// The number of waiting pins is divided by this and rounded down before peers are compared, so that small
        /// differences do not count. 0 compares the exact numbers.
        weight_bucket_size: u64 = key(100_000).at_least(0).missing_in_json(0),
    }
}

/// What the disk informer measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskMetric {
    /// Free space in the IPFS repository, in bytes.
    FreeSpace,
    /// Size of the IPFS repository, in bytes.
    RepoSize,
}

impl HasKeys for InformersConfig {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let about = "Broadcasts how much space the IPFS daemon of this peer has.";
        walk.optional_section("informer.disk", about, &mut self.disk, DiskConfig::default());
        let about = "Broadcasts this peer's tags, such as its region. Pins are spread over peers with different values.";
        walk.optional_section("informer.tags", about, &mut self.tags, TagsConfig::default());
        let about = "Broadcasts how many pins wait to be pinned on this peer.";
        walk.optional_section("informer.pinqueue", about, &mut self.pinqueue, PinqueueConfig::default());
    }
}

impl DiskMetric {
    /// Returns the name of the metric.
    pub fn name(self) -> &'static str {
        match self {
            Self::FreeSpace => "freespace",
            Self::RepoSize => "reposize",
        }
    }
}

impl KeyType for DiskMetric {
    const KIND: Kind = Kind::Label;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        let all = [Self::FreeSpace, Self::RepoSize];
        let named = all.into_iter().find(|metric| metric.name() == text(value));
        named.map_or_else(|| wrong(quote(text(value)), "\"freespace\" or \"reposize\""), Ok)
    }

    fn write(&self) -> KeyValue {
        self.name().into()
    }
}
