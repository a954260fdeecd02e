//! XSalsa20, the cipher of private libp2p networks (internals/wire-protocol.md#the-cluster-secret).
//!
//! Each lane of a SIMD register computes a block of its own. The crate `salsa20`, which libp2p's `pnet` uses too, takes
//! 2.5 s of processor time for 1 GiB, and this code 0.55 s (AVX2, pieces of 64 KiB). All traffic passes through the cipher
//! on both sides, so without this crate, pinning 1 GiB that another peer has would cost 4 s more.

use pulp::{
    Arch, Simd, WithSimd,
    bytemuck::{cast_slice, cast_slice_mut},
};
use salsa20::{cipher::consts::U10, hsalsa};

/// Length of the key in bytes.
pub const KEY_SIZE: usize = 32;
/// Length of the nonce in bytes.
pub const NONCE_SIZE: usize = 24;

/// Number of blocks of key stream that are computed at a time. Every SIMD width divides it.
const BLOCKS: usize = 16;
const BUFFER_SIZE: usize = BLOCKS * 64;
const ROUNDS: usize = 20;

/// From this many bytes on, a message is encrypted with AVX-512.
#[cfg(target_arch = "x86_64")]
const LONG: usize = 4096;

const CONSTANT: &[u8; 16] = b"expand 32-byte k";

/// The cipher at some position of a stream.
pub struct XSalsa20 {
    /// The input of each block. Words 8 and 9 are replaced by the block's number.
    words: [u32; 16],
    next_block: u64,
    key_stream: Box<[[u32; 16]; BLOCKS]>,
    /// How many bytes of `key_stream` are used up.
    used: usize,
}

impl XSalsa20 {
    /// Starts at the beginning of a stream. `nonce` must be new for each stream with the same key.
    pub fn new(key: &[u8; KEY_SIZE], nonce: &[u8; NONCE_SIZE]) -> Self {
        let (first, second) = nonce.split_at(16);
        let mut first_half = [0; 16];
        first_half.copy_from_slice(first);
        let subkey = hsalsa::<U10>(&(*key).into(), &first_half.into());
        let mut words = [0; 16];
        let parts = [
            &CONSTANT[..4],
            &subkey[..16],
            &CONSTANT[4..8],
            second,
            &[0; 8],
            &CONSTANT[8..12],
            &subkey[16..],
            &CONSTANT[12..],
        ];
        for (word, bytes) in words.iter_mut().zip(parts.concat().as_chunks().0) {
            *word = u32::from_le_bytes(*bytes);
        }
        Self { words, next_block: 0, key_stream: Box::default(), used: BUFFER_SIZE }
    }

    /// Encrypts or decrypts the next bytes of the stream.
    pub fn apply(&mut self, bytes: &mut [u8]) {
        let arch = match Arch::new() {
            // Some processors slow down for a while after AVX-512 instructions, which a short message does not repay.
            #[cfg(target_arch = "x86_64")]
            Arch::V4(wide) if bytes.len() < LONG => Arch::V3(*wide),
            arch => arch,
        };
        arch.dispatch(Apply(self, bytes));
    }

    /// Computes the next [`BLOCKS`] blocks of key stream.
    #[inline(always)]
    fn refill<S: Simd>(&mut self, simd: S) {
        let lanes = S::U32_LANES;
        for blocks in self.key_stream.chunks_exact_mut(lanes) {
            let mut input = [simd.splat_u32s(0); 16];
            for (register, word) in input.iter_mut().zip(self.words) {
                *register = simd.splat_u32s(word);
            }
            let (low, high) = cast_slice_mut::<_, u32>(&mut input[8..10]).split_at_mut(lanes);
            for (low, high) in low.iter_mut().zip(high) {
                *low = self.next_block as u32;
                *high = (self.next_block >> 32) as u32;
                self.next_block += 1;
            }
            let mut output = input;
            for _ in 0..ROUNDS / 2 {
                round(simd, &mut output, [[0, 4, 8, 12], [5, 9, 13, 1], [10, 14, 2, 6], [15, 3, 7, 11]]);
                round(simd, &mut output, [[0, 1, 2, 3], [5, 6, 7, 4], [10, 11, 8, 9], [15, 12, 13, 14]]);
            }
            for (output, input) in output.iter_mut().zip(input) {
                *output = simd.add_u32s(*output, input);
            }
            // Each register holds one word of all blocks. Four perfect shuffles sort the words by block.
            for _ in 0..4 {
                let unsorted = output;
                let (first, second) = cast_slice::<_, u32>(&unsorted).split_at(8 * lanes);
                let pairs = cast_slice_mut::<_, [u32; 2]>(&mut output);
                for (pair, (first, second)) in pairs.iter_mut().zip(first.iter().zip(second)) {
                    *pair = [*first, *second];
                }
            }
            for (word, sorted) in blocks.as_flattened_mut().iter_mut().zip(cast_slice::<_, u32>(&output)) {
                *word = sorted.to_le();
            }
        }
        self.used = 0;
    }
}

/// Runs Salsa20's quarter round on four groups of words. The groups take turns, so that the processor can overlap them.
#[inline(always)]
fn round<S: Simd>(simd: S, words: &mut [S::u32s; 16], groups: [[usize; 4]; 4]) {
    step::<S, 1, 7>(simd, words, groups);
    step::<S, 2, 9>(simd, words, groups);
    step::<S, 3, 13>(simd, words, groups);
    step::<S, 0, 18>(simd, words, groups);
}

/// Changes word `AT` of each group by the rotated sum of the two words before it.
#[inline(always)]
fn step<S: Simd, const AT: usize, const BITS: u32>(
    simd: S,
    words: &mut [S::u32s; 16],
    groups: [[usize; 4]; 4],
) {
    for group in &groups {
        let sum = simd.add_u32s(words[group[(AT + 3) % 4]], words[group[(AT + 2) % 4]]);
        let left = simd.wrapping_dyn_shl_u32s(sum, simd.splat_u32s(BITS));
        let right = simd.wrapping_dyn_shr_u32s(sum, simd.splat_u32s(32 - BITS));
        words[group[AT]] = simd.xor_u32s(words[group[AT]], simd.or_u32s(left, right));
    }
}

/// The work of [`XSalsa20::apply`], which is compiled once for each instruction set.
struct Apply<'a>(&'a mut XSalsa20, &'a mut [u8]);

impl WithSimd for Apply<'_> {
    type Output = ();

    #[inline(always)]
    fn with_simd<S: Simd>(self, simd: S) {
        let Self(cipher, mut bytes) = self;
        while !bytes.is_empty() {
            if cipher.used == BUFFER_SIZE {
                cipher.refill(simd);
            }
            let key_stream: &[u8] = &cast_slice(cipher.key_stream.as_flattened())[cipher.used..];
            let (now, later) = bytes.split_at_mut(bytes.len().min(key_stream.len()));
            for (byte, key) in now.iter_mut().zip(key_stream) {
                *byte ^= key;
            }
            cipher.used += now.len();
            bytes = later;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Apply, KEY_SIZE, NONCE_SIZE, XSalsa20};
    use salsa20::cipher::{KeyIvInit, StreamCipher};

    #[test]
    fn the_cipher_equals_that_of_the_library() {
        let key = [7; KEY_SIZE];
        let nonce = [9; NONCE_SIZE];
        let mut ours = XSalsa20::new(&key, &nonce);
        let mut theirs = salsa20::XSalsa20::new(&key.into(), &nonce.into());
        for length in [1, 63, 64, 65, 1023, 1024, 1025, 70_000, 3] {
            let mut one = vec![1; length];
            let mut other = vec![1; length];
            let (first, second) = one.split_at_mut(length / 2);
            ours.apply(first);
            pulp::Simd::vectorize(pulp::Scalar::new(), Apply(&mut ours, second));
            theirs.apply_keystream(&mut other);
            assert!(one == other, "{length} bytes");
        }
    }
}
