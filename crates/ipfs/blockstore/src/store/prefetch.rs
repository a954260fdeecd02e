//! Lets a spinning disk read in long runs. Several readers of large files would otherwise cost it a seek for each block
//! (reference/disks.md#spinning-disks). The runs go to the kernel's page cache, so they take no memory of the process.

use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    fs::File,
    ops::Range,
    os::unix::fs::FileExt,
    time::{Duration, Instant},
};

/// At 150 MB/s, a seek of 8 ms takes an eighth of the time for a run of this length.
const RUN: u64 = 8 << 20;
const PIECE: usize = 1 << 20;

/// On a very slow disk, a run must not keep the other readers waiting.
const RUN_LIMIT: Duration = Duration::from_millis(500);

/// A read from the cache takes less.
const SEEK: Duration = Duration::from_millis(5);

/// Smaller blocks are not the chunks of a large file.
const MIN_BLOCK: u64 = 64 << 10;
const MAX_RUNS: usize = 256;

/// A disk counts as slow once its reads have taken so much longer than an SSD's would.
const SLOW: Duration = Duration::from_millis(30);

#[derive(Default)]
pub(super) struct Prefetch {
    recent: Mutex<Recent>,
    /// Held during a run, so that two do not interleave.
    arm: Mutex<()>,
}

#[derive(Default)]
struct Recent {
    /// The runs in which blocks were read last, each with whether all of it was.
    runs: VecDeque<(Run, bool)>,
    lag: Duration,
}

/// The numbers of a pack, and of a run in it. Runs are aligned, because the blocks of a file are asked for out of order.
type Run = (u64, u64);

impl Recent {
    fn is_cached(&self, run: Run) -> Option<bool> {
        self.runs.iter().find(|(other, _)| *other == run).map(|(_, is_cached)| *is_cached)
    }

    fn record(&mut self, run: Run, is_cached: bool, bytes: u64, took: Duration) {
        let on_ssd = Duration::from_nanos(1_000_000 + 2 * bytes);
        self.lag = (self.lag + took).saturating_sub(on_ssd).min(4 * SLOW);
        self.runs.retain(|(other, _)| *other != run);
        self.runs.truncate(MAX_RUNS - 1);
        self.runs.push_front((run, is_cached));
    }
}

impl Prefetch {
    /// Calls `read`, which reads `wanted` of the pack `number`. On a slow disk, first reads the whole run if a block nearby was read before.
    pub(super) fn around<T>(
        &self,
        file: &File,
        number: u64,
        wanted: Range<u64>,
        read: impl FnOnce() -> T,
    ) -> T {
        let run = (number, (wanted.end - 1) / RUN);
        let length = wanted.end - wanted.start;
        if length < MIN_BLOCK {
            return read();
        }
        let is_cached = |run| self.recent.lock().is_cached(run);
        let is_slow = self.recent.lock().lag >= SLOW;
        let mut arm = (is_slow && is_cached(run) != Some(true)).then(|| self.arm.lock());
        if arm.is_some()
            && is_cached(run)
                .map_or_else(|| is_cached((number, run.1.wrapping_sub(1))).is_some(), |cached| !cached)
        {
            let began = Instant::now();
            let bytes = read_run(file, run.1 * RUN);
            self.recent.lock().record(run, true, bytes, began.elapsed());
        }
        let was_cached = is_cached(run) == Some(true);
        arm.take_if(|_| was_cached);
        let began = Instant::now();
        let result = read();
        let took = began.elapsed();
        let mut recent = self.recent.lock();
        let is_evicted = was_cached && took >= SEEK;
        if !was_cached || is_evicted {
            // The kernel has probably dropped the following runs too.
            recent.runs.retain(|(other, _)| !is_evicted || other.0 != number || other.1 < run.1);
            recent.record(run, false, length, took);
        }
        result
    }
}

/// Returns how many bytes it has read.
fn read_run(file: &File, start: u64) -> u64 {
    // The kernel's own read-ahead would go on beyond the run later, at the cost of two more seeks.
    #[cfg(target_os = "linux")]
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::Random);
    let began = Instant::now();
    let mut piece = vec![0; PIECE];
    let mut done = 0;
    while done < RUN
        && began.elapsed() < RUN_LIMIT
        && let Ok(length @ 1..) = file.read_at(&mut piece, start + done)
    {
        done += length as u64;
    }
    done
}
