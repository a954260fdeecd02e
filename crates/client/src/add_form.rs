//! The multipart form that uploads files and folders (reference/rest-api.md#adding-content).

use crate::{AddPiece, EntryAttributes, percent::push_file_name};
use bytes::Bytes;
use futures_core::Stream;
use std::{
    collections::hash_map::RandomState,
    fmt::Write,
    hash::{BuildHasher, Hasher},
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

/// Incrementally encodes a stream of `AddPiece`s as a multipart request body.
pub(crate) struct AddForm<S> {
    /// `None` once the stream has ended or failed.
    pieces: Option<Pin<Box<S>>>,
    boundary: String,
    is_begun: bool,
}

impl<S> AddForm<S> {
    pub(crate) fn new(pieces: S) -> Self {
        // With 192 random bits, the boundary will not occur in the content by accident.
        let random = || RandomState::new().build_hasher().finish();
        let boundary = format!("{:016x}{:016x}{:016x}", random(), random(), random());
        Self { pieces: Some(Box::pin(pieces)), boundary, is_begun: false }
    }

    pub(crate) fn content_type(&self) -> String {
        format!("multipart/form-data; boundary={}", self.boundary)
    }

    /// Returns the boundary and headers that precede the content of a part.
    fn head(&mut self, path: &[u8], kind: &str, attributes: EntryAttributes) -> String {
        let mut head = String::with_capacity(256);
        let line_end = if self.is_begun { "\r\n" } else { "" };
        self.is_begun = true;
        // Writing to a String cannot fail.
        let _ = write!(
            head,
            "{line_end}--{}\r\nContent-Disposition: form-data; name=\"file{}\"; filename=\"",
            self.boundary,
            query(attributes)
        );
        push_file_name(&mut head, path);
        let _ = write!(head, "\"\r\nContent-Type: {kind}\r\n\r\n");
        head
    }

    fn part(&mut self, piece: AddPiece) -> Bytes {
        match piece {
            AddPiece::Bytes(bytes) => bytes,
            AddPiece::File { path, attributes } => {
                self.head(&path, "application/octet-stream", attributes).into()
            }
            AddPiece::Folder { path, attributes } => {
                self.head(&path, "application/x-directory", attributes).into()
            }
            AddPiece::Symlink { path, target, attributes } => {
                let mut part = self.head(&path, "application/symlink", attributes).into_bytes();
                part.extend_from_slice(&target);
                part.into()
            }
        }
    }
}

/// Encodes mode and mtime as a query string to append to the form field name, as in `file?mode=0755`.
fn query(EntryAttributes { mode, mtime }: EntryAttributes) -> String {
    let mut pairs = Vec::new();
    pairs.extend(mode.map(|mode| format!("mode=0{mode:o}")));
    pairs.extend(mtime.map(|(seconds, nanos)| format!("mtime={seconds}&mtime-nsecs={nanos}")));
    if pairs.is_empty() { String::new() } else { format!("?{}", pairs.join("&")) }
}

impl<S: Stream<Item = io::Result<AddPiece>>> Stream for AddForm<S> {
    type Item = io::Result<Bytes>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Bytes>>> {
        let this = &mut *self;
        let Some(pieces) = &mut this.pieces else { return Poll::Ready(None) };
        let piece = ready!(pieces.as_mut().poll_next(cx));
        if !matches!(piece, Some(Ok(_))) {
            this.pieces = None;
        }
        Poll::Ready(Some(match piece {
            Some(Ok(piece)) => Ok(this.part(piece)),
            Some(Err(error)) => Err(error),
            None => {
                let line_end = if this.is_begun { "\r\n" } else { "" };
                Ok(format!("{line_end}--{}--\r\n", this.boundary).into())
            }
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    struct Pieces(std::vec::IntoIter<io::Result<AddPiece>>);

    impl Stream for Pieces {
        type Item = io::Result<AddPiece>;
        fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
            Poll::Ready(self.0.next())
        }
    }

    fn written(pieces: Vec<io::Result<AddPiece>>) -> Result<String, String> {
        let mut form = AddForm::new(Pieces(pieces.into_iter()));
        let boundary = form.boundary.clone();
        assert_eq!(form.content_type(), format!("multipart/form-data; boundary={boundary}"));
        let mut all = Vec::new();
        let mut cx = Context::from_waker(Waker::noop());
        while let Poll::Ready(Some(bytes)) = Pin::new(&mut form).poll_next(&mut cx) {
            all.extend_from_slice(&bytes.map_err(|error| error.to_string())?);
        }
        Ok(String::from_utf8(all).unwrap().replace(&boundary, "b"))
    }

    #[test]
    fn every_piece_is_written_as_servers_read_it() {
        let attributes = EntryAttributes { mode: Some(0o755), mtime: Some((-1, 5)) };
        let plain = EntryAttributes::default();
        let pieces = vec![
            Ok(AddPiece::Folder { path: b"d".to_vec(), attributes }),
            Ok(AddPiece::Symlink { path: b"d/l".to_vec(), target: b"x".to_vec(), attributes: plain }),
            Ok(AddPiece::File { path: b"d/a \"+\xff.txt".to_vec(), attributes: plain }),
            Ok(AddPiece::Bytes(Bytes::from_static(b"1"))),
            Ok(AddPiece::Bytes(Bytes::from_static(b"2"))),
        ];
        assert_eq!(
            written(pieces).unwrap(),
            "--b\r\nContent-Disposition: form-data; name=\"file?mode=0755&mtime=-1&mtime-nsecs=5\"; filename=\"d\"\r\n\
             Content-Type: application/x-directory\r\n\r\n\r\n\
             --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"d%2Fl\"\r\n\
             Content-Type: application/symlink\r\n\r\nx\r\n\
             --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"d%2Fa%20%22%2B%FF.txt\"\r\n\
             Content-Type: application/octet-stream\r\n\r\n12\r\n--b--\r\n"
        );
        assert_eq!(written(Vec::new()).unwrap(), "--b--\r\n");
    }

    #[test]
    fn a_failed_form_has_no_closing_boundary() {
        let failed = written(vec![Err(io::Error::other("gone"))]);
        assert_eq!(failed, Err("gone".to_owned()));
    }
}
