//! Classifies connection failures, in particular to detect a mismatched cluster secret.

use libp2p::core::transport::TransportError;
use std::{fmt::Display, io, time::Duration};

/// How long an incoming or outgoing connection may take until its handshake is done. For a dial this includes
/// connecting.
///
/// Without this limit, a peer with a secret and one without would wait for each other for ever.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection failure, classified by the stage at which it occurred.
#[derive(Debug, thiserror::Error)]
pub(super) enum LinkError {
    /// Nobody answered at the address.
    #[error("{0}")]
    Unreachable(String),
    /// The remote closed the connection without sending anything, as load balancer health checks do.
    #[error("the other side closed the connection before the handshake")]
    Probe,
    /// The connection was established, but the handshake failed.
    #[error("{0}")]
    HandshakeFailed(String),
    /// The connection was established, but the handshake timed out.
    #[error("the other side did not finish the handshake within {}s", HANDSHAKE_TIMEOUT.as_secs())]
    Silent,
}

impl LinkError {
    /// Extracts the `LinkError` wrapped in a libp2p transport error, if there is one.
    pub(super) fn of(error: &TransportError<io::Error>) -> Option<&Self> {
        match error {
            TransportError::Other(error) => error.get_ref()?.downcast_ref(),
            TransportError::MultiaddrNotSupported(_) => None,
        }
    }

    /// Returns whether this failure of an incoming connection could be due to a mismatched cluster secret.
    pub(super) fn suggests_other_secret(&self) -> bool {
        matches!(self, Self::HandshakeFailed(_) | Self::Silent)
    }

    /// Like [`Self::suggests_other_secret`], but for an outgoing connection. A dial that reuses the listening port can
    /// fail its handshake even with matching secrets, through a TCP self-connect or simultaneous open. A failed
    /// handshake therefore counts only if the dial used an ephemeral port (`fresh_port`).
    pub(super) fn dial_suggests_other_secret(&self, fresh_port: bool) -> bool {
        matches!(self, Self::Silent) || (fresh_port && self.suggests_other_secret())
    }

    pub(super) fn unreachable(error: impl Display) -> Self {
        Self::Unreachable(error.to_string())
    }

    pub(super) fn handshake_failed(error: impl Display) -> Self {
        Self::HandshakeFailed(error.to_string())
    }

    /// Classifies an error in the nonce exchange that starts a private-network connection. An inbound connection that
    /// closes at this stage is treated as a health-check probe.
    pub(super) fn from_nonce_exchange(error: io::Error, inbound: bool) -> Self {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        if inbound && matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe) {
            return Self::Probe;
        }
        Self::handshake_failed(error)
    }
}
