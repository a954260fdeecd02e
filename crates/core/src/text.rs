//! Reads text files as editors save them: in UTF-8 or UTF-16, with or without a byte-order mark.
//!
//! Legacy code pages cannot be detected reliably, so such files are rejected with an error that explains how to convert
//! them.

mod encoding;
mod escaping;
mod reader;

pub use escaping::{is_command, plain};
pub use reader::TextReader;

use encoding::Encoding;
use std::borrow::Cow;

/// A text decoding error. The messages never quote the input, which may contain secrets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// The text is not UTF-8, and no byte-order mark names another encoding.
    #[error(
        "line {line} is not in UTF-8: save the file as UTF-8, or convert it, for example with \
         `iconv -f WINDOWS-1252 -t UTF-8`"
    )]
    CodePage {
        /// The first line that is not in UTF-8, counted from 1.
        line: u64,
    },
    /// The text has a NUL, which no format that is read here allows.
    #[error(
        "line {line} has a NUL character, as if UTF-16 was appended to UTF-8: save the whole file as UTF-8"
    )]
    Nul {
        /// The first such line, counted from 1.
        line: u64,
    },
    /// The text is UTF-16 with an incomplete character.
    #[error("the file contains invalid UTF-16: save it again, preferably as UTF-8")]
    DamagedUtf16,
    /// The text is UTF-32, which is not supported.
    #[error("the UTF-32 encoding is not supported: save the file as UTF-8")]
    Utf32,
    /// The file is compressed.
    #[error("the file is compressed by gzip: unpack it first")]
    Gzip,
}

/// Decodes a file's entire contents, stripping the byte-order mark if there is one.
///
/// # Errors
/// When the bytes are not text in a supported encoding.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let text = to_utf8(bytes)?;
    match text.split_once('\0') {
        Some((before, _)) => Err(NotText::Nul { line: 1 + line_ends(before.as_bytes()) }),
        None => Ok(text),
    }
}

fn to_utf8(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (encoding, mark) = recognise(bytes)?;
    let bytes = bytes.get(mark..).unwrap_or_default();
    if encoding == Encoding::Utf8 {
        return match std::str::from_utf8(bytes) {
            Ok(text) => Ok(Cow::Borrowed(text)),
            Err(error) => Err(NotText::CodePage { line: 1 + line_ends(&bytes[..error.valid_up_to()]) }),
        };
    }
    let mut text = Vec::with_capacity(bytes.len() / 2);
    encoding.decode(bytes, true, &mut text).map_err(|_| NotText::DamagedUtf16)?;
    String::from_utf8(text).map(Cow::Owned).map_err(|_| NotText::DamagedUtf16)
}

/// Like [`decode`], but keeps NULs, and replaces the letters of a legacy code page. For files in which only ASCII matters.
///
/// # Errors
/// When the bytes are not text at all.
pub fn decode_lossy(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    match to_utf8(bytes) {
        Err(NotText::CodePage { .. }) => Ok(String::from_utf8_lossy(bytes)),
        decoded => decoded,
    }
}

/// Recognises the encoding by the first bytes. Also returns the length of the byte-order mark.
fn recognise(start: &[u8]) -> Result<(Encoding, usize), NotText> {
    match start {
        [0x1f, 0x8b, ..] => Err(NotText::Gzip),
        [0xff, 0xfe, 0, 0, ..]
        | [0, 0, 0xfe, 0xff, ..]
        | [1..=0xff, 0, 0, 0, ..]
        | [0, 0, 0, 1..=0xff, ..] => Err(NotText::Utf32),
        // No byte-order mark. All formats read here begin with an ASCII character and contain no NUL, so a zero byte
        // means UTF-16.
        [1..=0xff, 0, ..] => Ok((Encoding::Utf16Le, 0)),
        [0, 1..=0xff, ..] => Ok((Encoding::Utf16Be, 0)),
        [0xff, 0xfe, ..] => Ok((Encoding::Utf16Le, 2)),
        [0xfe, 0xff, ..] => Ok((Encoding::Utf16Be, 2)),
        [0xef, 0xbb, 0xbf, ..] => Ok((Encoding::Utf8, 3)),
        _ => Ok((Encoding::Utf8, 0)),
    }
}

fn line_ends(bytes: &[u8]) -> u64 {
    bytes.iter().map(|byte| u64::from(*byte == b'\n')).sum()
}

#[cfg(test)]
mod tests;
