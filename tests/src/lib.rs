//! Tests and tools that run whole processes. These modules start and control them:
//!
//! - [`bench`]: the benchmark, for our peers and those of Go IPFS Cluster, and its stand-in IPFS daemon.
//! - [`calls`]: encodes RPC messages between peers, independently of the code under test.
//! - [`cluster`]: several peers, each with its own IPFS daemon.
//! - [`follower`]: `cluster-follow` with its own IPFS daemon.
//! - [`guide`]: runs the commands of a guide.
//! - [`http`]: a minimal HTTP client, for details that the typed client hides.
//! - [`mixed`]: clusters of Go peers and ours.
//! - [`one_peer`]: one peer with one IPFS daemon and a client.
//! - [`powercut`]: power cuts and `kill -9` for real peers.
//! - [`protobuf`]: encodes gossip and block requests, independently of the code under test.
//! - [`raft_storm`]: kills and network partitions for a Raft cluster.
//! - [`replay`]: replays recorded messages of a Go peer.

pub mod bench;
pub mod bulk;
pub mod calls;
mod cids;
pub mod cluster;
pub mod content_peer;
pub mod follower;
pub mod guide;
pub mod http;
#[cfg(target_os = "linux")]
pub mod mixed;
pub mod one_peer;
#[cfg(target_os = "linux")]
pub mod powercut;
pub mod protobuf;
#[cfg(target_os = "linux")]
pub mod raft_storm;
pub mod replay;
