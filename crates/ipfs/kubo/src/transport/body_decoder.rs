//! Finds the data and the end of an HTTP/1.1 body in the bytes of a connection (RFC 9112, sections 6 and 7).

use super::part::{Part, STREAM_ERROR};
use bytes::{Buf, BytesMut};
use httparse::{EMPTY_HEADER, Header, Status};
use std::io;

/// Maximum number of headers, or of trailers, in a response.
pub(super) const MAX_HEADERS: usize = 100;

/// What comes next in the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyDecoder {
    /// This many bytes, which are the rest of the body.
    Length(u64),
    /// All bytes until the daemon closes the connection.
    UntilClosed,
    ChunkSize,
    /// This many bytes of a chunk, then a line break.
    Chunk(u64),
    Trailers,
}

impl BodyDecoder {
    /// Makes the decoder for a response with this status and these headers.
    pub(super) fn new(status: u16, headers: &[Header<'_>]) -> io::Result<Self> {
        if status == 204 || status == 304 {
            return Ok(Self::Length(0));
        }
        if let Some(coding) = value_of(headers, "transfer-encoding") {
            let is_chunked = coding.eq_ignore_ascii_case(b"chunked");
            return if is_chunked { Ok(Self::ChunkSize) } else { Err(invalid("unknown transfer encoding")) };
        }
        let Some(length) = value_of(headers, "content-length") else { return Ok(Self::UntilClosed) };
        let length = str::from_utf8(length).ok().and_then(|length| length.parse().ok());
        length.map(Self::Length).ok_or_else(|| invalid("invalid content length"))
    }

    /// Returns whether the whole body was read, so that the connection can carry another request.
    pub(super) fn is_done(self) -> bool {
        self == Self::Length(0)
    }

    /// Takes the next part from the front of `buffer`; `None` if more bytes are needed.
    pub(super) fn decode(&mut self, buffer: &mut BytesMut) -> io::Result<Option<Part>> {
        loop {
            match self {
                Self::Length(0) => return Ok(Some(Part::End)),
                _ if buffer.is_empty() => return Ok(None),
                Self::UntilClosed => return Ok(Some(Part::Data(buffer.split().freeze()))),
                Self::Chunk(0) => match buffer.get(..2) {
                    None => return Ok(None),
                    Some(b"\r\n") => {
                        buffer.advance(2);
                        *self = Self::ChunkSize;
                    }
                    Some(_) => return Err(invalid("a chunk is longer than its stated size")),
                },
                Self::Length(left) | Self::Chunk(left) => {
                    let count = usize::try_from(*left).map_or(buffer.len(), |left| left.min(buffer.len()));
                    *left -= count as u64;
                    return Ok(Some(Part::Data(buffer.split_to(count).freeze())));
                }
                Self::ChunkSize => {
                    let parsed = httparse::parse_chunk_size(buffer).map_err(invalid)?;
                    let Status::Complete((used, size)) = parsed else { return Ok(None) };
                    buffer.advance(used);
                    *self = if size == 0 { Self::Trailers } else { Self::Chunk(size) };
                }
                Self::Trailers => {
                    let mut room = [EMPTY_HEADER; MAX_HEADERS];
                    let parsed = httparse::parse_headers(buffer, &mut room).map_err(invalid)?;
                    let Status::Complete((used, trailers)) = parsed else { return Ok(None) };
                    let last = Part::last(value_of(trailers, STREAM_ERROR));
                    buffer.advance(used);
                    *self = Self::Length(0);
                    return Ok(Some(last));
                }
            }
        }
    }
}

/// Returns the value of the first header called `name`.
pub(super) fn value_of<'a>(headers: &[Header<'a>], name: &str) -> Option<&'a [u8]> {
    headers.iter().find(|header| header.name.eq_ignore_ascii_case(name)).map(|header| header.value)
}

/// Makes the error for a response that is not valid HTTP.
pub(super) fn invalid(cause: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the response is not valid HTTP: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes `bytes`, which arrive `step` at a time. Returns the data, the last part if there is one, and the bytes
    /// left over.
    fn decoded(header: (&str, &str), bytes: &str, step: usize) -> io::Result<(Vec<u8>, Option<Part>, usize)> {
        let mut decoder = BodyDecoder::new(200, &[Header { name: header.0, value: header.1.as_bytes() }])?;
        let (mut buffer, mut data) = (BytesMut::new(), Vec::new());
        let mut arriving = bytes.as_bytes().chunks(step);
        loop {
            match decoder.decode(&mut buffer)? {
                Some(Part::Data(piece)) => data.extend(piece),
                Some(last) => return Ok((data, Some(last), buffer.len() + arriving.flatten().count())),
                None => match arriving.next() {
                    Some(more) => buffer.extend_from_slice(more),
                    None => return Ok((data, None, buffer.len())),
                },
            }
        }
    }

    const CHUNKED: (&str, &str) = ("Transfer-Encoding", "chunked");

    #[test]
    fn a_body_is_the_same_however_its_bytes_arrive() {
        let gone = || Some(Part::Failed("gone".to_owned()));
        for step in 1..60 {
            for (header, bytes, last, left) in [
                (("Content-Length", "5"), "hello!", Some(Part::End), 1),
                (("Content-Length", "6"), "hello", None, 0),
                (("Server", "any"), "hello", None, 0),
                (CHUNKED, "2\r\nhe\r\n3;x=y\r\nllo\r\n0\r\n\r\n!", Some(Part::End), 1),
                (CHUNKED, "5\r\nhello\r\n0\r\nX-Stream-Error: \r\n\r\n", Some(Part::End), 0),
                (CHUNKED, "5\r\nhello\r\n0\r\nA: b\r\nX-Stream-Error: gone\r\n\r\n", gone(), 0),
                (CHUNKED, "5\r\nhello\r\n0\r\n", None, 0),
            ] {
                assert_eq!(
                    decoded(header, bytes, step).unwrap(),
                    (b"hello".to_vec(), last, left),
                    "{bytes:?}"
                );
            }
        }
    }

    #[test]
    fn invalid_bodies_are_errors() {
        for (header, bytes) in [
            (("Content-Length", "-1"), ""),
            (("Transfer-Encoding", "gzip"), ""),
            (CHUNKED, "x\r\n"),
            (CHUNKED, "fffffffffffffffff\r\n"),
            (CHUNKED, "2\r\nhello\r\n"),
            (CHUNKED, "0\r\nno trailer\r\n\r\n"),
        ] {
            assert!(decoded(header, bytes, 3).is_err(), "{header:?} {bytes:?}");
        }
    }
}
