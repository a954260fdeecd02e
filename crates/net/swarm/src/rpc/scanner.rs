//! Finds the end of a msgpack value in bytes that arrive in pieces.
//!
//! rmp's `MessageLen` does that too, but it cannot limit the elements of all arrays and maps together, and they decide how
//! much memory decoding takes. It also keeps waiting for the rest of a value that a Go peer refuses at its first key. The
//! test `limits_apply_as_soon_as_a_header_arrives` shows both.

use super::{
    head::Head,
    limits::{Limits, MAX_DEPTH},
};
use rmp::Marker;

/// Why bytes are not an acceptable msgpack value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum ScanError {
    /// A byte that msgpack does not use.
    #[error("invalid byte descriptor: 0xc1 starts no msgpack value")]
    Reserved,
    /// A map key is not a string, which no valid peer sends. Reported immediately, because the rest of the value may
    /// never arrive.
    #[error("invalid byte descriptor for decoding bytes, got: {found:#04x}")]
    Key {
        /// First byte of the key.
        found: u8,
    },
    /// Too many arrays and maps inside each other.
    #[error("the RPC message is nested deeper than the limit of {MAX_DEPTH} levels")]
    TooDeep,
    /// More bytes than the limit.
    #[error("a value in the RPC message is larger than {max} bytes")]
    TooLarge { max: usize },
    /// The total number of array and map elements exceeds the limit.
    #[error("the RPC message has more than {max} elements in its arrays and maps")]
    TooMany { max: usize },
}

/// Finds the end of a value whose bytes arrive in pieces. Remembers how far it has come, so that it reads no byte
/// twice.
#[derive(Debug, Default)]
pub(super) struct Scanner {
    /// Offset of the next header. May point past the end of the input while a string is still arriving.
    at: usize,
    /// For each open array or map, how many values are still to be read.
    open: [u64; MAX_DEPTH],
    depth: usize,
    /// One bit for each open array or map: 1 if it is a map.
    maps: u32,
    elements: u64,
    /// Whether all headers have been scanned, so that only the last header's payload can still be missing.
    all_seen: bool,
}

impl Scanner {
    /// Continues to scan a value. Returns its length if it is complete, and is then ready for the next value; returns
    /// `None` if more bytes are needed. `bytes` must begin where the value does, and may only grow from call to call.
    ///
    /// # Errors
    /// When the bytes are not msgpack or exceed the limits. The error comes as soon as a header announces too much.
    pub(super) fn advance(&mut self, bytes: &[u8], limits: Limits) -> Result<Option<usize>, ScanError> {
        while !self.all_seen {
            let Some(head) = bytes.get(self.at..).and_then(Head::read) else { return Ok(None) };
            if head.marker == Marker::Reserved {
                return Err(ScanError::Reserved);
            }
            if self.expects_key() && !head.is_key() {
                return Err(ScanError::Key { found: head.marker.to_u8() });
            }
            self.at = self.at.saturating_add(head.size);
            self.elements = self.elements.saturating_add(head.children);
            if self.elements > limits.elements as u64 {
                return Err(ScanError::TooMany { max: limits.elements });
            }
            // The elements that this header announces are still to come, and each takes at least one byte.
            if (self.at as u64).saturating_add(head.children) > limits.bytes as u64 {
                return Err(ScanError::TooLarge { max: limits.bytes });
            }
            if head.children > 0 {
                *self.open.get_mut(self.depth).ok_or(ScanError::TooDeep)? = head.children;
                let bit = 1 << self.depth;
                self.maps = if head.is_map() { self.maps | bit } else { self.maps & !bit };
                self.depth += 1;
            } else {
                self.close();
            }
        }
        if bytes.len() < self.at {
            return Ok(None);
        }
        let length = self.at;
        *self = Self::default();
        Ok(Some(length))
    }

    /// Says whether the next value is the key of a map. In a map, keys and values alternate, so a key is next if an
    /// even number of them is still to be read.
    fn expects_key(&self) -> bool {
        self.depth > 0
            && self.maps & (1 << (self.depth - 1)) != 0
            && self.open[self.depth - 1].is_multiple_of(2)
    }

    /// Marks the current value as complete, along with any enclosing arrays and maps that it finishes.
    fn close(&mut self) {
        while self.depth > 0 {
            let left = &mut self.open[self.depth - 1];
            *left -= 1;
            if *left > 0 {
                return;
            }
            self.depth -= 1;
        }
        self.all_seen = true;
    }
}

/// Splits `bytes` into the complete values with which they begin.
#[cfg(any(test, feature = "fuzzing"))]
pub(super) fn split(mut bytes: &[u8]) -> Vec<&[u8]> {
    let next = || bytes.split_off(..Scanner::default().advance(bytes, Limits::GARBAGE).ok()??);
    std::iter::from_fn(next).collect()
}

#[cfg(test)]
mod tests;
