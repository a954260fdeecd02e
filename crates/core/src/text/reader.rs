//! Decodes a text piece by piece, so that the whole text need not fit into memory.

use super::NotText;
use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};
use std::io::{self, Read};

/// Turns UTF-16 into UTF-8, and drops a byte-order mark. Other bytes pass unchanged.
pub(super) fn to_utf8<R: Read>(input: R) -> DecodeReaderBytes<R, Vec<u8>> {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// Finds the first line that is no text.
#[derive(Debug, Default)]
pub(super) struct Checker {
    line_ends: u64,
    /// The beginning of a character that the next piece ends.
    unfinished: Vec<u8>,
}

impl Checker {
    pub(super) fn check(&mut self, piece: &[u8], is_last: bool) -> Result<(), NotText> {
        self.unfinished.extend_from_slice(piece);
        let bytes = &self.unfinished;
        let line_ends = |end: usize| bytes[..end].iter().map(|byte| u64::from(*byte == b'\n')).sum::<u64>();
        let line_at = |place| self.line_ends + line_ends(place) + 1;
        if let Some(place) = bytes.iter().position(|byte| *byte == 0) {
            return Err(NotText::Nul { line: line_at(place) });
        }
        let checked = match str::from_utf8(bytes) {
            Ok(_) => bytes.len(),
            Err(error) if error.error_len().is_none() && !is_last => error.valid_up_to(),
            Err(error) => return Err(NotText::CodePage { line: line_at(error.valid_up_to()) }),
        };
        self.line_ends += line_ends(checked);
        self.unfinished.drain(..checked);
        Ok(())
    }
}

/// A streaming version of [`decode`](super::decode). A read fails with [`NotText`].
#[derive(Debug)]
pub struct TextReader<R> {
    input: DecodeReaderBytes<R, Vec<u8>>,
    checker: Checker,
}

impl<R: Read> TextReader<R> {
    /// Creates a reader that decodes `input` to UTF-8.
    pub fn new(input: R) -> Self {
        Self { input: to_utf8(input), checker: Checker::default() }
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        let checked = self.checker.check(&buffer[..count], count == 0 && !buffer.is_empty());
        checked.map(|()| count).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }
}
