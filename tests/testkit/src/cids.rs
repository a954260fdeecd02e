//! Reproducible CIDs for tests. Most (version 1, raw, sha2-256) are generated from a seed and an index.

use anyhow::Result;
use cluster_client::{Cid, IpfsPath};
use sha2::{Digest, Sha256};

/// Length of a generated CID in string form.
pub const CID_LENGTH: usize = 59;

/// A CID in string form, stored without a heap allocation.
pub type CidText = [u8; CID_LENGTH];

const PREFIX: [u8; 4] = [0x01, 0x55, 0x12, 0x20];
const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

/// Returns the block of the CID generated from `seed` and `index`.
pub fn block(seed: u64, index: u64) -> [u8; 16] {
    (u128::from(seed) << 64 | u128::from(index)).to_be_bytes()
}

/// Returns the digest of that block.
pub fn digest(seed: u64, index: u64) -> [u8; 32] {
    Sha256::digest(block(seed, index)).into()
}

/// Formats a SHA-256 digest as a raw CIDv1 string.
pub fn text_of(digest: &[u8; 32]) -> CidText {
    let mut bytes = [0u8; 36];
    bytes[..4].copy_from_slice(&PREFIX);
    bytes[4..].copy_from_slice(digest);
    let mut text = [b'b'; CID_LENGTH];
    let mut held = 0u32;
    let mut bits = 0u32;
    let mut at = 1;
    for byte in bytes {
        held = (held << 8) | u32::from(byte);
        bits += 8;
        while bits >= 5 {
            bits -= 5;
            text[at] = ALPHABET[(held >> bits) as usize & 31];
            at += 1;
        }
    }
    text[at] = ALPHABET[(held << (5 - bits)) as usize & 31];
    text
}

/// Returns the string form of the CID generated from `seed` and `index`.
pub fn text(seed: u64, index: u64) -> CidText {
    text_of(&digest(seed, index))
}

/// Extracts the digest from a CID string. Returns `None` unless it is a base32 CIDv1 with the raw codec and SHA-256.
pub fn parse(text: &[u8]) -> Option<[u8; 32]> {
    if text.len() != CID_LENGTH || text[0] != b'b' {
        return None;
    }
    let mut bytes = [0u8; 36];
    let mut held = 0u32;
    let mut bits = 0u32;
    let mut at = 0;
    for letter in &text[1..] {
        let value = match letter {
            b'a'..=b'z' => letter - b'a',
            b'2'..=b'7' => letter - b'2' + 26,
            _ => return None,
        };
        held = (held << 5) | u32::from(value);
        bits += 5;
        if bits >= 8 {
            bits -= 8;
            bytes[at] = (held >> bits) as u8;
            at += 1;
        }
    }
    let digest = bytes.strip_prefix(&PREFIX)?;
    digest.try_into().ok()
}

/// Borrows a CID's text as a string.
pub fn as_str(text: &CidText) -> &str {
    std::str::from_utf8(text).unwrap_or_default()
}

/// Returns the path `/ipfs/<CID>`.
///
/// # Errors
/// Never: every CID forms a valid path.
pub fn ipfs_path(cid: &Cid) -> Result<IpfsPath> {
    Ok(IpfsPath::parse(&format!("/ipfs/{cid}"))?)
}

/// Makes the CID of a block that no IPFS daemon has.
///
/// # Errors
/// Never: every number yields a valid CID.
pub fn made_up_cid(number: u64) -> Result<Cid> {
    let mut digest = [0; 32];
    digest[..8].copy_from_slice(&number.to_be_bytes());
    Ok(Cid::try_from([&[1, 0x55, 0x12, 32][..], &digest].concat())?)
}

/// Returns an identity CID that inlines `text` (up to 100 bytes), so that any IPFS daemon can pin it without fetching.
///
/// # Errors
/// When `text` is too long for a CID.
pub fn identity_cid(text: &str) -> Result<Cid> {
    let len = u8::try_from(text.len())?;
    Ok(Cid::try_from([&[1, 0x55, 0, len][..], text.as_bytes()].concat())?)
}

#[cfg(test)]
mod tests {
    use super::{as_str, digest, parse, text, text_of};
    use sha2::{Digest, Sha256};

    #[test]
    fn the_empty_block_has_its_well_known_cid() {
        let empty: [u8; 32] = Sha256::digest(b"").into();
        assert_eq!(as_str(&text_of(&empty)), "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku");
    }

    #[test]
    fn only_texts_of_generated_cids_are_parsed() {
        assert_eq!(parse(&text(7, 12)), Some(digest(7, 12)));
        assert_eq!(parse(&text_of(&[7; 32])), Some([7; 32]));
        assert_ne!(text(7, 12), text(7, 13));
        assert_ne!(text(7, 12), text(8, 12));
        assert_eq!(parse(b"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"), None);
        let mut wrong = text(7, 12);
        wrong[1] = b'b';
        assert_eq!(parse(&wrong), None);
    }
}
