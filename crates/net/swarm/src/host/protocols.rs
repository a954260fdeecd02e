//! The protocols of streams (internals/wire-protocol.md#protocols).

use crate::bitswap;
use libp2p::{StreamProtocol, relay};

/// Protocol of calls between peers.
pub const RPC_PROTOCOL: StreamProtocol = StreamProtocol::new("/ipfscluster/1.0/rpc");

/// The RPC protocol between ipfs-cluster-rs peers. It has additional methods that Go peers do not support.
pub const OWN_RPC_PROTOCOL: StreamProtocol = StreamProtocol::new("/cluster/rpc/1.0.0");

/// The protocol for Raft heartbeats and vote requests.
pub const RAFT_CONTROL_PROTOCOL: StreamProtocol = StreamProtocol::new("/cluster/raft/control/1.0.0");

/// The protocol for replicating Raft log entries and forwarding proposals.
pub const RAFT_LOG_PROTOCOL: StreamProtocol = StreamProtocol::new("/cluster/raft/log/1.0.0");

/// The protocol for transferring Raft snapshots.
pub const RAFT_SNAPSHOT_PROTOCOL: StreamProtocol = StreamProtocol::new("/cluster/raft/snapshot/1.0.0");

/// The protocol for blocks of content.
const CONTENT_PROTOCOL: StreamProtocol = StreamProtocol::new("/cluster/content/2.0.0");

/// Its versions, the newest first.
pub(crate) const CONTENT_PROTOCOLS: &[StreamProtocol] = &[CONTENT_PROTOCOL];

/// The protocol that shows that a connection still works.
pub(super) const HEARTBEAT_PROTOCOL: StreamProtocol = StreamProtocol::new("/cluster/heartbeat/1.0.0");

/// The protocol of requests to a relay.
pub(super) const HOP_PROTOCOL: StreamProtocol = relay::HOP_PROTOCOL_NAME;

/// The protocol by which a relay offers a circuit to its destination.
pub(super) const STOP_PROTOCOL: StreamProtocol = relay::STOP_PROTOCOL_NAME;

/// All our stream protocols: first Raft's, then the others of our own, then those that Go peers speak too
/// (internals/wire-protocol.md#protocols).
pub(crate) const STREAM_PROTOCOLS_WITH_RAFT: &[StreamProtocol] = &[
    RAFT_CONTROL_PROTOCOL,
    RAFT_LOG_PROTOCOL,
    RAFT_SNAPSHOT_PROTOCOL,
    CONTENT_PROTOCOL,
    OWN_RPC_PROTOCOL,
    HEARTBEAT_PROTOCOL,
    RPC_PROTOCOL,
    HOP_PROTOCOL,
    STOP_PROTOCOL,
    StreamProtocol::new(bitswap::IDS[0]),
    StreamProtocol::new(bitswap::IDS[1]),
    StreamProtocol::new(bitswap::IDS[2]),
    StreamProtocol::new(bitswap::IDS[3]),
];

/// All our stream protocols except Raft's, for a peer that does not answer Raft's requests.
pub const STREAM_PROTOCOLS: &[StreamProtocol] = STREAM_PROTOCOLS_WITH_RAFT.split_at(3).1;
