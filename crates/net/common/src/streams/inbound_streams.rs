//! The trait through which the host hands inbound streams to protocol handlers.

use crate::open_streams::BoxedStream;
use cluster_core::PeerId;
use libp2p::StreamProtocol;

/// A handler for streams opened by other peers.
pub trait InboundStreams: Send + Sync + 'static {
    /// Returns the supported protocols, which are advertised through identify. Called for every inbound stream, so the
    /// list may change over time.
    fn protocols(&self) -> &'static [StreamProtocol];

    /// Handles a new inbound stream. This runs on the connection's task, so it must return quickly. The stream counts
    /// towards the peer's stream limit until it is dropped, which resets it.
    fn on_stream(&self, peer: PeerId, protocol: StreamProtocol, stream: BoxedStream);
}
