//! What the host of the private swarm and the host on the public IPFS network share.

pub mod addresses;
pub mod bitswap;
pub mod counted_streams;
pub mod counter;
pub mod descriptors;
pub mod dnsaddr;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod inbound_gate;
pub mod memory_gate;
pub mod multiplexer;
pub mod names;
pub mod open_streams;
pub mod own_port;
pub mod port_mapping;
pub mod stream_io;
pub mod streams;
mod tuned_socket;
