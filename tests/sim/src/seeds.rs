//! Runs a simulation with many random seeds, in parallel on all cores.

use anyhow::Result as Anyhow;
use parking_lot::Mutex;
use std::{
    ops::{AddAssign, Range},
    panic::{RefUnwindSafe, catch_unwind},
    sync::{
        atomic::{AtomicU64, Ordering},
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::Duration,
};

/// A seed that runs longer is reported as hanging.
const SLOW_SEED: Duration = Duration::from_secs(120);

/// The seed of a failed simulation run, and the reason for the failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedSeed {
    /// The random seed that reproduces the failure.
    pub seed: u64,
    /// The error message, including its chain of causes.
    pub reason: String,
}

/// Runs the simulation `play` with one seed, and converts a panic into an ordinary failure.
///
/// # Errors
/// If the seed fails.
pub fn try_seed<S>(seed: u64, play: impl Fn(u64) -> Anyhow<S> + RefUnwindSafe) -> Result<S, FailedSeed> {
    let (_running, ended) = mpsc::channel::<()>();
    thread::spawn(move || {
        if ended.recv_timeout(SLOW_SEED) == Err(RecvTimeoutError::Timeout) {
            eprintln!("seed {seed} has been running for {SLOW_SEED:?}, and may hang");
        }
    });
    match catch_unwind(|| play(seed)) {
        Ok(Ok(summary)) => Ok(summary),
        Ok(Err(error)) => Err(FailedSeed { seed, reason: format!("{error:#}") }),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            let text = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("a panic");
            Err(FailedSeed { seed, reason: format!("seed {seed} panics: {text}") })
        }
    }
}

/// Runs one simulation per seed, in parallel on all cores, and stops at the first failure. Calls `progress` with the
/// number of completed runs.
///
/// # Errors
/// If a seed fails. If several fail at about the same time, returns the failure of the lowest one.
pub fn run_many<S: AddAssign + Default + Send>(
    seeds: Range<u64>,
    play: impl Fn(u64) -> Anyhow<S> + RefUnwindSafe + Sync,
    progress: impl Fn(u64) + Sync,
) -> Result<S, FailedSeed> {
    let next = AtomicU64::new(seeds.start);
    let done = AtomicU64::new(0);
    let total = Mutex::new(S::default());
    let failed: Mutex<Option<FailedSeed>> = Mutex::new(None);
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        return;
                    }
                    match try_seed(seed, &play) {
                        Ok(summary) => {
                            *total.lock() += summary;
                            progress(done.fetch_add(1, Ordering::Relaxed) + 1);
                        }
                        Err(failure) => {
                            next.store(seeds.end, Ordering::Relaxed);
                            let mut failed = failed.lock();
                            if failed.as_ref().is_none_or(|other| failure.seed < other.seed) {
                                *failed = Some(failure);
                            }
                        }
                    }
                }
            });
        }
    });
    match failed.into_inner() {
        Some(failure) => Err(failure),
        None => Ok(total.into_inner()),
    }
}
