//! Finds the frames in the bytes that yamux reads or writes.

/// A header has a version (1 byte), a type (1), flags (2), a stream ID (4) and a length (4), all big-endian.
const HEADER: usize = 12;

/// The two types of frames that belong to a stream. Only a data frame has a body.
const DATA: u8 = 0;
const WINDOW_UPDATE: u8 = 1;

/// The place of the byte that holds all flags in use.
const FLAGS: usize = 3;
/// The flag that says that the sender has written everything.
const FIN: u8 = 4;
/// The flag that resets a stream.
const RST: u8 = 8;

/// The header of a frame.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Header(pub(super) [u8; HEADER]);

impl Header {
    /// Returns the ID of the stream that this frame closes, if it closes one.
    pub(super) fn closed_stream(&self) -> Option<u32> {
        self.stream().filter(|_| self.0[FLAGS] & (FIN | RST) == FIN)
    }

    /// Returns the ID of the stream that this frame resets, if it resets one.
    pub(super) fn reset_stream(&self) -> Option<u32> {
        self.stream().filter(|_| self.0[FLAGS] & RST != 0)
    }

    /// Makes a frame that closes its stream reset it instead.
    pub(super) fn into_reset(mut self) -> Self {
        self.0[FLAGS] = self.0[FLAGS] & !FIN | RST;
        self
    }

    fn stream(&self) -> Option<u32> {
        let [_, kind, _, _, a, b, c, d, ..] = self.0;
        matches!(kind, DATA | WINDOW_UPDATE).then(|| u32::from_be_bytes([a, b, c, d]))
    }

    fn body_length(&self) -> usize {
        let [_, kind, .., a, b, c, d] = self.0;
        if kind == DATA { u32::from_be_bytes([a, b, c, d]) as usize } else { 0 }
    }
}

/// Follows the frames of one direction of a connection.
#[derive(Debug, Default)]
pub(super) struct Frames {
    header: Header,
    passed: usize,
}

impl Frames {
    /// Returns how many bytes of the current frame have passed: 0 between two frames.
    pub(super) fn passed(&self) -> usize {
        self.passed
    }

    /// Follows the next bytes, and calls `on_frame` for each frame that ends within them.
    pub(super) fn advance(&mut self, mut bytes: &[u8], mut on_frame: impl FnMut(Header)) {
        while !bytes.is_empty() {
            let count = bytes.len().min(self.missing());
            if self.passed < HEADER {
                self.header.0[self.passed..][..count].copy_from_slice(&bytes[..count]);
            }
            self.passed += count;
            bytes = &bytes[count..];
            if self.missing() == 0 {
                self.passed = 0;
                on_frame(self.header);
            }
        }
    }

    /// Returns how many bytes of the header are missing or, once it is whole, of the body.
    fn missing(&self) -> usize {
        match self.passed.checked_sub(HEADER) {
            None => HEADER - self.passed,
            Some(of_body) => self.header.body_length() - of_body,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_frame_with_fin_closes_a_stream_however_the_bytes_are_split() {
        let frame = |kind, flags, id, length: u8, body: &[u8]| {
            [&[0, kind, 0, flags, 0, 0, 1, id, 0, 0, 0, length], body].concat()
        };
        let ping = 2;
        let bytes = [
            frame(DATA, 0, 0, 12, &frame(DATA, FIN, 1, 0, b"")),
            frame(WINDOW_UPDATE, FIN, 2, 200, b""),
            frame(ping, FIN, 3, 200, b""),
            frame(DATA, FIN | RST, 4, 0, b""),
            frame(DATA, FIN, 5, 3, b"end"),
            frame(DATA, FIN, 6, 4, b"cut"),
        ]
        .concat();
        for size in 1..=bytes.len() {
            let mut frames = Frames::default();
            let mut closed = Vec::new();
            for piece in bytes.chunks(size) {
                frames.advance(piece, |header| closed.extend(header.closed_stream()));
            }
            assert_eq!((closed, frames.passed()), (vec![256 + 2, 256 + 5], HEADER + 3), "pieces of {size}");
        }
    }
}
