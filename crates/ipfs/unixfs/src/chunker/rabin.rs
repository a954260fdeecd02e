//! Rabin fingerprints: the bits of the last 16 bytes are the coefficients of a polynomial over GF(2), and the
//! fingerprint is its remainder modulo a fixed polynomial of degree 53.

use super::scan::{self, Fingerprint};

/// Size of the rolling hash's window, in bytes.
pub(super) const WINDOW: usize = 16;

const POLYNOMIAL: u64 = 17_437_180_132_763_653;
const DEGREE: u32 = 53;

/// For each byte value, the term to remove from the fingerprint when that byte leaves the window.
static LEAVING: [u64; 256] = leaving();
/// Lookup table for reduction modulo the polynomial. It is indexed by the 8 bits that overflow when a byte is appended;
/// XORing the entry replaces those bits with their remainder.
static REDUCE: [u64; 256] = reduce();

#[derive(Clone, Copy)]
struct Rabin(u64);

impl Fingerprint for Rabin {
    const WINDOW: usize = WINDOW;

    fn of(window: &[u8]) -> Self {
        window.iter().fold(Self(0), |print, byte| print.append(*byte))
    }

    #[inline(always)]
    fn roll(self, leaving: u8, entering: u8) -> Self {
        Self(self.0 ^ LEAVING[usize::from(leaving)]).append(entering)
    }

    #[inline(always)]
    fn is_end(self, mask: u64) -> bool {
        self.0 & mask == 0
    }
}

impl Rabin {
    #[inline(always)]
    fn append(self, byte: u8) -> Self {
        let above = (self.0 >> (DEGREE - 8)) as u8;
        Self((self.0 << 8 | u64::from(byte)) ^ REDUCE[usize::from(above)])
    }
}

/// Returns the offset of the first chunk boundary in `from..until`.
pub(super) fn first_end(data: &[u8], from: usize, until: usize, average: usize) -> Option<usize> {
    let mask = (1 << average.ilog2()) - 1;
    scan::first_end::<Rabin>(data, from, until, mask)
}

/// Reduces `value` modulo the fixed Rabin polynomial.
const fn modulo(mut value: u64) -> u64 {
    while value.leading_zeros() < 64 - DEGREE {
        value ^= POLYNOMIAL << (63 - value.leading_zeros() - DEGREE);
    }
    value
}

const fn leaving() -> [u64; 256] {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut print = byte as u64;
        let mut places = 1;
        while places < WINDOW {
            print = modulo(print << 8);
            places += 1;
        }
        table[byte] = print;
        byte += 1;
    }
    table
}

const fn reduce() -> [u64; 256] {
    let mut table = [0; 256];
    let mut above = 0;
    while above < 256 {
        let value = (above as u64) << DEGREE;
        table[above] = modulo(value) | value;
        above += 1;
    }
    table
}
