//! Connections that the cluster secret encrypts (internals/wire-protocol.md#connections), and HTTP over them.
//!
//! This is apart from the swarm because `cluster-ctl` dials a peer, but needs none of the swarm's protocols.

mod header_check;
mod http_host;
mod layers;
mod link_error;
mod named_tcp;
mod private_stream;
mod secrets;
mod socket_counters;

pub use http_host::{HttpHost, HttpHostConfig, HttpHostError, TakeStream};
pub use layers::{EncryptionError, MAX_PER_PEER, TransportParts, build};
pub use link_error::LinkError;
pub use secrets::Secrets;
pub use socket_counters::{Received, SocketCounters};
