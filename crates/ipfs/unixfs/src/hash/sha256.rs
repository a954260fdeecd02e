//! SHA-256 of several messages at once. One message leaves most of the processor idle, because each round waits for the last.
//!
//! `ring` and `sha2` hash one message at a time. Without SHA instructions, that adds at least 15 % to the CPU time of a whole
//! `add`. CPU seconds for 1 GiB in chunks of 256 KiB, on an AMD EPYC:
//!
//! | SHA instructions | this module | `ring` |
//! |---|---|---|
//! | not used | 0.19 (AVX-512), 0.53 (AVX2) | 2.52 (SSSE3) |
//! | used | 0.52 (two `sha2` states, interleaved) | 0.70 |
//!
//! The crate `tape-sha256` does the same, but takes a minute to compile.

use pulp::{
    Arch, Simd, WithSimd,
    bytemuck::{cast, cast_slice, cast_slice_mut},
};
use sha2::block_api::compress256;

type State = [u32; 8];
type Block = [u8; 64];

/// The most messages that any processor takes at once.
pub(super) const LANES: usize = 16;

/// With fewer messages than this, too many lanes would be idle.
pub(super) const MIN_GROUP: usize = 4;

/// With SHA instructions, two messages at a time are faster than fewer lanes than this: 0.53 s for 1 GiB, against 0.19 s in 16
/// lanes, and twice that in 8. A batch of 4 MiB has only 4 chunks of 1 MiB.
#[cfg(target_arch = "x86_64")]
const MIN_GROUP_WITH_SHA: usize = 8;

const START: State = fractions_of_roots(2);
const ROUNDS: [u32; 64] = fractions_of_roots(3);

/// The constants of FIPS 180-4: the first 32 bits after the point, in the roots of the first primes.
const fn fractions_of_roots<const N: usize>(degree: u32) -> [u32; N] {
    let mut words = [0; N];
    let mut found = 0;
    let mut number = 2u128;
    while found < N {
        let mut divisor = 2;
        while !number.is_multiple_of(divisor) {
            divisor += 1;
        }
        if divisor == number {
            let mut root = 0u128;
            let mut bit = 1 << 36;
            while bit > 0 {
                root |= if (root | bit).pow(degree) <= number << (32 * degree) { bit } else { 0 };
                bit >>= 1;
            }
            words[found] = root as u32;
            found += 1;
        }
        number += 1;
    }
    words
}

/// Returns the SIMD registers to hash in; `None` if `sha2` is faster.
fn registers() -> Option<Arch> {
    match Arch::new() {
        // A development build optimises `sha2`, but not this crate, where each SIMD instruction is then a call.
        _ if cfg!(debug_assertions) => None,
        #[cfg(target_arch = "x86_64")]
        arch @ Arch::V4(_) => Some(arch),
        #[cfg(target_arch = "x86_64")]
        arch @ Arch::V3(_) if !is_x86_feature_detected!("sha") => Some(arch),
        _ => None,
    }
}

fn min_group() -> usize {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("sha") {
        return MIN_GROUP_WITH_SHA;
    }
    MIN_GROUP
}

pub(super) fn digests(messages: &[&[u8]]) -> Vec<[u8; 32]> {
    digests_in(registers(), min_group(), messages)
}

fn digests_in(registers: Option<Arch>, min_group: usize, messages: &[&[u8]]) -> Vec<[u8; 32]> {
    let mut digests = vec![[0; 32]; messages.len()];
    let mut longest_first = Vec::from_iter(0..messages.len());
    longest_first.sort_unstable_by_key(|place| usize::MAX - messages[*place].len());
    for group in longest_first.chunks(LANES) {
        let mut states = [START; LANES];
        let mut done = 0;
        // All messages go on together until the shortest has ended.
        for (last, place) in group.iter().enumerate().rev() {
            let end = messages[*place].len() / size_of::<Block>();
            if end > done {
                let blocks = Vec::from_iter(
                    group[..=last].iter().map(|place| &messages[*place].as_chunks().0[done..end]),
                );
                match registers.filter(|_| blocks.len() >= min_group) {
                    Some(arch) => arch.dispatch(InLanes(&mut states[..=last], &blocks)),
                    None => in_pairs(&mut states, &blocks),
                }
            }
            (digests[*place], done) = (finish(states[last], messages[*place]), end);
        }
    }
    digests
}

/// The processor overlaps the blocks of two messages by itself.
fn in_pairs(states: &mut [State], messages: &[&[Block]]) {
    for (states, pair) in states.chunks_mut(2).zip(messages.chunks(2)) {
        for at in 0..pair[0].len() {
            states.iter_mut().zip(pair).for_each(|(state, blocks)| compress256(state, &blocks[at..=at]));
        }
    }
}

/// Hashes what follows the whole blocks of `message`.
fn finish(mut state: State, message: &[u8]) -> [u8; 32] {
    let rest = message.as_chunks::<64>().1;
    let mut padded = [0; 128];
    let length = (rest.len() + 9).next_multiple_of(64);
    padded[..rest.len()].copy_from_slice(rest);
    padded[rest.len()] = 0x80;
    padded[length - 8..length].copy_from_slice(&(8 * message.len() as u64).to_be_bytes());
    compress256(&mut state, padded[..length].as_chunks().0);
    cast(state.map(u32::to_be_bytes))
}

/// Hashes messages of one length, each in a lane. It is compiled once for each instruction set.
struct InLanes<'a>(&'a mut [State], &'a [&'a [Block]]);

impl WithSimd for InLanes<'_> {
    type Output = ();

    #[inline(always)]
    fn with_simd<S: Simd>(self, simd: S) {
        let Self(states, messages) = self;
        let lanes = S::U32_LANES;
        for (states, messages) in states.chunks_mut(lanes).zip(messages.chunks(lanes)) {
            let mut state = [simd.splat_u32s(0); 8];
            for (word, register) in cast_slice_mut::<_, u32>(&mut state).chunks_exact_mut(lanes).enumerate() {
                register.iter_mut().zip(&*states).for_each(|(lane, state)| *lane = state[word]);
            }
            let mut words = [simd.splat_u32s(0); 16];
            for at in 0..messages[0].len() {
                for (row, message) in cast_slice_mut::<_, Block>(&mut words).iter_mut().zip(messages) {
                    *row = message[at];
                }
                let mut sorted = words;
                cast_slice_mut::<_, u32>(&mut sorted).iter_mut().for_each(|word| *word = u32::from_be(*word));
                // Perfect shuffles put the same word of all blocks into one register.
                for _ in 0..lanes.ilog2() {
                    let unsorted = sorted;
                    let (first, second) = cast_slice::<_, u32>(&unsorted).split_at(8 * lanes);
                    let pairs = cast_slice_mut::<_, [u32; 2]>(&mut sorted);
                    for (pair, (first, second)) in pairs.iter_mut().zip(first.iter().zip(second)) {
                        *pair = [*first, *second];
                    }
                }
                compress(simd, &mut state, sorted);
            }
            for (word, register) in cast_slice::<_, u32>(&state).chunks_exact(lanes).enumerate() {
                register.iter().zip(&mut *states).for_each(|(lane, state)| state[word] = *lane);
            }
        }
    }
}

#[inline(always)]
fn shift<S: Simd>(simd: S, x: S::u32s, bits: u32) -> S::u32s {
    simd.wrapping_dyn_shr_u32s(x, simd.splat_u32s(bits))
}

#[inline(always)]
fn rotate<S: Simd>(simd: S, x: S::u32s, bits: u32) -> S::u32s {
    simd.or_u32s(shift(simd, x, bits), simd.wrapping_dyn_shl_u32s(x, simd.splat_u32s(32 - bits)))
}

#[inline(always)]
fn sigma<S: Simd>(simd: S, x: S::u32s, first: u32, second: u32, third: S::u32s) -> S::u32s {
    simd.xor_u32s(simd.xor_u32s(rotate(simd, x, first), rotate(simd, x, second)), third)
}

/// One block of each lane, with the names of FIPS 180-4.
#[inline(always)]
fn compress<S: Simd>(simd: S, state: &mut [S::u32s; 8], block: [S::u32s; 16]) {
    let mut w = block;
    let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = *state;
    // Unrolled, so that `w` stays in registers and is extended while each round waits for the last. Two loops take 1.7 times as long.
    macro_rules! rounds {
        ($constants:ident, $extends:literal: $($t:literal)*) => {$(
            if $extends {
                let x = w[($t + 1) % 16];
                let y = w[($t + 14) % 16];
                let sigmas = simd
                    .add_u32s(sigma(simd, x, 7, 18, shift(simd, x, 3)), sigma(simd, y, 17, 19, shift(simd, y, 10)));
                w[$t] = simd.add_u32s(simd.add_u32s(w[$t], w[($t + 9) % 16]), sigmas);
            }
            let choice = simd.xor_u32s(g, simd.and_u32s(e, simd.xor_u32s(f, g)));
            let majority = simd.xor_u32s(b, simd.and_u32s(simd.xor_u32s(a, b), simd.xor_u32s(b, c)));
            let known = simd.add_u32s(h, simd.add_u32s(w[$t], simd.splat_u32s($constants[$t])));
            let t1 = simd.add_u32s(simd.add_u32s(known, choice), sigma(simd, e, 6, 11, rotate(simd, e, 25)));
            let t2 = simd.add_u32s(majority, sigma(simd, a, 2, 13, rotate(simd, a, 22)));
            [a, b, c, d, e, f, g, h] = [simd.add_u32s(t1, t2), a, b, c, simd.add_u32s(d, t1), e, f, g];
        )*};
    }
    rounds!(ROUNDS, false: 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    for constants in ROUNDS[16..].as_chunks::<16>().0 {
        rounds!(constants, true: 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    }
    for (word, more) in state.iter_mut().zip([a, b, c, d, e, f, g, h]) {
        *word = simd.add_u32s(*word, more);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ring::digest::{SHA256, digest};

    #[test]
    fn every_way_equals_the_library_for_any_mix_of_lengths() {
        let bytes = Vec::from_iter((0..5000u32).map(|at| (at * at / 7) as u8));
        for count in [0, 1, 2, 3, 4, 5, 8, 9, 16, 17, 131] {
            let message =
                |number: usize| &bytes[number..][..[number, 4096, number * 37 % 700][(number + count) % 3]];
            let messages = Vec::from_iter((0..count).map(message));
            let expected =
                Vec::from_iter(messages.iter().map(|message| digest(&SHA256, message).as_ref().to_vec()));
            for registers in [None, Some(Arch::Scalar), Some(Arch::new())] {
                assert_eq!(
                    digests_in(registers, MIN_GROUP, &messages).concat(),
                    expected.concat(),
                    "{count} in {registers:?}"
                );
            }
        }
    }
}
