//! What the tiers e2e and interop and the benchmarks share: scenarios, hostile peers, power cuts, and partitions.

pub mod calls;
pub mod closed_network;
pub mod disagreement;
#[cfg(target_os = "linux")]
pub mod disk_replay;
pub mod fleet;
pub mod guide;
pub mod hostile;
pub mod kubo_rpc;
pub mod large_pinsets;
pub mod many_peers;
pub mod metrics;
pub mod name_author;
#[cfg(target_os = "linux")]
pub mod namespaces;
pub mod nginx;
pub mod operator;
#[cfg(target_os = "linux")]
pub mod powercut;
pub mod protobuf;
#[cfg(target_os = "linux")]
pub mod raft_storm;
pub mod replay;
pub mod site_traffic;
pub mod tokens;
pub mod websites;
