//! Classifies connection failures, in particular to detect a mismatched cluster secret.

use libp2p::{PeerId, core::transport::TransportError};
use std::{fmt::Display, io, time::Duration};

/// How long an incoming or outgoing connection may take until its handshake is done. For a dial this includes
/// connecting.
///
/// Without this limit, a peer with a secret and one without would wait for each other for ever.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection failure, classified by the stage at which it occurred.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// Nobody answered at the address.
    #[error("{0}")]
    Unreachable(String),
    /// The remote closed the connection without sending anything, as load balancer health checks do.
    #[error("the other side closed the connection before the handshake")]
    Probe,
    /// The first bytes did not decrypt. Nothing else is evidence of a different secret.
    #[error("its first bytes cannot be decrypted")]
    OtherSecret,
    /// The peer has a secret that a rotation has replaced, and is not among the recipients of the new one.
    #[error("the peer {0} has the secret from before `secret rotate`, and needs a new invitation")]
    ReplacedSecret(Box<PeerId>),
    /// The address belongs to a peer with another ID.
    #[error("another peer is there")]
    OtherPeer,
    /// The connection was established, but the handshake failed. A Go peer with a different secret just hangs up.
    #[error("the handshake failed ({0}); one possible cause is a different cluster.secret")]
    HandshakeFailed(String),
    /// The connection was established, but the handshake timed out.
    #[error(
        "the other side did not finish the handshake within {}s; it may be frozen, or have a different cluster.secret",
        HANDSHAKE_TIMEOUT.as_secs()
    )]
    Silent,
}

impl LinkError {
    /// Extracts the `LinkError` wrapped in a libp2p transport error, if there is one.
    pub fn of(error: &TransportError<io::Error>) -> Option<&Self> {
        match error {
            TransportError::Other(error) => error.get_ref()?.downcast_ref(),
            TransportError::MultiaddrNotSupported(_) => None,
        }
    }

    /// Returns whether something has answered, but did not complete the handshake.
    pub fn is_of_handshake(&self) -> bool {
        matches!(self, Self::OtherSecret | Self::ReplacedSecret(_) | Self::HandshakeFailed(_) | Self::Silent)
    }

    /// Returns whether another secret might do. A Go peer just hangs up on a wrong one.
    pub fn may_be_secret(&self) -> bool {
        matches!(self, Self::OtherSecret | Self::HandshakeFailed(_))
    }

    pub(crate) fn unreachable(error: impl Display) -> Self {
        Self::Unreachable(error.to_string())
    }

    pub(crate) fn handshake_failed(error: impl Display) -> Self {
        Self::HandshakeFailed(error.to_string())
    }

    /// Classifies an error in the nonce exchange that starts a private-network connection. An inbound connection that
    /// closes at this stage is treated as a health-check probe.
    pub(crate) fn from_nonce_exchange(error: io::Error, inbound: bool) -> Self {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        if inbound && matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe) {
            return Self::Probe;
        }
        Self::handshake_failed(error)
    }
}
