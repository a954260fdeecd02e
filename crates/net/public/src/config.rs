//! Settings of the public host, and why it may not start.

use cluster_core::Multiaddr;
use cluster_kubo::GatewayUrl;
use libp2p::identity::Keypair;
use sha2::{Digest, Sha256};
use std::{num::NonZeroU64, path::PathBuf};

/// Settings of the public host (reference/configuration.md#ipfs_connectorembedded).
#[derive(Debug, Clone)]
pub struct PublicConfig {
    /// TCP, QUIC and WebSocket addresses to listen on.
    pub listen: Vec<Multiaddr>,
    /// If there are any, strangers are told these addresses and no others.
    pub announce: Vec<Multiaddr>,
    /// Servers of the DHT through which the others are found.
    pub bootstrap: Vec<Multiaddr>,
    /// Where servers of the DHT are saved, to join through them at the next start.
    pub servers_file: Option<PathBuf>,
    /// Delegated routers.
    pub routers: Vec<GatewayUrl>,
    /// With more connections, the least useful ones are closed.
    pub max_connections: usize,
    /// As for the swarm, the memory of the network in bytes; with 0, a share of the machine's.
    pub memory_bytes: u64,
    /// The memory of the stores, in bytes. Strangers are refused before the process has used up both.
    pub store_bytes: u64,
    /// The most bytes of content to send per second.
    pub upload_max: Option<NonZeroU64>,
    /// Whether the router of a home is asked to forward the ports.
    pub port_mapping: bool,
    /// The name and version of this program.
    pub agent: String,
}

/// Why the public host cannot start.
#[derive(Debug, thiserror::Error)]
pub enum PublicError {
    /// An address cannot be used.
    #[error("cannot listen on {address}: {cause}")]
    Listen {
        /// The address.
        address: Multiaddr,
        /// Why not.
        cause: String,
    },
    /// Its key or its encryption cannot be set up.
    #[error("setting up the encryption: {0}")]
    Encryption(String),
    /// Its thread cannot start.
    #[error("starting its thread: {0}")]
    Thread(#[from] std::io::Error),
}

impl PublicError {
    pub(crate) fn encryption(error: impl std::fmt::Display) -> Self {
        Self::Encryption(error.to_string())
    }
}

/// Derives the key of the public host from that of its peer. So there is no second file to back up, and yet nobody can
/// pass off a connection of one host as one of the other.
///
/// # Errors
/// If that key cannot sign.
pub fn public_key(of_peer: &Keypair) -> Result<Keypair, PublicError> {
    // `derive_secret` does not take RSA keys. Signatures are deterministic, and the peer signs this text nowhere else.
    let signature =
        of_peer.sign(b"ipfs-cluster-rs: key of the public host").map_err(PublicError::encryption)?;
    Keypair::ed25519_from_bytes(Sha256::digest(signature)).map_err(PublicError::encryption)
}

impl PublicConfig {
    /// Strangers must leave most descriptors to the stores, the APIs and the cluster.
    pub(crate) fn affordable_connections(&self) -> usize {
        self.max_connections
            .min(usize::try_from(cluster_net_common::descriptors::raise_limit() / 8).unwrap_or(usize::MAX))
    }

    /// Returns how many servers of the DHT are dialled at once for announcements. Searches have half as many slots of their own.
    pub(crate) fn dht_dials(&self) -> usize {
        (self.affordable_connections() / 2).clamp(16, 200)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_public_id_is_another_one_and_stays_the_same() {
        for peer in [Keypair::generate_ed25519(), Keypair::generate_ecdsa(), Keypair::generate_secp256k1()] {
            let [first, second] = [(); 2].map(|()| public_key(&peer).unwrap().public());
            assert_eq!(first, second);
            assert_ne!(first, peer.public());
        }
    }
}
