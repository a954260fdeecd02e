//! Reads the text files that users bring: UTF-8, or UTF-16 with a byte-order mark. Nothing is guessed.

mod escaping;
mod reader;

pub use escaping::{is_command, plain};
pub use reader::TextReader;

use reader::Checker;
use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

/// Why bytes are no text. The messages never quote the input, which may contain secrets.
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
        "line {line} has a NUL character, as in UTF-32, in UTF-16 that was appended or has no byte-order mark, or in a \
         compressed file: save the whole file as UTF-8"
    )]
    Nul {
        /// The first such line, counted from 1.
        line: u64,
    },
}

/// Decodes a whole file.
///
/// # Errors
/// When the bytes are no text.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let text = transcode(bytes);
    Checker::default().check(&text, true)?;
    Ok(String::from_utf8_lossy_owned(text))
}

/// Like [`decode`], but replaces the letters of a legacy code page. For files in which only ASCII matters.
///
/// # Errors
/// When the bytes have a NUL.
pub fn decode_lossy(bytes: &[u8]) -> Result<String, NotText> {
    let text = String::from_utf8_lossy_owned(transcode(bytes));
    Checker::default().check(text.as_bytes(), true).map(|()| text)
}

/// Reads and [decodes](decode) a file.
///
/// # Errors
/// When it cannot be read, or is no text.
pub fn read(path: &Path) -> io::Result<String> {
    io::read_to_string(TextReader::new(File::open(path)?))
}

fn transcode(bytes: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(bytes.len());
    // Reading a slice cannot fail.
    _ = reader::to_utf8(bytes).read_to_end(&mut text);
    text
}

#[cfg(test)]
mod tests;
