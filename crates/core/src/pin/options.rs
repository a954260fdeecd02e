//! User-supplied pin options (reference/objects.md#pin-options).

use super::ReplicationFactors;
use crate::time::UnixSeconds;
use cid::Cid;
use libp2p_identity::PeerId;
use multiaddr::Multiaddr;
use std::collections::BTreeMap;

/// User-defined key-value pairs. The map is sorted so that equal pins serialize to the same bytes.
pub type Metadata = BTreeMap<String, String>;

/// Options of a pin. The mode (recursive or direct) is not stored here, but derived from `Pin::depth`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PinOptions {
    /// How many peers hold the pin.
    pub replication: ReplicationFactors,
    /// Display name.
    pub name: String,
    /// Size of a shard in bytes; 0 when not sharded.
    pub shard_size: u64,
    /// Peers that the user would like the pin allocated to. Not persisted with the pin.
    pub user_allocations: Vec<PeerId>,
    /// When to remove the pin; `None` means never.
    pub expire_at: Option<UnixSeconds>,
    /// User-defined key-value pairs.
    pub metadata: Metadata,
    /// For a pin created by `pin update`, the CID of the pin whose options and allocations were copied.
    pub pin_update: Option<Cid>,
    /// Addresses of peers that are known to have the content.
    pub origins: Vec<Multiaddr>,
}
