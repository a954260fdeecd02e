//! Decodes msgpack values with rmp-serde. The types here accept what Go peers accept
//! (internals/wire-protocol.md#msgpack): above all, nil stands for the zero value of every type.

use cid::Cid;
use cid::CidGeneric;
use cluster_core::{Multiaddr, PeerId, UnixMillis};
use serde::{
    Deserialize, Deserializer,
    de::{self, Visitor},
};
use std::{collections::BTreeMap, fmt};

/// Why a value cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum DecodeError {
    #[error("msgpack decode error: the value ends early")]
    Truncated,
    /// `what` has the wrong type or content.
    #[error("msgpack decode error: invalid {what}: {cause}")]
    Invalid { what: &'static str, cause: String },
    /// The required field `what` is missing.
    #[error("msgpack decode error: no {what}")]
    Missing { what: &'static str },
}

fn invalid(what: &'static str, cause: impl ToString) -> DecodeError {
    DecodeError::Invalid { what, cause: cause.to_string() }
}

/// Decodes a value. It must have passed the `Scanner`, whose limits bound the memory that this takes.
pub(super) fn decode<'a, T: Deserialize<'a> + Default>(value: &'a [u8]) -> Result<T, DecodeError> {
    let decoded = rmp_serde::from_slice::<Option<T>>(value);
    decoded.map(Option::unwrap_or_default).map_err(|error| invalid("value", error))
}

/// A string or binary value. Go writes text, CIDs, peer IDs and addresses all alike.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(transparent)]
pub(super) struct Raw<'a>(#[serde(borrow)] Option<&'a [u8]>);

impl<'a> Raw<'a> {
    pub(super) fn bytes(self) -> &'a [u8] {
        self.0.unwrap_or_default()
    }

    /// Returns the text, with invalid UTF-8 replaced.
    pub(super) fn text(self) -> String {
        String::from_utf8_lossy(self.bytes()).into_owned()
    }

    /// Returns the CID; `None` if the value is empty. Bytes after the CID are an error.
    pub(super) fn optional_cid<const S: usize>(self) -> Result<Option<CidGeneric<S>>, DecodeError> {
        let Some(bytes) = self.0.filter(|bytes| !bytes.is_empty()) else { return Ok(None) };
        let cid = CidGeneric::try_from(bytes).map_err(|error| invalid("cid", error))?;
        if cid.to_bytes() == bytes {
            Ok(Some(cid))
        } else {
            Err(invalid("cid", "trailing bytes in data buffer"))
        }
    }

    pub(super) fn cid<const S: usize>(self) -> Result<CidGeneric<S>, DecodeError> {
        self.optional_cid()?.ok_or(DecodeError::Missing { what: "cid" })
    }

    /// Returns the peer ID; `None` if the value is empty.
    pub(super) fn optional_peer(self) -> Result<Option<PeerId>, DecodeError> {
        let bytes = self.0.filter(|bytes| !bytes.is_empty());
        bytes.map(PeerId::from_bytes).transpose().map_err(|error| invalid("peer ID", error))
    }

    pub(super) fn peer(self) -> Result<PeerId, DecodeError> {
        self.optional_peer()?.ok_or(DecodeError::Missing { what: "peer ID" })
    }
}

/// An array of [`Raw`] values.
#[derive(Debug, Default, Deserialize)]
#[serde(transparent)]
pub(super) struct List<'a>(#[serde(borrow)] Option<Vec<Raw<'a>>>);

impl List<'_> {
    pub(super) fn cids(self) -> Result<Vec<Cid>, DecodeError> {
        self.0.into_iter().flatten().map(Raw::cid).collect()
    }

    /// Returns the peer IDs, without empty ones.
    pub(super) fn peers(self) -> Result<Vec<PeerId>, DecodeError> {
        self.0.into_iter().flatten().filter_map(|raw| raw.optional_peer().transpose()).collect()
    }

    /// Returns the addresses, without empty ones and those with unknown protocols.
    pub(super) fn addresses(self) -> Vec<Multiaddr> {
        let known = self.0.into_iter().flatten().flat_map(|raw| Multiaddr::try_from(raw.bytes().to_vec()));
        known.filter(|address| !address.is_empty()).collect()
    }
}

/// A map of [`Raw`] keys and values.
#[derive(Debug, Default, Deserialize)]
#[serde(transparent)]
pub(super) struct Map<'a>(#[serde(borrow)] Option<BTreeMap<Raw<'a>, Raw<'a>>>);

impl Map<'_> {
    pub(super) fn texts(self) -> BTreeMap<String, String> {
        self.0.into_iter().flatten().map(|(key, value)| (key.text(), value.text())).collect()
    }
}

/// A number of any type and width. Unsigned numbers beyond the range of `i64` wrap, as in Go.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct Number(pub(super) i64);

impl Number {
    pub(super) fn unsigned(self) -> u64 {
        self.0 as u64
    }

    /// Returns the nearest `i32`.
    pub(super) fn clamped(self) -> i32 {
        self.0.clamp(i32::MIN.into(), i32::MAX.into()) as i32
    }
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self::default())
    }
}

impl Visitor<'_> for Number {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number")
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(Self(0))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Self, E> {
        Ok(Self(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self, E> {
        Ok(Self(number as i64))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Self, E> {
        Ok(Self(number as i64))
    }
}

/// A time, rounded down to milliseconds; 0 if there is none, or if it is before 1970.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct Time(pub(super) UnixMillis);

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self::default())
    }
}

/// Go writes the bytes of msgpack's timestamp as a string, and also reads the extension.
impl<'de> Visitor<'de> for Time {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a time")
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(Self::default())
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, extension: D) -> Result<Self, D::Error> {
        match <(i8, &[u8])>::deserialize(extension)? {
            (-1, bytes) => self.visit_bytes(bytes),
            _ => Err(de::Error::invalid_type(de::Unexpected::Other("extension"), &self)),
        }
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self, E> {
        self.visit_bytes(text.as_bytes())
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Self, E> {
        let number = |bytes: &[u8]| bytes.iter().fold(0_u64, |n, byte| (n << 8) | u64::from(*byte));
        let (seconds, nanos) = match bytes.len() {
            4 => (number(bytes), 0),
            8 => (number(bytes) & ((1 << 34) - 1), number(bytes) >> 34),
            12 => (number(&bytes[4..]), number(&bytes[..4])),
            length => return Err(E::invalid_length(length, &self)),
        };
        // The seconds are signed but were read as unsigned, so a value above `i64::MAX` means a time before 1970.
        if i64::try_from(seconds).is_err() {
            return Ok(Self::default());
        }
        Ok(Self(UnixMillis(seconds.saturating_mul(1000).saturating_add(nanos / 1_000_000))))
    }
}

#[cfg(test)]
mod tests;
