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
const RUN_LIMIT: Duration = Duration::from_millis(150);

/// Smaller blocks are not the chunks of a large file.
const MIN_BLOCK: u64 = 64 << 10;
const MAX_EXTENTS: usize = 256;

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
    /// The parts of packs that were read last.
    extents: VecDeque<(u64, Range<u64>)>,
    lag: Duration,
}

impl Prefetch {
    /// Calls `read`, which reads `wanted` of the pack `number`. If that continues an earlier read of a slow disk, reads on.
    pub(super) fn around<T>(
        &self,
        file: &File,
        number: u64,
        wanted: Range<u64>,
        read: impl FnOnce() -> T,
    ) -> T {
        let any = |test: &dyn Fn(&Range<u64>) -> bool| {
            self.recent.lock().extents.iter().any(|(pack, extent)| *pack == number && test(extent))
        };
        let is_cached = || any(&|extent| extent.start <= wanted.start && wanted.end <= extent.end);
        if wanted.end - wanted.start < MIN_BLOCK || is_cached() {
            return read();
        }
        let is_slow = self.recent.lock().lag >= SLOW;
        let is_run = is_slow && any(&|extent| (extent.start..extent.end + MIN_BLOCK).contains(&wanted.start));
        let arm = is_run.then(|| self.arm.lock());
        if is_run && is_cached() {
            drop(arm);
            return read();
        }
        let (began, result, mut end) = (Instant::now(), read(), wanted.end);
        let mut piece = vec![0; if is_run { PIECE } else { 0 }];
        while is_run
            && end < wanted.start + RUN
            && began.elapsed() < RUN_LIMIT
            && let Ok(length @ 1..) = file.read_at(&mut piece, end)
        {
            end += length as u64;
        }
        let (mut recent, on_ssd) =
            (self.recent.lock(), Duration::from_nanos(1_000_000 + 2 * (end - wanted.start)));
        recent.lag = (recent.lag + began.elapsed()).saturating_sub(on_ssd).min(4 * SLOW);
        recent.extents.truncate(MAX_EXTENTS - 1);
        recent.extents.push_front((number, wanted.start..end));
        result
    }
}
