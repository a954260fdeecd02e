use super::*;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// Feeds `data` to a `ChunkBuffer` in randomly sized pieces, and returns the lengths of the resulting chunks.
fn chunk_lengths(chunker: Chunker, data: &[u8], random: &mut ChaCha8Rng) -> Vec<usize> {
    let mut chunks = ChunkBuffer::new(chunker);
    let mut rest = data;
    let mut found = Vec::new();
    while !rest.is_empty() {
        let space = chunks.space();
        let count = random.random_range(1..=space.len()).min(rest.len());
        let (now, later) = rest.split_at(count);
        space[..count].copy_from_slice(now);
        rest = later;
        chunks.advance(count);
        found.extend(std::iter::from_fn(|| chunks.next_chunk()));
    }
    found.extend(chunks.last_chunk());
    let together: Vec<u8> = found.iter().flat_map(|chunk| chunk.bytes().to_vec()).collect();
    assert!(together == data, "{chunker:?} changes the content");
    found.iter().map(|chunk| chunk.bytes().len()).collect()
}

#[test]
fn chunks_do_not_depend_on_how_bytes_arrive() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut data = vec![0; 3_000_000];
    random.fill_bytes(&mut data);
    for name in
        ["size-1000", "size-65536", "size-262144", "size-2000000", "rabin", "rabin-16-40-80", "buzhash"]
    {
        let chunker: Chunker = name.parse().unwrap();
        let first = chunk_lengths(chunker, &data, &mut random);
        let limit = chunker.longest();
        assert!(first.iter().all(|length| *length <= limit), "{name}: {first:?}");
        assert_eq!(first, chunk_lengths(chunker, &data, &mut random), "{name}");
    }
}

#[test]
fn only_the_first_buffer_is_larger_than_a_chunk_needs() {
    let mut chunks = ChunkBuffer::new("size-262144".parse().unwrap());
    while chunks.next_chunk().is_none() {
        chunks.write(&[7; 1000]);
    }
    chunks.write(&[7]);
    assert_eq!(chunks.buffer.capacity(), ROOM_BEFORE + 262_144 + ROOM_BEHIND);
}
