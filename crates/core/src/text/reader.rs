//! Decodes a text piece by piece, so that the whole text need not fit into memory.

use super::{NotText, encoding::Encoding, line_ends, recognise};
use std::io::{self, Read};

/// Bytes read at a time.
const CHUNK: usize = 64 * 1024;

/// Bytes needed to recognise the encoding.
const START: usize = 4;

/// A streaming version of [`decode`](super::decode): converts any supported encoding to UTF-8 in constant memory. On
/// invalid input, yields the valid prefix first and then the error.
pub struct TextReader<R> {
    input: R,
    encoding: Option<Encoding>,
    /// The input buffer. `raw[..filled]` has been read but not decoded yet.
    raw: Vec<u8>,
    filled: usize,
    /// The decoded text. `text[..given]` has already been returned to the caller.
    text: Vec<u8>,
    given: usize,
    lines: u64,
    end: Option<Result<(), NotText>>,
}

impl<R: Read> TextReader<R> {
    /// Creates a reader that decodes `input` to UTF-8.
    pub fn new(input: R) -> Self {
        let (raw, text) = (vec![0; CHUNK], Vec::new());
        Self { input, encoding: None, raw, filled: 0, text, given: 0, lines: 0, end: None }
    }

    /// Reads and decodes one chunk of input.
    fn fill(&mut self) -> io::Result<()> {
        let count = self.input.read(&mut self.raw[self.filled..])?;
        self.filled += count;
        let is_last = count == 0;
        if self.encoding.is_none() && self.filled < START && !is_last {
            return Ok(());
        }
        if let Err(error) = self.decode(is_last) {
            self.end = Some(Err(error));
        } else if is_last {
            self.end = Some(Ok(()));
        }
        Ok(())
    }

    fn decode(&mut self, is_last: bool) -> Result<(), NotText> {
        let mut begin = 0;
        let encoding = match self.encoding {
            Some(encoding) => encoding,
            None => {
                let (encoding, mark) = recognise(&self.raw[..self.filled])?;
                begin = mark;
                *self.encoding.insert(encoding)
            }
        };
        self.text.clear();
        self.given = 0;
        let result = encoding.decode(&self.raw[begin..self.filled], is_last, &mut self.text);
        self.lines += line_ends(&self.text);
        match result {
            Ok(taken) => {
                self.raw.copy_within(begin + taken..self.filled, 0);
                self.filled -= begin + taken;
                Ok(())
            }
            Err(_) if encoding == Encoding::Utf8 => Err(NotText::CodePage { line: self.lines + 1 }),
            Err(_) => Err(NotText::DamagedUtf16),
        }
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.given == self.text.len() {
            match self.end {
                None => self.fill()?,
                Some(Ok(())) => return Ok(0),
                Some(Err(error)) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
            }
        }
        let count = (&self.text[self.given..]).read(buffer)?;
        self.given += count;
        Ok(count)
    }
}

impl<R> std::fmt::Debug for TextReader<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TextReader").field("lines", &self.lines).finish_non_exhaustive()
    }
}
