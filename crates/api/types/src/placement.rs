//! Policies, tags and sizes, which Go IPFS Cluster does not have (reference/policies.md).

use crate::PeerText;
use cluster_core::{ReplicationFactors, policy, ports::placement_api as core};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, str::FromStr};

/// The rules of a policy.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PolicyRules {
    /// The minimum factor of its pins. With both 0, each pin has its own.
    pub replication_factor_min: i32,
    /// Their maximum factor.
    pub replication_factor_max: i32,
    /// Tags such as `group=eu`. A holder must have one of these for each of their keys.
    pub only: Vec<String>,
    /// A holder must have none of these tags.
    pub not: Vec<String>,
    /// Keys to spread over, such as `rack`, or `group=2` for at least two values. Earlier ones count more.
    pub spread: Vec<String>,
}

/// A policy and its use.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// Its rules.
    pub rules: PolicyRules,
    /// Whether new pins get it unless they name another.
    pub default: bool,
    /// How many pins have it. Each shard counts.
    pub pins: u64,
    /// The peers that it allows.
    #[schemars(with = "Vec<String>")]
    pub peers: Vec<PeerText>,
}

/// What a change of a policy does to its pins.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PolicyChange {
    /// The pins that get or lose a copy. Each shard counts.
    pub pins: u64,
    /// About the bytes that are copied for that; `None` if that is not known.
    pub bytes: Option<u64>,
    /// What the operator should know.
    pub warnings: Vec<String>,
}

/// The tags of a peer.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct PeerTags {
    /// The peer.
    pub peer: PeerText,
    /// Its tags, as last heard. `group` is its site.
    pub tags: BTreeMap<String, String>,
}

/// The size of some content. Blocks that pins share count once.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Size {
    /// The bytes of one copy.
    pub logical: u64,
    /// The bytes of all its copies.
    pub stored: u64,
}

/// The bytes of a cluster, as its running peers report them.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct ByteTotals {
    /// The bytes of one copy of all content.
    pub logical: u64,
    /// The bytes of all copies.
    pub stored: u64,
    /// `stored` divided by `logical`; `None` without content.
    pub overhead: Option<f64>,
    /// What each site has; empty unless there are several.
    pub sites: BTreeMap<String, Size>,
    /// The content of each policy.
    pub policies: BTreeMap<String, Size>,
    /// The bytes that the peers can still store.
    pub free: u64,
    /// By how many bytes a day they have grown lately; `None` right after their start.
    pub growth_per_day: Option<i64>,
    /// Over which time that was measured.
    pub growth_seconds: u64,
    /// When `free` is used up at that rate; `None` if they do not grow.
    pub days_until_full: Option<u64>,
    /// What the figures leave out.
    pub gaps: Vec<String>,
}

fn parse_all<T: FromStr<Err = String>>(texts: &[String]) -> Result<Vec<T>, String> {
    texts.iter().map(|text| text.parse()).collect()
}

fn texts(parts: &[impl ToString]) -> Vec<String> {
    parts.iter().map(ToString::to_string).collect()
}

impl TryFrom<PolicyRules> for policy::Policy {
    type Error = String;

    fn try_from(rules: PolicyRules) -> Result<Self, String> {
        let factors =
            ReplicationFactors { min: rules.replication_factor_min, max: rules.replication_factor_max };
        if (factors.min == 0) != (factors.max == 0) {
            return Err("give both replication factors, or neither".to_owned());
        }
        Ok(Self {
            replication: (factors.min != 0).then_some(factors),
            only: parse_all(&rules.only)?,
            not: parse_all(&rules.not)?,
            spread: parse_all(&rules.spread)?,
        })
    }
}

impl From<core::PolicyReport> for Policy {
    fn from(core::PolicyReport { name, policy, is_default, pins, peers }: core::PolicyReport) -> Self {
        let factors = policy.replication.unwrap_or_default();
        let rules = PolicyRules {
            replication_factor_min: factors.min,
            replication_factor_max: factors.max,
            only: texts(&policy.only),
            not: texts(&policy.not),
            spread: texts(&policy.spread),
        };
        Self { name, rules, default: is_default, pins, peers: peers.iter().map(PeerText::from).collect() }
    }
}

impl From<core::PolicyChange> for PolicyChange {
    fn from(core::PolicyChange { pins, bytes, warnings }: core::PolicyChange) -> Self {
        Self { pins, bytes, warnings }
    }
}

impl From<(cluster_core::PeerId, policy::Tags)> for PeerTags {
    fn from((peer, tags): (cluster_core::PeerId, policy::Tags)) -> Self {
        Self { peer: PeerText::from(&peer), tags }
    }
}

impl From<core::ByteTotals> for ByteTotals {
    fn from(core::ByteTotals { all, sites, policies, free, growth, gaps }: core::ByteTotals) -> Self {
        let sizes = |sizes: BTreeMap<String, core::Size>| {
            sizes
                .into_iter()
                .map(|(name, core::Size { logical, stored })| (name, Size { logical, stored }))
                .collect()
        };
        Self {
            logical: all.logical,
            stored: all.stored,
            overhead: (all.logical > 0).then(|| all.stored as f64 / all.logical as f64),
            sites: sizes(sites),
            policies: sizes(policies),
            free,
            growth_per_day: growth.map(|(bytes, _)| bytes),
            growth_seconds: growth.map_or(0, |(_, window)| window.as_secs()),
            days_until_full: growth.and_then(|(bytes, _)| free.checked_div(bytes.try_into().ok()?)),
            gaps,
        }
    }
}
