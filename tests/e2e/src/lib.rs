//! What only the tiers e2e and interop use: hostile peers, power cuts, and partitions of Raft clusters.

pub mod calls;
#[cfg(target_os = "linux")]
pub mod disk_replay;
pub mod guide;
pub mod hostile;
pub mod many_peers;
#[cfg(target_os = "linux")]
pub mod mixed;
pub mod name_author;
#[cfg(target_os = "linux")]
pub mod namespaces;
#[cfg(target_os = "linux")]
pub mod powercut;
pub mod protobuf;
#[cfg(target_os = "linux")]
pub mod raft_storm;
pub mod replay;
