//! A streaming multipart parser. It buffers only the current part's headers or the most recent chunk of input.
//!
//! It is as tolerant as Go IPFS Cluster: it accepts line endings without carriage return, spaces after a boundary, and
//! headers that continue on the next line.
//!
//! `multer` 3.1 cannot replace it. It refuses such line endings and headers, an empty part without a line ending, and
//! content with a line that only begins like the boundary (tests `common_mistakes_of_clients_are_tolerated` and
//! `parts_end_only_at_boundaries`). It also buffers the headers of a part without a limit, so that one upload could
//! take all memory (`the_length_of_heads_is_limited`).

use super::part_head::PartHead;
use bytes::{Buf, Bytes, BytesMut};
use http::{HeaderMap, header};
use memchr::memmem::Finder;

/// Maximum size of a part's headers, in bytes. Enough for a 4,096-byte path that is fully percent-encoded and sent
/// twice.
const HEAD_LIMIT: usize = 64 << 10;

/// A parser event. Each part yields `Part`, any number of `Data`, and `PartEnd`. `End` follows the last part.
#[derive(Debug, PartialEq, Eq)]
pub enum MultipartEvent {
    /// The headers of the next part.
    Part(PartHead),
    /// The next bytes of the part's content.
    Data(Bytes),
    /// The end of the part's content.
    PartEnd,
    /// The end of the body, after the last part.
    End,
}

/// Why a multipart body cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum MultipartError {
    #[error("request Content-Type isn't multipart/form-data")]
    NotMultipart,
    #[error("no multipart boundary param in Content-Type")]
    NoBoundary,
    #[error("the headers of one part of the multipart upload are longer than {HEAD_LIMIT} bytes")]
    LongHead,
    #[error(
        "malformed multipart upload: its first {HEAD_LIMIT} bytes do not have the boundary that Content-Type names"
    )]
    NoPart,
    #[error("malformed multipart upload: a boundary line has extra text")]
    Boundary,
    #[error("the multipart upload is incomplete: its closing boundary is missing")]
    Truncated,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Before the first boundary, after so many bytes.
    Preamble(usize),
    /// Directly after a boundary, before the end of its line.
    Line {
        is_first: bool,
    },
    Head,
    /// Before the first byte of a part's content.
    Start,
    Data,
    End,
}

/// The parser. Add bytes with [`Multipart::push`], and get events with [`Multipart::next_event`].
#[derive(Debug)]
pub struct Multipart {
    /// Searches for the end of a part: a newline, `--` and the boundary. The newline is `\n`, or `\r\n` if the first
    /// boundary line turns out to end in CRLF.
    delimiter: Finder<'static>,
    buffer: Bytes,
    state: State,
}

impl Multipart {
    /// Creates a parser for the body of a request, given its headers.
    pub fn of(headers: &HeaderMap) -> Result<Self, MultipartError> {
        let value = headers.get(header::CONTENT_TYPE).map_or(&b""[..], |value| value.as_bytes());
        let kind = value.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
        if ![&b"multipart/form-data"[..], b"multipart/mixed"].iter().any(|k| k.eq_ignore_ascii_case(kind)) {
            return Err(MultipartError::NotMultipart);
        }
        let parameters = super::parameters::parameters(value);
        match parameters.into_iter().find(|(name, _)| name == "boundary") {
            Some((_, boundary)) if !boundary.is_empty() => Ok(Self::new(&boundary)),
            _ => Err(MultipartError::NoBoundary),
        }
    }

    pub(crate) fn new(boundary: &[u8]) -> Self {
        // Seed the buffer with a newline, so that the delimiter also matches a boundary at the very start of the body.
        let buffer = Bytes::from_static(b"\n");
        Self { delimiter: delimiter(b"\n", boundary), buffer, state: State::Preamble(0) }
    }

    /// Appends the next bytes of the body.
    pub fn push(&mut self, bytes: Bytes) {
        if self.state == State::End {
            return;
        }
        // Inside a large file the buffer is nearly always empty, so that its content is not copied.
        if self.buffer.is_empty() {
            self.buffer = bytes;
        } else {
            let mut joined = BytesMut::from(std::mem::take(&mut self.buffer));
            joined.extend_from_slice(&bytes);
            self.buffer = joined.freeze();
        }
    }

    /// Returns the next event; `None` if more bytes are needed.
    pub fn next_event(&mut self) -> Result<Option<MultipartEvent>, MultipartError> {
        loop {
            match self.state {
                State::Preamble(skipped) => match self.find_delimiter() {
                    Found::At(more) | Found::Not { free: more } if skipped + more > HEAD_LIMIT => {
                        return Err(MultipartError::NoPart);
                    }
                    Found::At(at) => {
                        self.buffer.advance(at + self.delimiter.needle().len());
                        self.state = State::Line { is_first: true };
                    }
                    Found::Not { free } => {
                        self.buffer.advance(free);
                        self.state = State::Preamble(skipped + free);
                        return Ok(None);
                    }
                },
                State::Line { is_first } => {
                    if !self.skip_line(is_first)? {
                        return Ok(None);
                    }
                }
                State::Head => return self.head(),
                State::Start => match self.is_empty_part() {
                    Some(true) => return Ok(Some(MultipartEvent::PartEnd)),
                    Some(false) => self.state = State::Data,
                    None => return Ok(None),
                },
                State::Data => match self.find_delimiter() {
                    Found::At(0) => {
                        self.buffer.advance(self.delimiter.needle().len());
                        self.state = State::Line { is_first: false };
                        return Ok(Some(MultipartEvent::PartEnd));
                    }
                    Found::Not { free: 0 } => return Ok(None),
                    Found::At(free) | Found::Not { free } => {
                        return Ok(Some(MultipartEvent::Data(self.buffer.split_to(free))));
                    }
                },
                State::End => return Ok(Some(MultipartEvent::End)),
            }
        }
    }

    /// Finds the next delimiter. Only a space, a line ending or `--` may follow it; otherwise the bytes are content.
    fn find_delimiter(&self) -> Found {
        let needle = self.delimiter.needle();
        let mut from = 0;
        while let Some(at) = self.delimiter.find(&self.buffer[from..]).map(|at| from + at) {
            match ends_boundary(&self.buffer[at + needle.len()..]) {
                Some(true) => return Found::At(at),
                None => return Found::Not { free: at },
                Some(false) => from = at + 1,
            }
        }
        // The buffer may end in an incomplete delimiter. Hold those bytes back until more data arrives.
        let tail = self.buffer.len().saturating_sub(needle.len() - 1).max(from);
        let free = (tail..self.buffer.len()).find(|at| needle.starts_with(&self.buffer[*at..]));
        Found::Not { free: free.unwrap_or(self.buffer.len()) }
    }

    /// Returns whether the next boundary directly follows the head of a part. Some clients send empty parts like this,
    /// without a line ending before the boundary. `None` if more bytes are needed.
    fn is_empty_part(&mut self) -> Option<bool> {
        let needle = self.delimiter.needle();
        let boundary = &needle[needle.iter().position(|byte| *byte == b'-').unwrap_or_default()..];
        let seen = self.buffer.len().min(boundary.len());
        if self.buffer[..seen] != boundary[..seen] {
            return Some(false);
        }
        let is_empty = seen == boundary.len() && ends_boundary(&self.buffer[seen..])?;
        if seen < boundary.len() {
            return None;
        }
        if is_empty {
            self.buffer.advance(seen);
            self.state = State::Line { is_first: false };
        }
        Some(is_empty)
    }

    /// Reads the rest of the line after a boundary. Returns `false` if more bytes are needed.
    fn skip_line(&mut self, is_first: bool) -> Result<bool, MultipartError> {
        if self.buffer.starts_with(b"--") {
            self.state = State::End;
            self.buffer.clear();
            return Ok(true);
        }
        let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') else {
            let is_long = self.buffer.len() > HEAD_LIMIT;
            return if is_long { Err(MultipartError::Boundary) } else { Ok(false) };
        };
        let line = self.buffer.split_to(end + 1);
        if !line.trim_ascii().is_empty() {
            return Err(MultipartError::Boundary);
        }
        if is_first && line.ends_with(b"\r\n") {
            let boundary = self.delimiter.needle()[b"\n--".len()..].to_vec();
            self.delimiter = delimiter(b"\r\n", &boundary);
        }
        self.state = State::Head;
        Ok(true)
    }

    fn head(&mut self) -> Result<Option<MultipartEvent>, MultipartError> {
        let seen = &self.buffer[..self.buffer.len().min(HEAD_LIMIT)];
        let mut start = 0;
        let end = seen.iter().enumerate().filter(|(_, byte)| **byte == b'\n').find_map(|(at, _)| {
            let line = &seen[start..at];
            start = at + 1;
            matches!(line, b"" | b"\r").then_some(start)
        });
        match end {
            Some(end) => {
                let head = self.buffer.split_to(end);
                self.state = State::Start;
                Ok(Some(MultipartEvent::Part(PartHead::parse(&head))))
            }
            None if self.buffer.len() >= HEAD_LIMIT => Err(MultipartError::LongHead),
            None => Ok(None),
        }
    }
}

enum Found {
    At(usize),
    /// No delimiter was found. The first `free` bytes cannot belong to a delimiter and are safe to consume.
    Not {
        free: usize,
    },
}

/// Checks the bytes following a delimiter match to tell a real boundary from content. `None` if more bytes are needed.
fn ends_boundary(after: &[u8]) -> Option<bool> {
    match after {
        [b' ' | b'\t' | b'\r' | b'\n', ..] | [b'-', b'-', ..] => Some(true),
        [] | [b'-'] => None,
        _ => Some(false),
    }
}

fn delimiter(line_end: &[u8], boundary: &[u8]) -> Finder<'static> {
    Finder::new(&[line_end, b"--", boundary].concat()).into_owned()
}

/// Path and content of each part of a form.
#[cfg(any(test, feature = "fuzzing"))]
type Parts = Vec<(Vec<u8>, Vec<u8>)>;

/// Reads a whole form whose boundary is `b`, in pieces of `size` bytes. For tests and the fuzzer.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn read_form(form: &[u8], size: usize) -> Result<Parts, String> {
    let mut reader = Multipart::new(b"b");
    let mut parts = Parts::new();
    for piece in form.chunks(size.max(1)) {
        reader.push(Bytes::copy_from_slice(piece));
        while let Some(event) = reader.next_event().map_err(|error| error.to_string())? {
            match event {
                MultipartEvent::Part(head) => parts.push((head.path, Vec::new())),
                MultipartEvent::Data(bytes) => {
                    parts.last_mut().into_iter().for_each(|(_, all)| all.extend_from_slice(&bytes));
                }
                MultipartEvent::PartEnd => {}
                MultipartEvent::End => return Ok(parts),
            }
        }
    }
    Err("it ends too early".to_owned())
}

#[cfg(test)]
mod tests;
