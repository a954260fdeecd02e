//! Works on several pairs at once, since a command mostly waits for the peers.

use parking_lot::Mutex;
use std::{iter, thread};

const WORKERS: usize = 4;

/// Calls `work` for each item, and returns when all are done.
pub(super) fn in_parallel<T>(items: impl Iterator<Item = T> + Send, work: impl Fn(T) + Sync) {
    let queue = Mutex::new(items);
    let next = || queue.lock().next();
    thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| iter::from_fn(next).for_each(&work));
        }
    });
}
