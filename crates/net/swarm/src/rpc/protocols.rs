//! The two RPC protocol IDs: Go IPFS Cluster's, and the extended one of ipfs-cluster-rs.

pub(crate) use crate::host::{OWN_RPC_PROTOCOL as OUR_PROTOCOL, RPC_PROTOCOL as GO_PROTOCOL};
use libp2p::StreamProtocol;

/// The RPC protocols that this peer serves, in order of preference.
pub(crate) static PROTOCOLS: [StreamProtocol; 2] = [OUR_PROTOCOL, GO_PROTOCOL];

/// The protocol to negotiate for standard methods. Both Go and ipfs-cluster-rs peers support it.
pub(super) static GO_ONLY: [StreamProtocol; 1] = [GO_PROTOCOL];

/// The protocol to offer for calls that only peers of ipfs-cluster-rs know.
pub(super) static OURS_ONLY: [StreamProtocol; 1] = [OUR_PROTOCOL];
