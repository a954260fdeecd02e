//! The interface through which the stream protocols open streams. The host implements it; tests use in-memory pipes
//! instead.

use cluster_core::{PeerId, ports::BoxFuture};
use futures_util::io::{AsyncRead, AsyncWrite};
use libp2p::StreamProtocol;
use std::time::Duration;
use std::{pin::Pin, sync::OnceLock};

/// A stream to or from a peer. It can be read and written.
pub trait Duplex: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> Duplex for T {}

impl std::fmt::Debug for dyn Duplex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("stream")
    }
}

/// A boxed stream.
pub type BoxedStream = Pin<Box<dyn Duplex>>;

/// Why a stream could not be opened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// There is no connection to the peer, and none could be made.
    #[error("cannot connect: {0}")]
    NotConnected(String),
    /// The first bytes of the peer could not be decrypted.
    #[error("cannot connect: most likely the peer has a different cluster secret")]
    OtherSecret,
    /// The peer has closed the connection right after the handshake.
    #[error("the peer has closed the connection")]
    Closed,
    /// The peer supports none of the offered protocols.
    #[error("the remote peer does not support the protocol {0}")]
    Unsupported(&'static str),
    /// Too many streams to this peer are open, or the peer did not answer in time.
    #[error("cannot open a stream to the peer: {0}")]
    Refused(String),
    /// The host is stopping.
    #[error("the peer's networking is shutting down")]
    Stopping,
}

/// Opens streams to peers.
///
/// # Contract
/// * Protocols are offered in order. The negotiated one is returned.
/// * If the peer is not connected, an implementation may dial it or fail.
/// * Only a limited number of streams per peer may wait to be opened. Further ones are refused.
pub trait OpenStreams: Send + Sync + 'static {
    /// Returns the round-trip time to `peer`, once a ping has measured it.
    fn round_trip(&self, _peer: &PeerId) -> Option<Duration> {
        None
    }

    /// Returns whether `peer` has given no sign of life for some seconds, although it was asked for a stream.
    fn is_unresponsive(&self, _peer: &PeerId) -> bool {
        false
    }

    /// Returns whether `peer` is known to run ipfs-cluster-rs.
    fn runs_this_suite(&self, _peer: &PeerId) -> bool {
        false
    }

    /// Opens a stream to `peer`.
    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>>;
}

/// Lets components that are created before the host open streams through it later. Opening a stream fails until the
/// `OnceLock` is set.
impl<H: OpenStreams> OpenStreams for OnceLock<H> {
    fn round_trip(&self, peer: &PeerId) -> Option<Duration> {
        self.get()?.round_trip(peer)
    }

    fn is_unresponsive(&self, peer: &PeerId) -> bool {
        self.get().is_some_and(|host| host.is_unresponsive(peer))
    }

    fn runs_this_suite(&self, peer: &PeerId) -> bool {
        self.get().is_some_and(|host| host.runs_this_suite(peer))
    }

    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        match self.get() {
            Some(host) => host.open(peer, protocols),
            None => Box::pin(async { Err(OpenError::NotConnected("the swarm is starting".to_owned())) }),
        }
    }
}
