//! The cluster secret: the 32-byte key of the private network.

use crate::{access, pasted};
use zeroize::Zeroizing;

/// The 32 bytes shared by all peers of a cluster. Never printed: `Debug` is redacted and there is no `Display`.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterSecret(Zeroizing<[u8; 32]>);

/// What a secret was made for. Its last bytes say so, and thus no lost store, old backup or new folder can make a peer forget it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SecretKind {
    /// For the operator's own peers. It is never given to followers.
    Private = 1,
    /// For followers. Having it makes no peer trusted.
    Public = 2,
}

/// So many bytes of a secret are random, if it has a [`SecretKind`].
const RANDOM_BYTES: usize = 24;

/// A hash of a secret, which does not reveal it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Fingerprint(pub(crate) [u8; 16]);

/// Writes enough digits for a person to compare.
impl std::fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0[..4]))
    }
}

/// An error from parsing a cluster secret. The message never includes the input.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    /// The input is not 64 characters long.
    #[error("found {found} characters, but a cluster secret is 64 hexadecimal digits (32 bytes)")]
    Length {
        /// Number of characters in the input.
        found: usize,
    },
    /// Some character is not a hexadecimal digit.
    #[error(
        "character {position} is not a hexadecimal digit; a cluster secret is 64 hexadecimal digits (32 bytes)"
    )]
    Digit {
        /// The 1-based position of the first invalid character.
        position: usize,
    },
}

impl ClusterSecret {
    /// Creates a secret from raw bytes.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(Zeroizing::new(bytes))
    }

    /// Turns a random secret into one of that `kind`.
    #[must_use]
    pub fn marked(mut self, kind: SecretKind) -> Self {
        let (random, mark) = self.0.split_at_mut(RANDOM_BYTES);
        let text = Zeroizing::new([b"ipfs-cluster-rs secret kind", &[kind as u8][..], random].concat());
        mark.copy_from_slice(&access::hash(&text)[RANDOM_BYTES..]);
        self
    }

    /// Returns `None` for a secret that a person, Go IPFS Cluster or a release before 0.7.0 has made.
    pub fn kind(&self) -> Option<SecretKind> {
        [SecretKind::Private, SecretKind::Public].into_iter().find(|kind| self.clone().marked(*kind) == *self)
    }

    /// Parses 64 hexadecimal digits of either case (internals/wire-protocol.md#the-cluster-secret). Line breaks, spaces
    /// and quotes from pasting are ignored.
    ///
    /// # Errors
    /// When `text` is not 64 hexadecimal digits. The error never includes the input.
    pub fn parse_hex(text: &str) -> Result<Self, SecretError> {
        let text = pasted::joined(text);
        if let Some(at) = text.chars().position(|c| !c.is_ascii_hexdigit()) {
            return Err(SecretError::Digit { position: at + 1 });
        }
        let decoded = data_encoding::HEXLOWER_PERMISSIVE
            .decode(text.as_bytes())
            .map_err(|_| SecretError::Length { found: text.len() })?;
        let bytes: [u8; 32] = decoded.try_into().map_err(|_| SecretError::Length { found: text.len() })?;
        Ok(Self::from_bytes(bytes))
    }

    /// Returns the name under which peers speak of this secret.
    pub fn fingerprint(&self) -> Fingerprint {
        let text = Zeroizing::new([b"ipfs-cluster-rs secret fingerprint", &self.0[..]].concat());
        Fingerprint(access::hash(&text).first_chunk().copied().unwrap_or_default())
    }

    /// Exposes the raw key. Use this only to encrypt network traffic.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }

    /// Returns the secret in lowercase hex. Use this only to write the configuration file.
    pub fn expose_hex(&self) -> Zeroizing<String> {
        Zeroizing::new(data_encoding::HEXLOWER.encode(&*self.0))
    }
}

impl std::fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ClusterSecret([hidden])")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_tells_its_kind_wherever_it_is_copied_to() {
        let random = ClusterSecret::from_bytes([7; 32]);
        assert_eq!(random.kind(), None);
        for kind in [SecretKind::Private, SecretKind::Public] {
            let text = random.clone().marked(kind).expose_hex();
            assert_eq!(ClusterSecret::parse_hex(&text).unwrap().kind(), Some(kind));
        }
    }

    #[test]
    fn a_secret_round_trips_and_never_shows_itself() {
        let text = "ab".repeat(32);
        let secret = ClusterSecret::parse_hex(&text.to_uppercase()).unwrap();
        assert_eq!(secret.expose_hex().as_str(), text);
        assert!(!format!("{secret:?}").contains("ab"));
    }

    #[test]
    fn a_secret_is_read_as_it_was_pasted() {
        let digits = "ab".repeat(32);
        let secret = ClusterSecret::from_bytes([0xab; 32]);
        let (first, second) = digits.split_at(40);
        for text in [format!("{digits}\r\n"), format!("\"{digits}\","), format!("{first}\n  {second}\n")] {
            assert_eq!(ClusterSecret::parse_hex(&text), Ok(secret.clone()));
        }
        assert_eq!(ClusterSecret::parse_hex("\n"), Err(SecretError::Length { found: 0 }));
    }

    #[test]
    fn mistakes_are_named_without_the_text() {
        assert_eq!(ClusterSecret::parse_hex("abcd"), Err(SecretError::Length { found: 4 }));
        assert_eq!(ClusterSecret::parse_hex("abc"), Err(SecretError::Length { found: 3 }));
        let bad = format!("ab{}", "zz".repeat(31));
        let error = ClusterSecret::parse_hex(&bad).unwrap_err();
        assert_eq!(error, SecretError::Digit { position: 3 });
        assert!(!error.to_string().contains("zz"));
    }
}
