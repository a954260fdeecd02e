//! The hash functions that Kubo accepts for new content.

mod sha256;

use crate::OptionsError;
use ring::digest;
use sha3::Digest as _;

/// A hash function, identified by its multihash code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct HashFunction(u64);

/// The names accepted by `ipfs add --hash`, with their multihash codes. blake2 names include the digest length, so they
/// are parsed rather than listed here.
const NAMES: &[(&str, u64)] = &[
    ("identity", 0x00),
    ("sha1", 0x11),
    ("sha2-256", 0x12),
    ("sha2-512", 0x13),
    ("sha3", 0x14),
    ("sha3-512", 0x14),
    ("sha3-384", 0x15),
    ("sha3-256", 0x16),
    ("sha3-224", 0x17),
    ("shake-128", 0x18),
    ("shake-256", 0x19),
    ("keccak-224", 0x1a),
    ("keccak-256", 0x1b),
    ("keccak-384", 0x1c),
    ("keccak-512", 0x1d),
    ("blake3", 0x1e),
    ("murmur3-x64-64", 0x22),
    ("dbl-sha2-256", 0x56),
    ("md5", 0xd5),
    ("sha2-256-trunc254-padded", 0x1012),
    ("x11", 0x1100),
    ("poseidon-bls12_381-a2-fc1", 0xb401),
];

/// Multihash code of blake2b with a 1-byte digest. Each following code adds one byte, up to 64.
const BLAKE2B: u64 = 0xb201;
/// Multihash code of blake2s with a 1-byte digest. Each following code adds one byte, up to 32.
const BLAKE2S: u64 = 0xb241;

impl HashFunction {
    /// The identity multihash, whose digest is the content itself.
    pub(crate) const IDENTITY: Self = Self(0x00);
    /// The shortest digest that counts as secure, in bytes.
    pub const SHORTEST: usize = 20;
    /// The default, and the only hash function that CIDv0 allows.
    pub const SHA2_256: Self = Self(0x12);

    /// Looks up a hash function by name, as given to `ipfs add --hash`. Case is ignored.
    ///
    /// # Errors
    /// If the name is unknown or Kubo does not accept the function. The message matches Kubo's.
    pub fn from_name(name: &str) -> Result<Self, OptionsError> {
        let name = name.to_lowercase();
        let blake2 = |prefix: &str, first: u64, longest: u64| {
            let bits: u64 = name.strip_prefix(prefix)?.parse().ok()?;
            (bits.is_multiple_of(8)
                && (1..=longest).contains(&(bits / 8))
                && name == format!("{prefix}{bits}"))
            .then(|| first + bits / 8 - 1)
        };
        let code = NAMES.iter().find(|(known, _)| *known == name).map(|(_, code)| *code);
        let code =
            code.or_else(|| blake2("blake2b-", BLAKE2B, 64)).or_else(|| blake2("blake2s-", BLAKE2S, 32));
        Self::from_code(code.ok_or(OptionsError::UnknownHash(name))?)
    }

    /// Looks up a hash function by its multihash code.
    ///
    /// # Errors
    /// If Kubo does not accept the function.
    pub fn from_code(code: u64) -> Result<Self, OptionsError> {
        match code {
            0x00 | 0x11..=0x17 | 0x19 | 0x1b | 0x1d | 0x1e | 0x56 => Ok(Self(code)),
            _ if (BLAKE2B + Self::SHORTEST as u64 - 1..BLAKE2S).contains(&code) || code == BLAKE2S + 31 => {
                Ok(Self(code))
            }
            0x18 | 0x22 | 0xd5 | BLAKE2B..BLAKE2S => Err(OptionsError::InsecureHash),
            _ => Err(OptionsError::HashNotBuiltIn(code)),
        }
    }

    /// Returns the code in the multihash table.
    pub fn code(self) -> u64 {
        self.0
    }

    /// Returns how many blocks [`HashFunction::digests`] can hash at once.
    pub(crate) fn lanes(self) -> usize {
        if self == Self::SHA2_256 { sha256::LANES } else { 1 }
    }

    /// Hashes each of `blocks`, as [`HashFunction::digest`] does.
    pub(crate) fn digests(self, blocks: &[&[u8]]) -> Vec<Digest> {
        if self.lanes().min(blocks.len()) < sha256::MIN_GROUP {
            return blocks.iter().map(|block| self.digest(block)).collect();
        }
        sha256::digests(blocks).into_iter().map(Digest::new).collect()
    }

    /// Returns whether the hash of `data` begins with `digest`.
    pub(crate) fn begins_with(self, data: &[u8], digest: &[u8]) -> bool {
        self.output(data, digest.len()).starts_with(digest)
    }

    /// Returns the hash of `data`. That of BLAKE3 goes on beyond the usual 32 bytes, and has `length` bytes.
    pub fn output(self, data: &[u8], length: usize) -> Vec<u8> {
        if self.0 != 0x1e {
            return self.digest(data).as_ref().to_vec();
        }
        let mut output = vec![0; length];
        blake3::Hasher::new().update(data).finalize_xof().fill(&mut output);
        output
    }

    /// Hashes `data`. For the identity hash this returns an empty digest; callers must use `data` itself instead.
    pub(crate) fn digest(self, data: &[u8]) -> Digest {
        match self.0 {
            0x11 => Digest::new(digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, data)),
            0x12 => Digest::new(digest::digest(&digest::SHA256, data)),
            0x13 => Digest::new(digest::digest(&digest::SHA512, data)),
            0x14 => Digest::new(sha3::Sha3_512::digest(data)),
            0x15 => Digest::new(sha3::Sha3_384::digest(data)),
            0x16 => Digest::new(sha3::Sha3_256::digest(data)),
            0x17 => Digest::new(sha3::Sha3_224::digest(data)),
            0x19 => shake_256(data),
            0x1b => Digest::new(sha3::Keccak256::digest(data)),
            0x1d => Digest::new(sha3::Keccak512::digest(data)),
            0x1e => Digest::new(blake3::hash(data).as_bytes()),
            0x56 => {
                Digest::new(digest::digest(&digest::SHA256, digest::digest(&digest::SHA256, data).as_ref()))
            }
            BLAKE2B..BLAKE2S => blake2b(data, (self.0 - BLAKE2B + 1) as usize),
            _ if self.0 > BLAKE2S => Digest::new(<blake2::Blake2s256 as blake2::Digest>::digest(data)),
            _ => Digest::new([]),
        }
    }
}

/// A digest of at most 64 bytes.
pub(crate) struct Digest {
    bytes: [u8; 64],
    length: usize,
}

impl Digest {
    fn new(made: impl AsRef<[u8]>) -> Self {
        let made = made.as_ref();
        let mut bytes = [0; 64];
        bytes[..made.len()].copy_from_slice(made);
        Self { bytes, length: made.len() }
    }
}

impl AsRef<[u8]> for Digest {
    fn as_ref(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

/// Computes SHAKE-256 with a 64-byte output, the length that Go's libraries use.
fn shake_256(data: &[u8]) -> Digest {
    use shake::{ExtendableOutput as _, Update as _, XofReader as _};
    let mut hasher = shake::Shake256::default();
    hasher.update(data);
    let mut bytes = [0; 64];
    hasher.finalize_xof().read(&mut bytes);
    Digest { bytes, length: 64 }
}

fn blake2b(data: &[u8], length: usize) -> Digest {
    use blake2::Blake2bVarCore;
    use blake2::digest::block_api::{Buffer, UpdateCore as _, VariableOutputCore as _};
    let mut bytes = [0; 64];
    // This cannot fail: `length` comes from a blake2b multihash code, so it is always valid.
    if let Ok(mut hasher) = Blake2bVarCore::new(length) {
        let mut buffer = Buffer::<Blake2bVarCore>::default();
        buffer.digest_blocks(data, |blocks| hasher.update_blocks(blocks));
        hasher.finalize_variable_core(&mut buffer, (&mut bytes).into());
    }
    Digest { bytes, length }
}
