//! The header of one msgpack value.

/// The value begins with the byte 0xc1, which msgpack never uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid msgpack data: a value begins with the reserved byte 0xc1")]
pub(super) struct Reserved;

/// The header of a value, decoded.
#[derive(Debug, Clone, Copy)]
pub(super) struct Head {
    /// The first byte.
    pub(super) marker: u8,
    /// Size of the header, in bytes.
    pub(super) size: usize,
    /// Size in bytes of the payload after the header: a number, a string, or an extension including its type byte.
    /// Excludes the elements of arrays and maps.
    pub(super) body: usize,
    /// Number of values inside: the elements of an array, or the keys and values of a map.
    pub(super) children: u64,
}

impl Head {
    /// Reads a header; `None` if more bytes are needed.
    ///
    /// # Errors
    /// When the first byte is 0xc1, which msgpack never uses.
    pub(super) fn read(bytes: &[u8]) -> Result<Option<Self>, Reserved> {
        let Some(&marker) = bytes.first() else { return Ok(None) };
        let fixed = |body| Ok(Some(Self { marker, size: 1, body, children: 0 }));
        // Markers that imply the value's size return early. All others are followed by a `width`-byte length `n`, and
        // the value has `n * body_each + body_more` payload bytes and `n * children_each` nested values.
        let (width, body_each, body_more, children_each) = match marker {
            0x00..=0x7f | 0xe0..=0xff | 0xc0 | 0xc2 | 0xc3 => return fixed(0),
            0x80..=0x8f => return Ok(Some(Self::container(marker, 1, 2 * u64::from(marker & 0x0f)))),
            0x90..=0x9f => return Ok(Some(Self::container(marker, 1, u64::from(marker & 0x0f)))),
            0xa0..=0xbf => return fixed(usize::from(marker & 0x1f)),
            0xc1 => return Err(Reserved),
            0xcc | 0xd0 => return fixed(1),
            0xcd | 0xd1 => return fixed(2),
            0xca | 0xce | 0xd2 => return fixed(4),
            0xcb | 0xcf | 0xd3 => return fixed(8),
            0xd4..=0xd8 => return fixed(1 + (1 << (marker - 0xd4))),
            0xc4 | 0xd9 => (1, 1, 0, 0),
            0xc5 | 0xda => (2, 1, 0, 0),
            0xc6 | 0xdb => (4, 1, 0, 0),
            0xc7 => (1, 1, 1, 0),
            0xc8 => (2, 1, 1, 0),
            0xc9 => (4, 1, 1, 0),
            0xdc => (2, 0, 0, 1),
            0xdd => (4, 0, 0, 1),
            0xde => (2, 0, 0, 2),
            0xdf => (4, 0, 0, 2),
        };
        let Some(length) = bytes.get(1..=width) else { return Ok(None) };
        let length = length.iter().fold(0_u32, |n, byte| (n << 8) | u32::from(*byte));
        Ok(Some(Self {
            marker,
            size: 1 + width,
            body: (length as usize).saturating_mul(body_each).saturating_add(body_more),
            children: u64::from(length) * children_each,
        }))
    }

    fn container(marker: u8, size: usize, children: u64) -> Self {
        Self { marker, size, body: 0, children }
    }

    pub(super) fn is_nil(&self) -> bool {
        self.marker == 0xc0
    }

    /// Says whether the value is text or bytes, in any encoding.
    pub(super) fn is_raw(&self) -> bool {
        matches!(self.marker, 0xa0..=0xbf | 0xc4..=0xc6 | 0xd9..=0xdb)
    }

    pub(super) fn is_array(&self) -> bool {
        matches!(self.marker, 0x90..=0x9f | 0xdc | 0xdd)
    }

    pub(super) fn is_map(&self) -> bool {
        matches!(self.marker, 0x80..=0x8f | 0xde | 0xdf)
    }

    /// Says whether the value is an extension; its body starts with the type.
    pub(super) fn is_extension(&self) -> bool {
        matches!(self.marker, 0xc7..=0xc9 | 0xd4..=0xd8)
    }
}
