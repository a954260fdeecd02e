//! A peer's identity: its private key and the peer ID derived from it (reference/configuration.md#identityjson).

mod error;
mod file;
mod old_file;

pub use error::IdentityError;

use crate::peer_id;
use cluster_core::{PeerId, pasted::joined};
use data_encoding::BASE64;
use libp2p_identity::Keypair;
use zeroize::Zeroizing;

/// A private key with its peer ID. `Debug` prints only the ID, so that the key does not get into logs.
#[derive(Clone)]
pub struct Identity {
    id: PeerId,
    keypair: Keypair,
    /// The key's original protobuf encoding, kept because libp2p cannot re-encode every key type.
    encoded: Zeroizing<Vec<u8>>,
}

impl Identity {
    /// Makes a new Ed25519 key.
    ///
    /// # Errors
    /// The key cannot be encoded.
    pub fn generate() -> Result<Self, IdentityError> {
        let encoded = Keypair::generate_ed25519().to_protobuf_encoding().map_err(IdentityError::Key)?;
        Self::from_encoded(Zeroizing::new(encoded))
    }

    /// Parses a private key of any type from its base64-encoded libp2p protobuf. Line breaks, as inserted by the
    /// `base64` tool, are ignored.
    ///
    /// # Errors
    /// The text is not base64, or not a key. The error never quotes the text.
    pub fn from_private_key(text: &str) -> Result<Self, IdentityError> {
        let encoded = BASE64.decode(joined(text).as_bytes()).map(Zeroizing::new);
        Self::from_encoded(encoded.map_err(|error| IdentityError::Base64 { position: error.position + 1 })?)
    }

    fn from_encoded(encoded: Zeroizing<Vec<u8>>) -> Result<Self, IdentityError> {
        let keypair = Keypair::from_protobuf_encoding(&encoded).map_err(IdentityError::Key)?;
        Ok(Self { id: keypair.public().to_peer_id(), keypair, encoded })
    }

    /// Checks that the identity's peer ID is `id`, and returns `self` if so.
    ///
    /// # Errors
    /// The key belongs to another peer ID.
    pub fn matching(self, id: PeerId) -> Result<Self, IdentityError> {
        if self.id == id { Ok(self) } else { Err(IdentityError::Mismatch) }
    }

    /// Returns the peer ID.
    pub fn id(&self) -> PeerId {
        self.id
    }

    /// Returns the libp2p key pair.
    pub fn keypair(&self) -> &Keypair {
        &self.keypair
    }

    /// Returns the private key in text form, for writing it to a file.
    pub fn expose_private_key(&self) -> Zeroizing<String> {
        Zeroizing::new(BASE64.encode(&self.encoded))
    }
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Identity").field("id", &self.id.to_string()).finish_non_exhaustive()
    }
}

fn parse_id(text: &str) -> Result<PeerId, IdentityError> {
    peer_id(text).ok_or_else(|| IdentityError::Id { found: text.to_owned() })
}

#[cfg(test)]
mod tests;
