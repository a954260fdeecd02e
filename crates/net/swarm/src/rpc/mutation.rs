//! Damages bytes at random. The same seed always gives the same damage.

use rand::{RngExt, SeedableRng, rngs::StdRng};

/// Bytes with a special meaning in msgpack, for instance as the start of an array. Inserting them causes the most
/// trouble.
const MARKERS: [u8; 14] =
    [0x80, 0x8f, 0x90, 0x9f, 0xc0, 0xc1, 0xc6, 0xc9, 0xd6, 0xdb, 0xdd, 0xdf, 0xff, 0x00];

/// Returns a damaged copy of a random element of `corpus`.
pub(crate) fn mutated(corpus: &[Vec<u8>], seed: u64) -> Vec<u8> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut bytes = corpus[random.random_range(0..corpus.len())].clone();
    for _ in 0..random.random_range(1..6) {
        let at = random.random_range(0..=bytes.len());
        match random.random_range(0..6) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, MARKERS[random.random_range(0..MARKERS.len())]),
            2 if at < bytes.len() => bytes[at] = random.random(),
            3 if at < bytes.len() => bytes[at] = MARKERS[random.random_range(0..MARKERS.len())],
            4 if at < bytes.len() => {
                bytes.remove(at);
            }
            _ => {
                let other = &corpus[random.random_range(0..corpus.len())];
                bytes.truncate(at);
                bytes.extend_from_slice(&other[random.random_range(0..=other.len())..]);
            }
        }
    }
    bytes
}

/// Cuts bytes into pieces of random length. The same seed always gives the same pieces.
pub(super) fn pieces(bytes: &[u8], seed: u64) -> Vec<&[u8]> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut rest = bytes;
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        let (piece, after) = rest.split_at(random.random_range(1..=rest.len().min(40)));
        pieces.push(piece);
        rest = after;
    }
    pieces
}
