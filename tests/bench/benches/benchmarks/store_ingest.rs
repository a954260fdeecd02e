//! Measures the fjall store under the write load of a busy peer.
//!
//! The store is created below `TMPDIR`.
//! Prints the throughput, commit times, memory, bytes written and stored, and the time to reopen the store after closing
//! it and after a kill.

use anyhow::Result;
use cluster_bench::{launch, procfs, statistics::Latencies};
use cluster_core::ports::datastore::{Batch, Datastore, Durability, Tree};
use cluster_datastore::FjallStore;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::thread;
use std::time::{Duration, Instant};

const BATCH: u64 = 256;
const BUCKETS: u16 = 4096;
/// Number of batches between writing a pin and updating its status.
const LAG: u64 = 40;

#[derive(clap::Parser)]
pub(crate) struct Options {
    #[arg(default_value = "1000000")]
    pins: u64,
    /// The store's memory, in MiB
    #[arg(default_value = "96")]
    budget: u64,
    /// Pins per second; 0 is no limit
    #[arg(default_value = "0")]
    rate: u64,
    #[arg(long, hide = true)]
    reopen: Option<PathBuf>,
    #[arg(long, hide = true)]
    write: bool,
}

pub(crate) fn run(Options { pins, budget, rate, reopen, write }: Options) -> Result<()> {
    if let Some(folder) = reopen {
        reopened(&folder, pins, budget << 20, write);
        return Ok(());
    }
    let parent = tempfile::tempdir().unwrap();
    let folder = &parent.path().join("store");
    let started = Instant::now();
    let store = FjallStore::open(folder, budget << 20)?;
    println!("created in {:?}", started.elapsed());
    ingest(&store, pins, rate);
    let idle = settle(&store);
    println!(
        "idle after {idle:?}: {} bytes written per pin, RSS {} MiB",
        procfs::write_bytes(process::id())? / pins,
        rss_mib()
    );
    let close = Instant::now();
    store.close().unwrap();
    drop(store);
    println!("closed in {:?}; {} bytes at rest per pin", close.elapsed(), procfs::disk_bytes(folder)? / pins);
    // The second child rewrites half of the pins and kills itself; the third measures reopening after that crash.
    for write in [None, Some("--write"), None] {
        let sizes = [pins, budget].map(|number| number.to_string());
        launch::child()?.args(sizes).arg("--reopen").arg(folder).args(write).status()?;
    }
    Ok(())
}

/// Returns a deterministic, CID-like key for pin number `pin`: a version, a codec and a fake hash.
fn key(pin: u64) -> [u8; 36] {
    let mut key = [0; 36];
    ChaCha8Rng::seed_from_u64(pin).fill_bytes(&mut key);
    key[..4].copy_from_slice(&[1, 0x55, 0x12, 0x20]);
    key
}

fn ingest(store: &FjallStore, pins: u64, rate: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(7);
    let mut times = Latencies::default();
    let cpu = cpu_seconds();
    let started = Instant::now();
    let batches = pins / BATCH;
    let mut peak = 0;
    for batch in 0..batches + LAG {
        let mut rows = Batch::new();
        if batch < batches {
            first_transition(&mut rows, batch, &mut random);
        }
        if batch >= LAG {
            second_transition(&mut rows, batch - LAG);
        }
        for counter in ["pins", "queued", "pinned", "events", "heads"] {
            rows.put(Tree::Counters, counter, batch.to_be_bytes());
        }
        if rate > 0 {
            let due = started + Duration::from_secs_f64((batch * BATCH) as f64 / rate as f64);
            thread::sleep(due.saturating_duration_since(Instant::now()));
        }
        let before = Instant::now();
        store.commit(rows, Durability::Flushed).unwrap();
        times.record(before.elapsed());
        if batch % 64 == 0 {
            peak = peak.max(rss_mib());
        }
    }
    let elapsed = started.elapsed();
    println!(
        "{} pins in {elapsed:?}: {:.0} pins/s; commit {times}; CPU {:.1} µs/pin; RSS at most {peak} MiB",
        batches * BATCH,
        (batches * BATCH) as f64 / elapsed.as_secs_f64(),
        (cpu_seconds() - cpu) * 1e6 / (batches * BATCH) as f64
    );
}

fn first_transition(rows: &mut Batch, batch: u64, random: &mut ChaCha8Rng) {
    let mut block = vec![0; 32 * 1024];
    for pin in batch * BATCH..(batch + 1) * BATCH {
        let key = key(pin);
        let mut value = [0; 130];
        random.fill_bytes(&mut value[..65]);
        rows.put(Tree::Pins, key, value);
        rows.put(Tree::Tracker, key, [1; 24]);
        rows.put(Tree::ByStatus, status(1, &key), []);
        let mut element = [0; 68];
        element[..36].copy_from_slice(&key);
        element[36..].copy_from_slice(&sha_like(batch));
        rows.put(Tree::Elements, element, [0; 8]);
        let at = usize::try_from(pin % BATCH).unwrap() * 128;
        block[at..at + 36].copy_from_slice(&key);
        random.fill_bytes(&mut block[at + 36..at + 100]);
        let mut set_hash = [0; 48];
        random.fill_bytes(&mut set_hash);
        rows.put(Tree::Fingerprint, random.random_range(0..BUCKETS).to_be_bytes(), set_hash);
    }
    let mut event = vec![0; 12 * 1024];
    event[..6 * 1024].copy_from_slice(&block[..6 * 1024]);
    rows.put(Tree::Blocks, sha_like(batch), block);
    rows.put(Tree::Merged, sha_like(batch), [0; 40]);
    rows.put(Tree::Events, batch.to_be_bytes(), event);
}

fn second_transition(rows: &mut Batch, batch: u64) {
    for pin in batch * BATCH..(batch + 1) * BATCH {
        let key = key(pin);
        rows.put(Tree::Tracker, key, [2; 24]);
        rows.delete(Tree::ByStatus, status(1, &key));
        rows.put(Tree::ByStatus, status(2, &key), []);
    }
}

fn status(state: u8, key: &[u8; 36]) -> [u8; 38] {
    let mut row = [state; 38];
    row[2..].copy_from_slice(key);
    row
}

fn sha_like(number: u64) -> [u8; 32] {
    let mut hash = [0; 32];
    ChaCha8Rng::seed_from_u64(!number).fill_bytes(&mut hash);
    hash
}

/// Waits until the engine has been idle for a second.
fn settle(store: &FjallStore) -> Duration {
    let started = Instant::now();
    let mut quiet = 0;
    while quiet < 40 {
        quiet = if store.is_compacting() { 0 } else { quiet + 1 };
        thread::sleep(Duration::from_millis(25));
    }
    started.elapsed()
}

/// Runs in a child process: reopens the store and reads. If `write` is set, it then writes and kills itself.
fn reopened(folder: &Path, pins: u64, budget: u64, write: bool) {
    let started = Instant::now();
    let store = FjallStore::open(folder, budget).unwrap();
    let opened = started.elapsed();
    let snapshot = store.snapshot().unwrap();
    assert!(snapshot.get(Tree::Pins, &key(1)).unwrap().is_some());
    let first = started.elapsed();
    let reads = 50_000;
    let timed = |keys: &dyn Fn(u64) -> u64, expected: bool| {
        let begun = Instant::now();
        for n in 0..reads {
            assert_eq!(snapshot.get(Tree::Pins, &key(keys(n))).unwrap().is_some(), expected);
        }
        begun.elapsed() / u32::try_from(reads).unwrap()
    };
    let present = pins / BATCH * BATCH;
    let hit = timed(&|n| n * 7919 % present, true);
    let miss = timed(&|n| pins * 10 + n, false);
    println!(
        "reopened in {opened:?}, first answer after {first:?}; get {hit:?}, miss {miss:?}; RSS {} MiB",
        rss_mib()
    );
    // Drop the snapshot before writing: fjall frees no memtable while a snapshot is open.
    drop(snapshot);
    if write {
        ingest(&store, pins / 2, 0);
        Command::new("kill").args(["-9", &process::id().to_string()]).status().unwrap();
    }
}

fn rss_mib() -> u64 {
    procfs::rss_mib(process::id()).unwrap() as u64
}

fn cpu_seconds() -> f64 {
    procfs::cpu_seconds(process::id()).unwrap()
}
