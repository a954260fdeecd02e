//! The `consensus` group (reference/configuration.md#consensuscrdt, reference/configuration.md#consensusraft).

mod raft;

pub use raft::RaftConfig;

use crate::{
    TrustedPeers,
    notation::{AnyDuration, AtLeast, HOUR, MINUTE, OptionalDuration, PeersOrStar, PositiveDuration},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::time::Duration;

/// The consensus protocol that this peer uses, with its settings.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(from = "ConsensusSections", into = "ConsensusSections")]
pub enum ConsensusConfig {
    /// Merkle-CRDT.
    #[default]
    Crdt(CrdtConfig),
    /// Raft.
    Raft(RaftConfig),
}

/// The consensus is selected by which of these sections the file has.
#[derive(Serialize, Deserialize, JsonSchema)]
struct ConsensusSections {
    /// How peers agree on the pinset: by a Merkle-CRDT.
    #[serde(rename = "consensus.crdt")]
    crdt: Option<CrdtConfig>,
    /// How peers agree on the pinset: by Raft, where a majority of them stores each change.
    #[serde(rename = "consensus.raft")]
    raft: Option<RaftConfig>,
}

/// The two kinds of consensus, without their settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ConsensusKind {
    /// Merkle-CRDT.
    #[default]
    Crdt,
    /// Raft.
    Raft,
}

/// Settings of the Merkle-CRDT.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CrdtConfig {
    /// Name of the cluster. Peers with the same secret but different names connect to each other, yet keep
    /// separate pinsets.
    #[default("ipfs-cluster")]
    pub cluster_name: String,
    /// IDs of the peers whose changes of the pinset are accepted; "*" means all. Empty or missing: only this
    /// peer.
    #[default(TrustedPeers::Only(Vec::new()))]
    #[serde(with = "PeersOrStar")]
    pub trusted_peers: TrustedPeers,
    /// How often to search the pinset's history for missing blocks; 0s means never.
    #[default(Some(HOUR))]
    #[serde(with = "OptionalDuration")]
    pub repair_interval: Option<Duration>,
    /// How often this peer has the pinset's history pruned on all peers, as by `cluster-ctl history prune`; 0s means never.
    #[serde(with = "OptionalDuration")]
    #[schemars(extend("ours" = true))]
    pub prune_interval: Option<Duration>,
    /// How often this peer announces the heads of the pinset's history again.
    #[default(MINUTE)]
    #[serde(with = "PositiveDuration")]
    #[schemars(extend("hidden" = true))]
    pub rebroadcast_interval: Duration,
    /// Without effect: the metric ping always decides which peers are members.
    #[default("ping")]
    #[schemars(extend("hidden" = true))]
    pub peerset_metric: String,
    /// Without effect: only the store of Go IPFS Cluster puts this prefix before its keys.
    #[default("/c")]
    #[schemars(extend("hidden" = true))]
    pub datastore_namespace: String,
    /// When changes are collected before they are announced.
    pub batching: BatchingConfig,
}

/// Whether changes are collected and announced together, instead of one by one.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct BatchingConfig {
    /// Collect changes, and announce them together once there are this many. 0 turns collecting off.
    #[serde(with = "AtLeast::<0>")]
    pub max_batch_size: u64,
    /// Announce collected changes after this time at the latest. 0s turns collecting off.
    #[serde(with = "AnyDuration")]
    pub max_batch_age: Duration,
    /// Without effect: changes wait on the disk, without a limit.
    #[default(50_000)]
    #[serde(with = "AtLeast::<1>")]
    #[schemars(extend("hidden" = true))]
    pub max_queue_size: u64,
}

impl BatchingConfig {
    /// Returns whether batching is enabled, which requires both `max_batch_size` and `max_batch_age` to be non-zero.
    pub fn is_on(&self) -> bool {
        self.max_batch_size > 0 && !self.max_batch_age.is_zero()
    }
}

impl ConsensusConfig {
    /// Returns the kind of consensus, without the settings.
    pub fn kind(&self) -> ConsensusKind {
        match self {
            Self::Crdt(_) => ConsensusKind::Crdt,
            Self::Raft(_) => ConsensusKind::Raft,
        }
    }

    /// Returns the consensus name used on the command line: `crdt` or `raft`.
    pub fn name(&self) -> &'static str {
        self.kind().name()
    }

    /// Returns the settings of the Merkle-CRDT; `None` if the peer uses Raft.
    pub fn crdt(&self) -> Option<&CrdtConfig> {
        match self {
            Self::Crdt(crdt) => Some(crdt),
            Self::Raft(_) => None,
        }
    }

    /// Returns the settings of Raft; `None` if the peer uses the Merkle-CRDT.
    pub fn raft(&self) -> Option<&RaftConfig> {
        match self {
            Self::Raft(raft) => Some(raft),
            Self::Crdt(_) => None,
        }
    }
}

impl From<ConsensusSections> for ConsensusConfig {
    fn from(ConsensusSections { crdt, raft }: ConsensusSections) -> Self {
        raft.map_or_else(|| Self::Crdt(crdt.unwrap_or_default()), Self::Raft)
    }
}

impl From<ConsensusConfig> for ConsensusSections {
    fn from(config: ConsensusConfig) -> Self {
        Self { crdt: config.crdt().cloned(), raft: config.raft().cloned() }
    }
}

impl ConsensusKind {
    /// Returns the consensus name used on the command line: `crdt` or `raft`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Crdt => "crdt",
            Self::Raft => "raft",
        }
    }

    /// Returns the dotted path of this consensus's configuration section.
    pub(crate) fn section(self) -> &'static str {
        match self {
            Self::Crdt => "consensus.crdt",
            Self::Raft => "consensus.raft",
        }
    }
}
