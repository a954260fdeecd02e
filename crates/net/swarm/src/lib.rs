//! The private swarm: gossip, routing, block exchange and calls between peers.
//!
//! Except in protocols of our own, such as Raft's, this crate exchanges the same bytes as Go IPFS Cluster peers. A
//! citation such as `(internals/wire-protocol.md#bitswap)` names a section of a page under `docs/`.

mod content;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod host;
mod raft;
mod rpc;
mod swarm;
mod trusted;
mod visitor;

#[cfg(test)]
mod recording;

pub use bitswap::{BITSWAP_PROTOCOLS, Bitswap, BitswapCounters};
pub use cluster_net_common::addresses::is_public;
use cluster_net_common::{bitswap, counter, open_streams, stream_io};
pub use content::Readers;
pub use counter::Counter;
pub use host::{
    ConnectionManagerConfig, Host, HostParts, InboundStreams, OWN_RPC_PROTOCOL, PubsubConfig,
    RAFT_CONTROL_PROTOCOL, RAFT_LOG_PROTOCOL, RAFT_SNAPSHOT_PROTOCOL, RPC_PROTOCOL, ResourceLimits,
    STREAM_PROTOCOLS, SwarmConfig, SwarmCounters, SwarmError, heads_topic, txt_records,
};
pub use open_streams::{BoxedStream, Duplex, OpenError, OpenStreams};
pub use swarm::{Swarm, SwarmParts};
pub use trusted::Trusted;
pub use visitor::Visitor;
