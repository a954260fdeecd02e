//! The key of a pin in the pinset and in every index.

use super::common_cid;
use cid::Cid;

/// A pin's key in the pinset: its binary CID. The CIDv0 and CIDv1 of the same content are different keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PinKey(Box<[u8]>);

/// An error from parsing a [`PinKey`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PinKeyError {
    /// The bytes are not a valid binary CID, or have trailing data.
    #[error("a pin's datastore key is not a valid binary CID")]
    NotACid,
    /// The text is not a slash followed by upper-case base32.
    #[error("invalid datastore key for a pin")]
    NotADatastoreKey,
}

impl PinKey {
    /// Returns the key of `cid`.
    pub fn from_cid(cid: &Cid) -> Self {
        let mut bytes = Vec::with_capacity(cid.encoded_len());
        // Writing to a vector cannot fail.
        let _ = cid.write_bytes(&mut bytes);
        Self(bytes.into_boxed_slice())
    }

    /// Reads a key back from stored bytes.
    ///
    /// # Errors
    /// When the bytes are not exactly one CID.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, PinKeyError> {
        Self::try_from(bytes.to_vec())
    }

    /// Parses the key format used in CRDT deltas: `/` and unpadded upper-case base32 (internals/wire-protocol.md#keys).
    ///
    /// # Errors
    /// When the text has another form or does not hold a CID.
    pub fn from_datastore_key(text: &str) -> Result<Self, PinKeyError> {
        let encoded = text.strip_prefix('/').ok_or(PinKeyError::NotADatastoreKey)?;
        let bytes = data_encoding::BASE32_NOPAD
            .decode(encoded.as_bytes())
            .map_err(|_| PinKeyError::NotADatastoreKey)?;
        Self::try_from(bytes)
    }

    /// Formats the key for use in a CRDT delta.
    pub fn to_datastore_key(&self) -> String {
        let mut text = String::with_capacity(1 + self.0.len() * 8 / 5 + 1);
        text.push('/');
        data_encoding::BASE32_NOPAD.encode_append(&self.0, &mut text);
        text
    }

    /// Returns the binary CID. Pin listings are sorted by these bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the CID.
    pub fn cid(&self) -> Cid {
        // The constructors checked the bytes, so the fallback is never used.
        common_cid::from_bytes(&self.0).or_else(|| Cid::try_from(&*self.0).ok()).unwrap_or_default()
    }
}

/// Like [`PinKey::from_bytes`], without copying the bytes.
impl TryFrom<Vec<u8>> for PinKey {
    type Error = PinKeyError;

    fn try_from(bytes: Vec<u8>) -> Result<Self, PinKeyError> {
        // `Cid::try_from` accepts trailing bytes; a key may not have any.
        let is_cid = common_cid::from_bytes(&bytes).is_some()
            || Cid::try_from(bytes.as_slice()).is_ok_and(|cid| cid.encoded_len() == bytes.len());
        if is_cid { Ok(Self(bytes.into())) } else { Err(PinKeyError::NotACid) }
    }
}

impl AsRef<[u8]> for PinKey {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl std::fmt::Debug for PinKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PinKey({})", self.cid())
    }
}

impl std::fmt::Display for PinKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.cid())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_what_the_general_parser_reads_whole() {
        let numbers = [0, 1, 0x12, 32, 0x55, 64, 65, 0x7f, 0x80];
        let mut keys = 0;
        for choice in 0..numbers.len().pow(4) {
            let start = [0, 1, 2, 3].map(|place| numbers[choice / numbers.len().pow(place) % numbers.len()]);
            for more in [0, 1, 29, 30, 31, 32, 33, 64, 65] {
                let bytes = [start.as_slice(), &vec![7; more]].concat();
                let expected =
                    Cid::try_from(bytes.as_slice()).ok().filter(|cid| cid.encoded_len() == bytes.len());
                assert_eq!(PinKey::from_bytes(&bytes).ok().map(|key| key.cid()), expected, "{bytes:?}");
                keys += usize::from(expected.is_some());
            }
        }
        assert!(keys > 100, "{keys}");
    }

    #[test]
    fn datastore_keys_of_the_wire_protocol() {
        for (cid, key) in [
            (
                "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy",
                "/AFKREIGH2AKISCAILDCQABSYG3DFR6CHU3FGPREGIYMSCK7E7AQA4S52ZY",
            ),
            (
                "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn",
                "/CIQFTFEEHEDF6KLBT32BFAGLXEZL4UWFNWM4LFTLMXQBCERZ6CMLX3Y",
            ),
        ] {
            let parsed = PinKey::from_cid(&cid.parse().unwrap());
            assert_eq!(parsed.to_datastore_key(), key);
            assert_eq!(PinKey::from_datastore_key(key).unwrap(), parsed);
            assert_eq!(parsed.cid().to_string(), cid);
        }
    }

    #[test]
    fn trailing_bytes_and_lower_case_are_refused() {
        let key = PinKey::from_cid(&"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn".parse().unwrap());
        let mut longer = key.as_bytes().to_vec();
        longer.push(0);
        assert_eq!(PinKey::from_bytes(&longer), Err(PinKeyError::NotACid));
        assert!(PinKey::from_datastore_key("AFKQAAA").is_err());
        assert!(PinKey::from_datastore_key("/afkqaaa").is_err());
    }
}
