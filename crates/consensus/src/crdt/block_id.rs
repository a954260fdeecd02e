//! The ID of a DAG block.

use cid::Cid;
use multihash::Multihash;

/// Identifies a block of the DAG by the SHA-256 of its bytes. The CID always has version 1, codec dag-pb and hash
/// sha2-256, so only the hash is stored (internals/wire-protocol.md#blocks).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlockId(pub [u8; 32]);

/// The error returned when a CID or string is not a valid block ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the block ID is not the CID of a dag-pb block with a sha2-256 hash")]
pub struct BlockIdError;

const DAG_PB: u64 = 0x70;
const SHA2_256: u64 = 0x12;

impl BlockId {
    /// Computes a block's ID by hashing its bytes.
    pub fn of(bytes: &[u8]) -> Self {
        Self(<sha2::Sha256 as sha2::Digest>::digest(bytes).into())
    }

    /// Reads a block ID as it is stored in row keys; `None` unless `bytes` is 32 bytes long.
    pub fn from_slice(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// Returns the first eight bytes as a number.
    pub fn short(&self) -> u64 {
        u64::from_be_bytes(self.0.first_chunk().copied().unwrap_or_default())
    }

    /// Converts a CID to a block ID.
    ///
    /// # Errors
    /// When the CID's version, codec or hash is not that of a block of the DAG.
    pub fn from_cid(cid: &Cid) -> Result<Self, BlockIdError> {
        let hash = cid.hash();
        if cid.version() != cid::Version::V1 || cid.codec() != DAG_PB || hash.code() != SHA2_256 {
            return Err(BlockIdError);
        }
        Self::from_slice(hash.digest()).ok_or(BlockIdError)
    }

    /// Returns the ID as a CID, the form shown to users and sent to other peers.
    pub fn cid(&self) -> Cid {
        // Never fails, as 32 bytes fit into a 64-byte multihash.
        Multihash::<64>::wrap(SHA2_256, &self.0).map(|hash| Cid::new_v1(DAG_PB, hash)).unwrap_or_default()
    }

    /// Returns the CID in binary form, as used in block links and head announcements.
    pub fn cid_bytes(&self) -> [u8; 36] {
        let mut bytes = [0; 36];
        bytes[..4].copy_from_slice(&[0x01, DAG_PB as u8, SHA2_256 as u8, 32]);
        bytes[4..].copy_from_slice(&self.0);
        bytes
    }

    /// Parses a block ID from a binary CID.
    ///
    /// # Errors
    /// When `bytes` is not a dag-pb CIDv1 with a sha2-256 hash.
    pub fn from_cid_bytes(bytes: &[u8]) -> Result<Self, BlockIdError> {
        match bytes.strip_prefix(&[0x01, DAG_PB as u8, SHA2_256 as u8, 32]) {
            Some(digest) => Self::from_slice(digest).ok_or(BlockIdError),
            None => Err(BlockIdError),
        }
    }

    /// Formats the ID as tombstones store it: a slash followed by the base32 multihash. Without the slash, Go peers
    /// would ignore the tombstone and keep the removed pin.
    pub fn to_datastore_key(&self) -> String {
        let mut multihash = [0; 34];
        multihash[..2].copy_from_slice(&[SHA2_256 as u8, 32]);
        multihash[2..].copy_from_slice(&self.0);
        format!("/{}", data_encoding::BASE32_NOPAD.encode(&multihash))
    }

    /// Parses a block ID written as a datastore key, the form that tombstones use.
    ///
    /// # Errors
    /// When `text` is malformed. Both this peer and Go peers ignore a tombstone with a malformed ID.
    pub fn from_datastore_key(text: &str) -> Result<Self, BlockIdError> {
        let encoded = text.strip_prefix('/').ok_or(BlockIdError)?;
        let bytes = data_encoding::BASE32_NOPAD.decode(encoded.as_bytes()).map_err(|_| BlockIdError)?;
        match bytes.strip_prefix(&[SHA2_256 as u8, 32]) {
            Some(digest) => Self::from_slice(digest).ok_or(BlockIdError),
            None => Err(BlockIdError),
        }
    }
}

impl std::fmt::Debug for BlockId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BlockId({})", self.cid())
    }
}

impl std::fmt::Display for BlockId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.cid())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Go peers compare block IDs as strings, so they ignore a tombstone whose ID is not canonically encoded.
    #[test]
    fn a_tombstone_id_has_one_spelling_only() {
        let id = BlockId([0xa7; 32]);
        let text = id.to_datastore_key();
        assert_eq!(text.len(), 56);
        assert!(text.starts_with("/CIQ"), "{text}");
        assert!(text[1..].bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'2'..=b'7')), "{text}");
        assert_eq!(BlockId::from_datastore_key(&text), Ok(id));
        // In the base32 encoding of 34 bytes, the last character ends in three padding bits, which must be zero.
        let (rest, last) = text.split_at(55);
        assert_eq!(last, "Y");
        for other in [
            text[1..].to_owned(),
            format!("/{text}"),
            text.to_lowercase(),
            format!("{text}="),
            format!("{text}======"),
            format!("{rest}Z"),
            rest.to_owned(),
            format!(" {text}"),
            format!("/{}", id.cid()),
        ] {
            assert_eq!(BlockId::from_datastore_key(&other), Err(BlockIdError), "{other}");
        }
    }
}
