//! The libp2p host of the private swarm.

mod address_book;
mod bandwidth;
mod behaviour;
mod config;
mod counters;
mod domains;
mod error;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod gossip;
mod handle;
mod heartbeat;
mod inbound;
mod links;
mod mdns;
mod own_addresses;
mod parts;
mod peerstore;
mod port_mapping;
mod protocols;
mod refusal_alarm;
mod relay;
mod routing;
mod shared;
mod start;
mod topic_alarm;
#[cfg(test)]
mod vectors;
mod worker;
mod wrong_secret_alarm;

use cluster_net_common::{counted_streams, descriptors, dnsaddr, inbound_gate, memory_gate, streams};
pub use config::{ConnectionManagerConfig, PubsubConfig, ResourceLimits, SwarmConfig};
pub use counters::SwarmCounters;
pub use dnsaddr::txt_records;
pub use error::SwarmError;
pub use gossip::heads_topic;
pub use handle::Host;
pub(crate) use handle::STOP_LIMIT;
pub use parts::HostParts;
pub(crate) use protocols::{CONTENT_PROTOCOLS, STREAM_PROTOCOLS_WITH_RAFT};
pub use protocols::{
    OWN_RPC_PROTOCOL, RAFT_CONTROL_PROTOCOL, RAFT_LOG_PROTOCOL, RAFT_SNAPSHOT_PROTOCOL, RPC_PROTOCOL,
    STREAM_PROTOCOLS,
};
pub use streams::InboundStreams;
