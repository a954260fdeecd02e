//! Finds the chunk boundaries in a file.

mod buzhash;
mod parse;
mod rabin;
mod scan;

pub use parse::ChunkerError;

/// Maximum block size in bytes, as imposed by bitswap.
pub const MAX_BLOCK: usize = 2 << 20;
/// Maximum chunk size in bytes, which leaves room in the block for the dag-pb and UnixFS framing.
pub const MAX_CHUNK: usize = MAX_BLOCK - 256;

/// A chunking algorithm and its parameters. Parsed from the syntax of `ipfs add --chunker`, as in
/// `"rabin-16-1024-4096".parse()`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Chunker(Kind);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Fixed-size chunks.
    Size(usize),
    /// Content-defined chunking with Rabin fingerprints.
    Rabin { min: usize, average: usize, max: usize },
    /// Content-defined chunking with Buzhash, which is faster than Rabin.
    Buzhash,
}

impl Default for Chunker {
    /// Returns fixed-size chunking at 256 KiB, the default of `ipfs add`.
    fn default() -> Self {
        Self(Kind::Size(256 << 10))
    }
}

impl Chunker {
    /// Returns the length of the longest possible chunk.
    pub fn longest(self) -> usize {
        match self.0 {
            Kind::Size(size) => size,
            Kind::Rabin { max, .. } => max,
            Kind::Buzhash => buzhash::MAX,
        }
    }

    /// Returns whether this is a fixed-size chunker rather than a content-defined one.
    pub(crate) fn is_fixed(self) -> bool {
        matches!(self.0, Kind::Size(_))
    }

    /// Returns the length of the first chunk in `data`, or `None` if more data is needed to find the chunk's end.
    ///
    /// At the end of the file, `None` means that all of `data` is the last chunk. `scanned` says how far earlier calls
    /// have searched; it must be 0 at the start of each chunk.
    pub fn first_chunk(self, data: &[u8], scanned: &mut usize) -> Option<usize> {
        let (min, max) = match self.0 {
            Kind::Size(size) => (size, size),
            Kind::Rabin { min, max, .. } => (min, max),
            Kind::Buzhash => (buzhash::MIN, buzhash::MAX),
        };
        if data.len() < min {
            return None;
        }
        let from = min.max(*scanned);
        let until = max.min(data.len() + 1);
        let end = match self.0 {
            Kind::Size(_) => None,
            Kind::Rabin { average, .. } => rabin::first_end(data, from, until, average),
            Kind::Buzhash => buzhash::first_end(data, from, until),
        };
        *scanned = until;
        end.or_else(|| (data.len() >= max).then_some(max))
    }
}
