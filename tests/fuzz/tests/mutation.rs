//! Mutation fuzzing with a fixed seed. Unlike `cargo xtask fuzz`, it needs no instrumented build, and a failure repeats.

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};
use std::{alloc::System, fs, panic::catch_unwind, path::Path};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const INPUTS_PER_TARGET: usize = 3000;

/// The bytes that a target may allocate for one input, as in `cargo xtask fuzz`.
const MAX_ALLOCATED: usize = 2 << 30;

/// Extreme lengths and numbers, as varints, in MessagePack, in CBOR and as text; and delimiters.
const TOKENS: [&[u8]; 14] = [
    b"\x00",
    b"\x7f",
    b"\x80",
    b"\xff\xff\xff\xff\x0f",
    b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
    b"\xc6\xff\xff\xff\xff",
    b"\xdd\xff\xff\xff\xff",
    b"\x9b\x7f\xff\xff\xff\xff\xff\xff\xff",
    b"18446744073709551615",
    b"-",
    b"/",
    b"%",
    b"\r\n",
    "€".as_bytes(),
];

/// Changes a few bytes at a random place. `other` is another seed.
fn mutate(bytes: &mut Vec<u8>, other: &[u8], rng: &mut StdRng) {
    let at = rng.random_range(0..=bytes.len());
    let new = match rng.random_range(0..5) {
        0 => Vec::from_iter(bytes.get(at).map(|byte| byte ^ (1 << rng.random_range(0..8)))),
        1 => vec![rng.random()],
        2 => TOKENS[rng.random_range(0..TOKENS.len())].to_vec(),
        3 => {
            other[rng.random_range(0..=other.len())..].iter().copied().take(rng.random_range(1..64)).collect()
        }
        _ => Vec::new(),
    };
    // Mostly overwrite, so that the length prefixes around the place stay right.
    let replaced = if new.is_empty() || rng.random_ratio(1, 4) { rng.random_range(0..8) } else { new.len() };
    bytes.splice(at..bytes.len().min(at + replaced), new);
}

#[test]
#[ignore = "slow"]
fn every_target_reads_mutations_of_its_seeds() {
    for (name, target) in cluster_fuzz::targets() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(name);
        let files = fs::read_dir(folder).unwrap();
        let mut seeds = Vec::from_iter(files.map(|file| fs::read(file.unwrap().path()).unwrap()));
        seeds.sort();
        let mut rng = StdRng::seed_from_u64(0);
        for seed in seeds.iter().cycle().take(INPUTS_PER_TARGET) {
            let mut bytes = seed.clone();
            for _ in 0..rng.random_range(1..4) {
                mutate(&mut bytes, seeds.choose(&mut rng).unwrap(), &mut rng);
            }
            let region = Region::new(ALLOCATOR);
            assert!(catch_unwind(|| target(&bytes)).is_ok(), "{name} panics on {}", bytes.escape_ascii());
            let allocated = region.change().bytes_allocated;
            assert!(
                allocated < MAX_ALLOCATED,
                "{name} allocates {allocated} bytes for {}",
                bytes.escape_ascii()
            );
        }
    }
}
