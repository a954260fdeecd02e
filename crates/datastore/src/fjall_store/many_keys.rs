//! Looks up many keys on several threads. In a large store nearly every key costs three reads of a file and the
//! decompression of a block.

use cluster_core::ports::datastore::StoreError;
use parking_lot::Mutex;
use std::panic::resume_unwind;
use std::sync::LazyLock;
use std::thread;
use std::time::{Duration, Instant};

/// A thread takes this many keys at a time, so that all threads finish at about the same time.
const PART: usize = 16;

/// Looking up this many keys takes much longer than starting a thread, even if their files are in memory.
const KEYS_PER_THREAD: usize = 256;

/// A part that takes longer than this had to wait for the disk. From memory, it takes a third of that.
const FROM_DISK: Duration = Duration::from_millis(1);

/// Limit on the threads that one call starts. More than the cores help only because a disk serves many reads at once.
const MAX_HELPERS: usize = 16;

static CORES: LazyLock<usize> = LazyLock::new(|| thread::available_parallelism().map_or(1, usize::from));

/// Returns what `get` returns for each of `keys`, in the same order.
pub(super) fn read(
    keys: &[&[u8]],
    get: impl Fn(&[u8]) -> Result<Option<Vec<u8>>, StoreError> + Sync,
) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
    let mut values = vec![None; keys.len()];
    let mut lookups: Vec<_> = keys.iter().copied().zip(&mut values).collect();
    // Neighbouring keys share blocks of the tables' filters and indexes.
    lookups.sort_unstable_by_key(|(key, _)| *key);
    let parts = Mutex::new(lookups.chunks_mut(PART));
    // Reads the next part, and returns how many came after it.
    let read_part = || -> Result<usize, StoreError> {
        let mut parts = parts.lock();
        let part = parts.next().unwrap_or_default();
        let left = parts.len();
        drop(parts);
        for (key, value) in part {
            **value = get(key)?;
        }
        Ok(left)
    };
    let help = || -> Result<(), StoreError> {
        while read_part()? > 0 {}
        Ok(())
    };
    thread::scope(|scope| {
        let mut helpers = Vec::new();
        let mut wanted = (keys.len() / KEYS_PER_THREAD).min(*CORES - 1);
        loop {
            // If the system has no thread to spare, this one does the work.
            let start = |_| thread::Builder::new().spawn_scoped(scope, help).ok();
            helpers.extend((helpers.len()..wanted.min(MAX_HELPERS)).map_while(start));
            let began = Instant::now();
            match read_part()? {
                0 => break,
                left if began.elapsed() > FROM_DISK => wanted = left / 2,
                _ => {}
            }
        }
        helpers.into_iter().try_for_each(|helper| helper.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })?;
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    fn keys(count: u16) -> Vec<[u8; 2]> {
        (0..count).map(u16::to_le_bytes).collect()
    }

    #[test]
    fn slow_reads_are_shared_among_threads_and_keep_their_order() {
        let keys = keys(200);
        let threads = Mutex::new(HashSet::new());
        let values = read(&Vec::from_iter(keys.iter().rev().map(|key| &key[..])), |key| {
            threads.lock().insert(thread::current().id());
            // The first part is slow. The next one lasts until another thread has joined in.
            thread::sleep(FROM_DISK / 8);
            let began = Instant::now();
            while usize::from(key[0]) == PART && threads.lock().len() < 2 {
                assert!(began.elapsed() < Duration::from_secs(60), "no other thread reads");
                thread::yield_now();
            }
            Ok(Some(key.to_vec()))
        });
        assert_eq!(values.unwrap(), Vec::from_iter(keys.iter().rev().map(|key| Some(key.to_vec()))));
    }

    #[test]
    fn the_error_of_any_thread_fails_the_call() {
        let keys = keys(1000);
        for bad in keys.iter().step_by(37) {
            let get = |key: &[u8]| if key == bad { Err(StoreError::Closed) } else { Ok(None) };
            assert!(read(&Vec::from_iter(keys.iter().map(|key| &key[..])), get).is_err(), "{bad:?}");
        }
    }
}
