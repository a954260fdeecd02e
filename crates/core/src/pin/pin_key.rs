//! The key of a pin in the pinset and in every index.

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
        Self(cid.to_bytes().into_boxed_slice())
    }

    /// Reads a key back from stored bytes.
    ///
    /// # Errors
    /// When the bytes are not exactly one CID.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, PinKeyError> {
        let cid = Cid::try_from(bytes).map_err(|_| PinKeyError::NotACid)?;
        // `Cid::try_from` accepts trailing bytes; a key may not have any.
        if cid.encoded_len() != bytes.len() {
            return Err(PinKeyError::NotACid);
        }
        Ok(Self(bytes.into()))
    }

    /// Parses the key format used in CRDT deltas: `/` and unpadded upper-case base32 (reference/wire-protocol.md#keys).
    ///
    /// # Errors
    /// When the text has another form or does not hold a CID.
    pub fn from_datastore_key(text: &str) -> Result<Self, PinKeyError> {
        let encoded = text.strip_prefix('/').ok_or(PinKeyError::NotADatastoreKey)?;
        let bytes = data_encoding::BASE32_NOPAD
            .decode(encoded.as_bytes())
            .map_err(|_| PinKeyError::NotADatastoreKey)?;
        Self::from_bytes(&bytes)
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
        Cid::try_from(&*self.0).unwrap_or_default()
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
