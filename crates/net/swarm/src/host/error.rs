//! Why the host did not start.

use cluster_core::Multiaddr;
use cluster_transport::EncryptionError;

/// An error that keeps the host of the swarm from starting.
#[derive(Debug, thiserror::Error)]
pub enum SwarmError {
    /// The configuration has no TCP or WebSocket address to listen on.
    #[error("no address to listen on: add a /tcp/ address to the setting cluster.listen_multiaddress")]
    NoListenAddress,
    /// Another program uses the port to listen on.
    #[error(
        "cannot listen on {address}: another program uses that port; stop it, or change cluster.listen_multiaddress"
    )]
    AddressInUse {
        /// The address.
        address: Multiaddr,
    },
    /// The system does not allow listening on the address.
    #[error("cannot listen on {address}: {cause}; check cluster.listen_multiaddress")]
    Listen {
        /// The address.
        address: Multiaddr,
        /// The underlying error message.
        cause: String,
    },
    /// The transport cannot be set up.
    #[error(transparent)]
    Encryption(#[from] EncryptionError),
    /// A part of the host cannot be set up.
    #[error("cannot set up {part}: {cause}")]
    Setup {
        /// The name of the component that failed.
        part: &'static str,
        /// What went wrong.
        cause: String,
    },
}
