//! How CIDs are made from blocks.

pub use crate::long_cid::{LongCid, MAX_INLINED};

use crate::{HashFunction, ImportError, OptionsError, hash::Digest};
use cid::{Cid, CidGeneric, Version};
use multihash::Multihash;

/// The multicodec code for `dag-pb`.
pub const DAG_PB: u64 = 0x70;
/// The multicodec code for `raw`.
pub const RAW: u64 = 0x55;
/// The multicodec code for `dag-cbor`.
pub const DAG_CBOR: u64 = 0x71;
/// The multicodec code for `dag-json`.
pub const DAG_JSON: u64 = 0x0129;
/// The multicodec code for `dag-jose`, whose blocks are dag-cbor.
pub const DAG_JOSE: u64 = 0x85;
/// The multicodec code for plain `cbor`, which has no links.
pub const CBOR: u64 = 0x51;
/// The multicodec code for plain `json`, which has no links.
pub const JSON: u64 = 0x0200;

/// Lists the CIDs under which the block `root` may be pinned. The embedded node knows only its multihash.
pub fn aliases(root: &Cid) -> Vec<Cid> {
    let others =
        [RAW, DAG_PB, DAG_CBOR, DAG_JSON, DAG_JOSE, CBOR, JSON].map(|codec| Cid::new_v1(codec, *root.hash()));
    let others = others.into_iter().chain(Cid::new_v0(*root.hash())).filter(|other| other != root);
    [*root].into_iter().chain(others).collect()
}

/// The settings for new CIDs: version, hash function, and the maximum size of blocks to inline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CidFormat {
    version: Version,
    hash: HashFunction,
    inline_limit: Option<usize>,
}

impl Default for CidFormat {
    /// Returns CIDv0 with sha2-256, the default of `ipfs add`.
    fn default() -> Self {
        Self { version: Version::V0, hash: HashFunction::SHA2_256, inline_limit: None }
    }
}

impl CidFormat {
    /// Creates a format with the given CID version and hash function.
    ///
    /// # Errors
    /// If CIDv0 is combined with a hash function other than sha2-256.
    pub fn new(version: Version, hash: HashFunction) -> Result<Self, OptionsError> {
        if version == Version::V0 && hash != HashFunction::SHA2_256 {
            return Err(OptionsError::HashNeedsVersion1);
        }
        Ok(Self { version, hash, inline_limit: None })
    }

    /// Inlines blocks of up to `limit` bytes in identity CIDs, so that they need not be stored.
    ///
    /// # Errors
    /// If the limit is higher than [`MAX_INLINED`].
    pub fn inline(mut self, limit: usize) -> Result<Self, OptionsError> {
        if limit > MAX_INLINED {
            return Err(OptionsError::InlineLimit(limit));
        }
        self.inline_limit = Some(limit);
        Ok(self)
    }

    /// Returns the CID version used for dag-pb nodes. Raw and inlined blocks always use CIDv1.
    pub fn version(self) -> Version {
        self.version
    }

    /// Returns the hash function.
    pub(crate) fn hash(self) -> HashFunction {
        self.hash
    }

    /// Makes the CID of a block.
    ///
    /// # Errors
    /// If the hash function is `identity` and the block is too large to inline.
    pub(crate) fn cid(self, codec: u64, block: &[u8]) -> Result<LongCid, ImportError> {
        self.cid_of_hashed(codec, block, &self.hash.digest(block))
    }

    /// As [`CidFormat::cid`], for a block whose `digest` is known.
    pub(crate) fn cid_of_hashed(
        self,
        codec: u64,
        block: &[u8],
        digest: &Digest,
    ) -> Result<LongCid, ImportError> {
        if self.hash == HashFunction::IDENTITY || self.inline_limit.is_some_and(|limit| block.len() <= limit)
        {
            let hash = Multihash::wrap(HashFunction::IDENTITY.code(), block);
            return Ok(LongCid::new_v1(codec, hash.map_err(|_| ImportError::TooLongToInline(block.len()))?));
        }
        let hash = Multihash::wrap(self.hash.code(), digest.as_ref());
        let hash = hash.map_err(|_| ImportError::TooLongToInline(block.len()))?;
        if self.version == Version::V0 && codec == DAG_PB {
            return Ok(LongCid::new_v0(hash).unwrap_or_else(|_| LongCid::new_v1(codec, hash)));
        }
        Ok(LongCid::new_v1(codec, hash))
    }
}

/// Reads a CID, and nothing around it. Refuses a long text at once, because decoding takes quadratic time in most bases.
pub fn parse(text: &str) -> Option<LongCid> {
    // This is enough for the longest CID in base 2.
    (text.len() <= 1200 && !text.contains("/ipfs/")).then(|| text.parse().ok())?
}

/// Makes the CIDv1 of a block, with `length` bytes of its hash, or the usual number. `None` if [`matches`] would not
/// accept such a hash.
pub fn of_block(codec: u64, hash: HashFunction, length: Option<usize>, block: &[u8]) -> Option<LongCid> {
    let Some(length) = length.filter(|_| hash != HashFunction::IDENTITY) else {
        return CidFormat::new(Version::V1, hash).ok()?.cid(codec, block).ok();
    };
    let output =
        (HashFunction::SHORTEST..=MAX_INLINED).contains(&length).then(|| hash.output(block, length))?;
    Some(LongCid::new_v1(codec, Multihash::wrap(hash.code(), output.get(..length)?).ok()?))
}

/// Returns the data inlined in an identity CID, or `None` for any other CID.
pub fn inlined<const S: usize>(cid: &CidGeneric<S>) -> Option<&[u8]> {
    (cid.hash().code() == HashFunction::IDENTITY.code()).then(|| cid.hash().digest())
}

/// Returns the block of the empty folder, if `cid` names it. Every Kubo has that, and programs start from it.
pub fn built_in(cid: &LongCid) -> Option<&'static [u8]> {
    const EMPTY_FOLDER: &[u8] = &[0x0a, 2, 8, 1];
    // The first bytes of its SHA-256 spare all other blocks the hashing.
    (cid.hash().digest().starts_with(&[0x59, 0x94, 0x84]) && matches(cid, EMPTY_FOLDER) == Some(true))
        .then_some(EMPTY_FOLDER)
}

/// Returns whether `data` matches a CID; `None` if Kubo does not accept the CID's hash function.
pub fn matches<const S: usize>(cid: &CidGeneric<S>, data: &[u8]) -> Option<bool> {
    let hash = HashFunction::from_code(cid.hash().code()).ok()?;
    let digest = cid.hash().digest();
    if hash == HashFunction::IDENTITY {
        return Some(digest == data);
    }
    // Accept a truncated digest, unless it is so short that collisions are easy to find.
    Some(digest.len() >= HashFunction::SHORTEST && hash.begins_with(data, digest))
}

/// Hashes `data` with the function `code`, and keeps `length` bytes. `None` if [`matches`] would not accept such a hash.
pub fn multihash(code: u64, length: usize, data: &[u8]) -> Option<Multihash<64>> {
    let hash = HashFunction::from_code(code).ok().filter(|_| length >= HashFunction::SHORTEST)?;
    Multihash::wrap(code, hash.output(data, length.min(64)).get(..length)?).ok()
}

/// Returns for each block whether its data [`matches`] its CID. Faster than checking them one by one.
pub fn match_each<'a>(blocks: impl IntoIterator<Item = (&'a LongCid, &'a [u8])>) -> Vec<bool> {
    let blocks: Vec<_> = blocks.into_iter().collect();
    let hash = HashFunction::SHA2_256;
    let is_usual = |cid: &LongCid| cid.hash().code() == hash.code() && cid.hash().size() == 32;
    let usual: Vec<&[u8]> = blocks.iter().filter(|(cid, _)| is_usual(cid)).map(|(_, data)| *data).collect();
    let mut digests = hash.digests(&usual).into_iter();
    let check = |(cid, data): (&LongCid, &[u8])| match is_usual(cid) {
        true => digests.next().is_some_and(|digest| digest.as_ref() == cid.hash().digest()),
        false => matches(cid, data) == Some(true),
    };
    blocks.into_iter().map(check).collect()
}

/// Converts to [`Cid`], the type of a pin's root. Returns `None` if the digest does not fit in that type.
pub fn shorten(cid: &LongCid) -> Option<Cid> {
    let hash = cid.hash().resize().ok()?;
    Cid::new(cid.version(), cid.codec(), hash).ok()
}

/// Converts to [`LongCid`], the wider type that names blocks.
pub fn lengthen<const S: usize>(cid: &CidGeneric<S>) -> LongCid {
    // `resize` cannot fail, because no CID of ours has a larger multihash capacity than a `LongCid`.
    let hash = cid.hash().resize().unwrap_or_default();
    LongCid::new(cid.version(), cid.codec(), hash).unwrap_or_else(|_| LongCid::new_v1(cid.codec(), hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blake3_digests_of_any_storable_length_are_checked_in_full() {
        let mut digest = [0; 128];
        blake3::Hasher::new().update(b"data").finalize_xof().fill(&mut digest);
        let check =
            |digest: &[u8]| matches(&LongCid::new_v1(RAW, Multihash::wrap(0x1e, digest).unwrap()), b"data");
        assert_eq!([20, 32, 33, 64, 65, 128].map(|length| check(&digest[..length])), [Some(true); 6]);
        digest[127] ^= 1;
        assert_eq!(check(&digest), Some(false));
    }
}
