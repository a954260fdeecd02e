//! The tag by which a client names the version of a pin that it has seen.

/// Identifies a version of a pin: the first 16 bytes of the SHA-256 of the encoded pin. The same on all peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Etag(pub [u8; 16]);

impl Etag {
    /// Computes the ETag of an encoded pin.
    pub fn of(value: &[u8]) -> Self {
        let digest = <sha2::Sha256 as sha2::Digest>::digest(value);
        let mut tag = [0; 16];
        tag.copy_from_slice(&digest[..16]);
        Self(tag)
    }
}

impl std::fmt::Display for Etag {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}
