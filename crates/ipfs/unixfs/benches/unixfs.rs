//! Measures how fast a file is chunked, hashed and imported into UnixFS blocks.
//!
//! Usage: `cargo xtask bench unixfs [MIB]`. The input is random data in memory. Speeds are
//! based on CPU time, so that other load does not skew them; only the import with two hashing threads uses wall-clock
//! time.
#![allow(clippy::unwrap_used, clippy::expect_used)]

use cluster_unixfs::{
    AddFlags, Attributes, Chunk, ChunkBuffer, FileImport, FileTree, LeafFormat, Options, Profile,
};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::{collections::VecDeque, hint::black_box, sync::mpsc, thread, time::Instant};

/// Number of runs per benchmark; the fastest is reported.
const RUNS: usize = 15;
/// Capacity, in chunks, of each channel between threads.
const WAITING: usize = 4;

/// A benchmark body, called with the input data.
type Run = Box<dyn Fn(&[u8])>;

fn main() {
    let mib: usize = std::env::args().nth(1).map_or(64, |text| text.parse().unwrap());
    let mut data = vec![0; mib << 20];
    ChaCha8Rng::seed_from_u64(0).fill_bytes(&mut data);
    let with = |chunker: &str| {
        let chunker = Some(chunker.to_owned());
        AddFlags { chunker, cid_version: Some(1), ..AddFlags::default() }.options().unwrap()
    };
    let importing = |options: Options| move |data: &[u8]| import(data, &options);
    let cutting = |options: Options| move |data: &[u8]| cut(data, &options);
    let all: [(&str, Run); 9] = [
        ("sha2-256 alone", Box::new(hash)),
        ("import as ipfs add does", Box::new(importing(Options::default()))),
        ("import as unixfs-v1-2025", Box::new(importing(Profile::UnixfsV1_2025.flags().options().unwrap()))),
        ("import with size-4096", Box::new(importing(with("size-4096")))),
        ("import with buzhash", Box::new(importing(with("buzhash")))),
        ("import with rabin", Box::new(importing(with("rabin")))),
        ("buzhash cuts alone", Box::new(cutting(with("buzhash")))),
        ("rabin cuts alone", Box::new(cutting(with("rabin")))),
        (
            "import as ipfs add, two threads hash",
            Box::new(|data| import_on_threads(data, &Options::default())),
        ),
    ];
    let mut best = [f64::MAX; 9];
    for _ in 0..RUNS {
        for ((name, run), best) in all.iter().zip(&mut best) {
            let started = Instant::now();
            let worked = worked();
            run(&data);
            let is_alone = !name.contains("threads");
            let seconds = if is_alone { self::worked() - worked } else { started.elapsed().as_secs_f64() };
            *best = best.min(seconds);
        }
    }
    for ((name, _), best) in all.iter().zip(best) {
        println!("{name:37} {:.2} GB/s", data.len() as f64 / best / 1e9);
    }
}

/// Returns this thread's CPU time in seconds.
fn worked() -> f64 {
    let status = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    status.split(' ').next().unwrap().parse::<f64>().unwrap() / 1e9
}

fn hash(data: &[u8]) {
    for chunk in data.chunks(256 << 10) {
        black_box(ring::digest::digest(&ring::digest::SHA256, chunk));
    }
}

fn cut(mut data: &[u8], options: &Options) {
    while let Some(length) = options.chunker.first_chunk(data, &mut 0) {
        data = black_box(&data[length..]);
    }
}

fn import(mut data: &[u8], options: &Options) {
    let mut file = FileImport::new(options, Attributes::default());
    while !data.is_empty() {
        data = &data[file.write(data).unwrap()..];
        while let Some(block) = file.next_block() {
            black_box(block);
        }
    }
    black_box(file.finish().unwrap());
}

/// Imports `data` in a pipeline: one thread chunks it, two hash alternate chunks, and the calling thread builds the
/// tree.
fn import_on_threads(mut data: &[u8], options: &Options) {
    let format = LeafFormat::new(options);
    thread::scope(|scope| {
        let mut chunks_in = Vec::new();
        let mut leaves_out = Vec::new();
        for _ in 0..2 {
            let (chunk_in, chunks) = mpsc::sync_channel::<Chunk>(WAITING);
            let (leaf_in, leaf_out) = mpsc::sync_channel(WAITING);
            scope.spawn(move || {
                chunks.into_iter().for_each(|chunk| leaf_in.send(format.leaf(chunk).unwrap()).unwrap());
            });
            chunks_in.push(chunk_in);
            leaves_out.push(leaf_out);
        }
        scope.spawn(move || {
            let mut buffer = ChunkBuffer::new(options.chunker);
            let mut turns = chunks_in.iter().cycle();
            while !data.is_empty() {
                data = &data[buffer.write(data)..];
                while let Some(chunk) = buffer.next_chunk() {
                    turns.next().unwrap().send(chunk).unwrap();
                }
            }
            buffer.last_chunk().into_iter().for_each(|chunk| turns.next().unwrap().send(chunk).unwrap());
        });
        let mut tree = FileTree::new(options, Attributes::default());
        let mut blocks = VecDeque::new();
        for leaves in leaves_out.iter().cycle() {
            let Ok(leaf) = leaves.recv() else { break };
            tree.push(leaf, &mut blocks).unwrap();
            blocks.clear();
        }
        black_box(tree.finish(&mut blocks).unwrap());
    });
}
