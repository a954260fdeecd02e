//! Incremental decoding of UTF-8 and UTF-16.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Utf8,
    Utf16Le,
    Utf16Be,
}

/// The bytes are not valid in their encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Malformed;

impl Encoding {
    /// Decodes `bytes` and appends them to `text` as UTF-8, stopping at the first invalid sequence. Returns the number
    /// of bytes consumed. An incomplete trailing character is left for the next call, unless `is_last` is set.
    pub(super) fn decode(self, bytes: &[u8], is_last: bool, text: &mut Vec<u8>) -> Result<usize, Malformed> {
        match self {
            Self::Utf8 => decode_utf8(bytes, is_last, text),
            Self::Utf16Le => decode_utf16(bytes, u16::from_le_bytes, is_last, text),
            Self::Utf16Be => decode_utf16(bytes, u16::from_be_bytes, is_last, text),
        }
    }
}

fn decode_utf8(bytes: &[u8], is_last: bool, text: &mut Vec<u8>) -> Result<usize, Malformed> {
    let (taken, is_fine) = match std::str::from_utf8(bytes) {
        Ok(_) => (bytes.len(), true),
        Err(error) => (error.valid_up_to(), error.error_len().is_none() && !is_last),
    };
    text.extend_from_slice(&bytes[..taken]);
    if is_fine { Ok(taken) } else { Err(Malformed) }
}

fn decode_utf16(
    bytes: &[u8],
    unit: fn([u8; 2]) -> u16,
    is_last: bool,
    text: &mut Vec<u8>,
) -> Result<usize, Malformed> {
    let (pairs, _) = bytes.as_chunks::<2>();
    let mut taken = 0;
    for letter in char::decode_utf16(pairs.iter().map(|pair| unit(*pair))) {
        match letter {
            Ok(letter) => {
                text.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                taken += 2 * letter.len_utf16();
            }
            // The chunk ends in the middle of a surrogate pair; wait for the next chunk.
            Err(_) if taken + 2 == 2 * pairs.len() && !is_last => break,
            Err(_) => return Err(Malformed),
        }
    }
    if taken == bytes.len() || !is_last { Ok(taken) } else { Err(Malformed) }
}
