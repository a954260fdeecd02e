//! Keeps content at its replication factor: finds lost and damaged copies, and repairs, drains and rebalances.

pub(crate) mod ipfs_peering;
pub(crate) mod lost_pins;
pub(crate) mod repair;
pub(crate) mod scrubber;
