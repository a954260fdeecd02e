//! The pin type, its options and its serialization.

mod codec;
mod common_cid;
mod created;
mod depth;
mod derived_mark;
mod dropped;
mod lineage;
pub(crate) mod not_a_cid;
mod options;
mod pin_key;
mod pin_kind;
mod replication;
mod uploaded;

pub use codec::PinDecodeError;
pub use common_cid::with_cid_text;
pub use depth::{PinDepth, PinMode};
pub use lineage::{Descent, Lineage};
pub use not_a_cid::{NotACid, parse_cid};
pub use options::{Metadata, PinOptions};
pub use pin_key::{PinKey, PinKeyError};
pub use pin_kind::{PinKind, PinKindFilter};
pub use replication::{ReplicationError, ReplicationFactors, ReplicationPolicy};

use crate::{
    metric::UnixNanos,
    time::{UnixMillis, UnixSeconds},
};
use cid::Cid;
use libp2p_identity::PeerId;

/// One entry of the pinset (reference/objects.md#pins).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pin {
    /// Root CID of the pinned content.
    pub cid: Cid,
    /// Type of the pin.
    pub kind: PinKind,
    /// Peers that hold the pin; empty means every peer.
    pub allocations: Vec<PeerId>,
    /// The peers that a user has named in `user-allocations`. A move prefers them, and takes no copy from them unless it must.
    pub named: Vec<PeerId>,
    /// Whether `named` has all of them. If not, as in a pin from Go, an import or 0.6.0, any holder may have been chosen by hand.
    pub is_named_complete: bool,
    /// How many levels of the DAG below the root are pinned.
    pub depth: PinDepth,
    /// Links the pins of sharded content: a meta pin refers to its shard list, and a shard to the previous shard.
    pub reference: Option<Cid>,
    /// User-supplied options.
    pub options: PinOptions,
    /// When the pin was submitted, or last changed.
    pub timestamp: Option<UnixSeconds>,
    /// When the CID was first pinned; edits keep it. Not every pin has it, so read [`Pin::created_at`].
    pub created: Option<UnixNanos>,
    /// Whether the pin is derived from [claims](crate::claims). Any other pin is the operator's.
    pub is_claimed: bool,
    /// The chains of replacements that the pin continues; edits keep it.
    pub lineage: Lineage,
}

impl Pin {
    /// Makes a recursive data pin of `cid` with default options.
    pub fn new(cid: Cid) -> Self {
        Self {
            cid,
            kind: PinKind::Data,
            allocations: Vec::new(),
            named: Vec::new(),
            is_named_complete: false,
            depth: PinDepth::RECURSIVE,
            reference: None,
            options: PinOptions::default(),
            timestamp: None,
            created: None,
            is_claimed: false,
            lineage: Lineage::default(),
        }
    }

    /// Returns the key under which the pin is stored.
    pub fn key(&self) -> PinKey {
        PinKey::from_cid(&self.cid)
    }

    /// Returns whether the pin is replicated on every peer (both replication factors are −1).
    pub fn is_everywhere(&self) -> bool {
        self.options.replication.is_everywhere()
    }

    /// Returns whether it is certain that no user has chosen the holders.
    pub fn is_placed_by_cluster(&self) -> bool {
        self.is_named_complete && self.named.is_empty()
    }

    /// Returns whether the pin is allocated only to peers other than `peer`.
    pub fn is_remote_for(&self, peer: &PeerId) -> bool {
        !self.is_everywhere() && !self.allocations.contains(peer)
    }

    /// Returns whether the pin's expiry has passed.
    pub fn is_expired_at(&self, now: UnixMillis) -> bool {
        self.options.expire_at.is_some_and(|at| at.millis() < now)
    }
}
