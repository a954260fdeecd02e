//! Sends Raft's requests to other members and answers their requests, over streams that stay open.
//!
//! Requests are split into three lanes: heartbeats and votes, entries of Raft's log, and snapshots. A peer opens one
//! stream for each lane to each other member. The stream's protocol names the lane. The peer that opened the stream
//! sends requests on it, and the other member sends answers. Requests and answers are frames:
//!
//! | bytes | what |
//! |---|---|
//! | 4 | length of the body, big-endian, at most 4 MiB; 0 in a refusal |
//! | 8 | number of the request, big-endian |
//! | 1 | kind: 0 request, 1 answer, 2 refusal: the caller is not a member |
//! | length | body |
//!
//! The numbers of requests ascend on a stream. Requests reach Raft in this order. Each request gets one answer; the
//! answers may come in any order. When a peer opens a new stream in a lane, its old stream ends, and no further request
//! from the old stream reaches Raft. A stream that breaks these rules is closed.
//!
//! The lanes do not share one stream, because order matters only within a lane, and because the multiplexer alternates
//! between streams, 16 KiB at a time. So a heartbeat waits only for the bytes that are already in the socket, not for
//! the rest of a snapshot.

mod backoff;
mod client;
mod client_stream;
mod drops;
mod frame;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod lane;
mod outbox;
mod server;
mod server_stream;

pub(crate) use client::RaftClient;
pub(crate) use server::RaftServer;

use crate::host::{RAFT_CONTROL_PROTOCOL, RAFT_LOG_PROTOCOL, RAFT_SNAPSHOT_PROTOCOL};
use cluster_core::ports::raft::{MAX_RAFT_MESSAGE, RaftLane};
use libp2p::StreamProtocol;
use std::time::Duration;

/// Maximum number of unanswered requests on one stream. At the limit, the client stops sending requests and the server
/// stops reading them.
const MAX_IN_FLIGHT: usize = 1024;

/// Like [`MAX_IN_FLIGHT`], but limits the total size of the unanswered requests.
const MAX_IN_FLIGHT_BYTES: usize = 16 * 1024 * 1024;

/// As [`MAX_IN_FLIGHT_BYTES`], but for the snapshot lane: one message of the largest size. The limit is low so that
/// heartbeats do not wait in the socket behind many bytes of snapshots.
const MAX_SNAPSHOT_IN_FLIGHT_BYTES: usize = MAX_RAFT_MESSAGE;

/// Returns the limit on the total size of a peer's unanswered requests on the stream for `lane`.
fn max_in_flight_bytes(lane: RaftLane) -> usize {
    match lane {
        RaftLane::Control | RaftLane::Log => MAX_IN_FLIGHT_BYTES,
        RaftLane::Snapshot => MAX_SNAPSHOT_IN_FLIGHT_BYTES,
    }
}

/// A stream is closed if a write makes no progress for this long.
const STALL_LIMIT: Duration = Duration::from_secs(30);

/// How long a frame may take from its header to its last byte. After that, the stream is closed.
const FRAME_LIMIT: Duration = Duration::from_secs(60);

/// About how many bytes are written at once. A single frame may be larger.
const WRITE_SIZE: usize = 64 * 1024;

/// The protocol ID of each `RaftLane`. This is a `static` because opening a stream requires a `'static` slice.
static PROTOCOLS: [StreamProtocol; 3] = [RAFT_CONTROL_PROTOCOL, RAFT_LOG_PROTOCOL, RAFT_SNAPSHOT_PROTOCOL];

/// Returns the protocol of a lane, as a slice of one element.
fn protocol_of(lane: RaftLane) -> &'static [StreamProtocol] {
    let index = match lane {
        RaftLane::Control => 0,
        RaftLane::Log => 1,
        RaftLane::Snapshot => 2,
    };
    std::slice::from_ref(&PROTOCOLS[index])
}

/// Returns the lane that a protocol names; `None` if it is not a protocol of Raft.
pub(crate) fn lane_of(protocol: &StreamProtocol) -> Option<RaftLane> {
    RaftLane::ALL.into_iter().find(|lane| protocol_of(*lane).contains(protocol))
}

#[cfg(test)]
mod tests;
