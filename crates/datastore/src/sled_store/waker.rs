//! Unblocks sled flushes that would otherwise hang after a failed write.

use super::failure::{guarded, translate};
use cluster_core::ports::datastore::StoreError;
use sled::Db;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// How often the background thread checks whether a sled write has failed.
const INTERVAL: Duration = Duration::from_millis(500);

/// A background thread that works around a sled bug. If writing the log buffer that holds the start of a batch fails,
/// sled records the error but does not wake the threads blocked in `flush`. This thread then calls `flush` again, which
/// wakes them.
pub(super) struct Waker {
    stop: Option<mpsc::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Waker {
    pub(super) fn start(tree: &Db, folder: &Path) -> Result<Self, StoreError> {
        let (stop, stopped) = mpsc::channel();
        let tree = tree.clone();
        let place = folder.to_owned();
        let look = move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if tree.context.global_error().is_err() {
                    let flush = || tree.flush().map_err(|error| translate(error, "flush", &place));
                    // Flush only to wake the blocked threads; the result is the error that we have already seen.
                    drop(guarded(&place, flush));
                }
            }
        };
        let thread = thread::Builder::new().name("sled-waker".to_owned()).spawn(look);
        let thread = thread.map_err(|error| StoreError::io("start a thread for", folder, error))?;
        Ok(Self { stop: Some(stop), thread: Some(thread) })
    }
}

impl Drop for Waker {
    fn drop(&mut self) {
        // Dropping the sender closes the channel, which tells the thread to exit.
        self.stop.take();
        if let Some(thread) = self.thread.take() {
            // The thread catches sled's panics itself, so the result of `join` can be ignored.
            let _ = thread.join();
        }
    }
}
