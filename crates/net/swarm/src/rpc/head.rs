//! The header of one msgpack value.

use rmp::Marker;

/// The header of a value, decoded.
#[derive(Debug, Clone, Copy)]
pub(super) struct Head {
    pub(super) marker: Marker,
    /// Size of the value in bytes, without the values inside.
    pub(super) size: usize,
    /// Number of values inside: the elements of an array, or the keys and values of a map.
    pub(super) children: u64,
}

impl Head {
    /// Reads a header; `None` if more bytes are needed.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let marker = Marker::from_u8(*bytes.first()?);
        let length = |width: usize| {
            Some(bytes.get(1..=width)?.iter().fold(0_u64, |n, byte| (n << 8) | u64::from(*byte)))
        };
        let (header, body, children) = match marker {
            Marker::FixPos(_) | Marker::FixNeg(_) => (1, 0, 0),
            Marker::Null | Marker::True | Marker::False | Marker::Reserved => (1, 0, 0),
            Marker::U8 | Marker::I8 => (1, 1, 0),
            Marker::U16 | Marker::I16 => (1, 2, 0),
            Marker::U32 | Marker::I32 | Marker::F32 => (1, 4, 0),
            Marker::U64 | Marker::I64 | Marker::F64 => (1, 8, 0),
            Marker::FixStr(length) => (1, length.into(), 0),
            Marker::Str8 | Marker::Bin8 => (2, length(1)?, 0),
            Marker::Str16 | Marker::Bin16 => (3, length(2)?, 0),
            Marker::Str32 | Marker::Bin32 => (5, length(4)?, 0),
            Marker::FixExt1 => (2, 1, 0),
            Marker::FixExt2 => (2, 2, 0),
            Marker::FixExt4 => (2, 4, 0),
            Marker::FixExt8 => (2, 8, 0),
            Marker::FixExt16 => (2, 16, 0),
            Marker::Ext8 => (3, length(1)?, 0),
            Marker::Ext16 => (4, length(2)?, 0),
            Marker::Ext32 => (6, length(4)?, 0),
            Marker::FixArray(length) => (1, 0, length.into()),
            Marker::Array16 => (3, 0, length(2)?),
            Marker::Array32 => (5, 0, length(4)?),
            Marker::FixMap(length) => (1, 0, 2 * u64::from(length)),
            Marker::Map16 => (3, 0, 2 * length(2)?),
            Marker::Map32 => (5, 0, 2 * length(4)?),
        };
        Some(Self { marker, size: usize::try_from(header + body).unwrap_or(usize::MAX), children })
    }

    /// Says whether the value can be the key of a map: text or bytes in any encoding, or nil.
    pub(super) fn is_key(&self) -> bool {
        use Marker::{Bin8, Bin16, Bin32, FixStr, Null, Str8, Str16, Str32};
        matches!(self.marker, FixStr(_) | Str8 | Str16 | Str32 | Bin8 | Bin16 | Bin32 | Null)
    }

    pub(super) fn is_map(&self) -> bool {
        matches!(self.marker, Marker::FixMap(_) | Marker::Map16 | Marker::Map32)
    }
}
