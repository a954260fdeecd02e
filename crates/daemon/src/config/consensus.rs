//! The `consensus` group (reference/configuration.md#consensuscrdt, reference/configuration.md#consensusraft).

mod raft;

pub use raft::RaftConfig;

use super::{
    declaration::{group, keys},
    key::{HOUR, MINUTE, key},
    key_type::{KeyType, Wrong, each, wrong},
    key_value::KeyValue,
    kind::Kind,
    node::quote,
    peer_id::peer_id,
    walk::{HasKeys, Walk},
};
use cluster_core::PeerId;
use serde_json::Value;
use std::time::Duration;

/// The consensus protocol that this peer uses, with its settings.
#[derive(Debug, Clone, PartialEq)]
pub enum ConsensusConfig {
    /// Merkle-CRDT.
    Crdt(CrdtConfig),
    /// Raft.
    Raft(RaftConfig),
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

keys! {
    /// Settings of the Merkle-CRDT.
    pub struct CrdtConfig {
        /// Name of the cluster. Peers with the same secret but different names connect to each other, yet keep
        /// separate pinsets.
        cluster_name: String = key("ipfs-cluster".to_owned()),
        /// IDs of the peers whose changes of the pinset are accepted; "*" means all. Empty or missing: only this
        /// peer.
        trusted_peers: TrustedPeers = key(TrustedPeers::Only(Vec::new())),
        /// How often to search the pinset's history for missing blocks; 0s means never.
        repair_interval: Option<Duration> = key(Some(HOUR)),
        /// How often this peer announces the heads of the pinset's history again.
        rebroadcast_interval: Duration = key(MINUTE).hidden(),
        /// Without effect: the metric ping always decides which peers are members.
        peerset_metric: String = key("ping".to_owned())
            .hidden()
            .without_effect("the metric ping always decides which peers are members"),
        /// Without effect: only the store of Go IPFS Cluster puts this prefix before its keys.
        datastore_namespace: String = key("/c".to_owned())
            .hidden()
            .without_effect("the store names its keys differently, and peers do not exchange this prefix"),
        /// When changes are collected before they are announced.
        batching: BatchingConfig = group("batching.", Default::default()),
    }
}

keys! {
    /// Whether changes are collected and announced together, instead of one by one.
    pub struct BatchingConfig {
        /// Collect changes, and announce them together once there are this many. 0 turns collecting off.
        max_batch_size: u64 = key(0).at_least(0),
        /// Announce collected changes after this time at the latest. 0s turns collecting off.
        max_batch_age: Duration = key(Duration::ZERO).or_zero(),
        /// Without effect: changes wait on the disk, without a limit.
        max_queue_size: u64 = key(50_000).hidden().without_effect("changes wait on the disk, without a limit"),
    }
}

/// Which peers may change the pinset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrustedPeers {
    /// All peers (`*`).
    Everyone,
    /// Only this peer and the listed peers.
    Only(Vec<PeerId>),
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

/// The consensus is selected by which section the file has: `consensus.crdt` or `consensus.raft`.
impl HasKeys for ConsensusConfig {
    fn keys(&mut self, walk: &mut Walk<'_>) {
        let (mut crdt, mut raft) = match std::mem::take(self) {
            Self::Crdt(crdt) => (Some(crdt), None),
            Self::Raft(raft) => (None, Some(raft)),
        };
        let about = "How peers agree on the pinset: by a Merkle-CRDT.";
        walk.optional_section(ConsensusKind::Crdt.section(), about, &mut crdt, CrdtConfig::default());
        let about = "How peers agree on the pinset: by Raft, where a majority of them stores each change.";
        walk.optional_section(ConsensusKind::Raft.section(), about, &mut raft, RaftConfig::default());
        *self = match raft {
            Some(raft) => Self::Raft(raft),
            None => Self::Crdt(crdt.unwrap_or_default()),
        };
    }
}

impl Default for ConsensusConfig {
    fn default() -> Self {
        Self::Crdt(CrdtConfig::default())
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

impl KeyType for TrustedPeers {
    const KIND: Kind = Kind::Texts;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        let peers = each(value, |text| match peer_id(text) {
            _ if text == "*" => Ok(None),
            Some(peer) => Ok(Some(peer)),
            None => wrong(quote(text), format!("{}, or \"*\"", Kind::PeerId.expected())),
        })?;
        // A `*` entry was parsed as `None`. If the list has one, all peers are trusted.
        Ok(peers.into_iter().collect::<Option<_>>().map_or(Self::Everyone, Self::Only))
    }

    fn write(&self) -> KeyValue {
        match self {
            Self::Everyone => vec!["*"].into(),
            Self::Only(peers) => peers.write(),
        }
    }
}
