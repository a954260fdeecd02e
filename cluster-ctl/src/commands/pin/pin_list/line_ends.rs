//! Turns the line ends of all systems into line feeds.

use std::io::{self, Read};

/// A reader that gives LF for CR and for CR LF.
pub(super) struct LineEnds<R> {
    input: R,
    is_after_cr: bool,
}

impl<R> LineEnds<R> {
    pub(super) fn new(input: R) -> Self {
        Self { input, is_after_cr: false }
    }
}

impl<R: Read> Read for LineEnds<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.input.read(buffer)?;
            let mut kept = 0;
            for at in 0..count {
                let byte = buffer[at];
                if !(self.is_after_cr && byte == b'\n') {
                    buffer[kept] = if byte == b'\r' { b'\n' } else { byte };
                    kept += 1;
                }
                self.is_after_cr = byte == b'\r';
            }
            // Returning 0 would announce the end of the input.
            if kept > 0 || count == 0 {
                return Ok(kept);
            }
        }
    }
}
