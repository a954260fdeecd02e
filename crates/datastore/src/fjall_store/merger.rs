//! The thread that compacts a keyspace when fjall falls behind.
//!
//! fjall does one compaction after each flush, and no other. A large keyspace needs more than that, so its new tables
//! pile up. Commits would then wait for a compaction that only a further commit can start.

use fjall::{Database, Keyspace};
use lsm_tree::AbstractTree as _;
use std::io;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The thread helps while a keyspace has this many unmerged tables. fjall slows down commits from twenty on. Helping
/// sooner costs more in all, because smaller merges rewrite each row more often.
const HELP_FROM_TABLES: usize = 16;

/// Pause after an attempt that found the tables in use by fjall's own compaction.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Handle of the thread. Dropping it waits for the running compaction.
pub(super) struct Merger {
    /// Always set, except in `drop`.
    running: Option<(SyncSender<()>, JoinHandle<()>)>,
}

impl Merger {
    pub(super) fn start(database: Database, spaces: Vec<Keyspace>) -> io::Result<Self> {
        let (wake, woken) = mpsc::sync_channel(1);
        let thread = thread::Builder::new().name("merger".to_owned()).spawn(move || {
            if let Err(error) = run(&database, &spaces, &woken) {
                tracing::error!(%error, "cannot merge the tables of the store");
            }
        })?;
        Ok(Self { running: Some((wake, thread)) })
    }

    /// Wakes the thread if a keyspace with so many unmerged tables needs it.
    pub(super) fn note_unmerged(&self, tables: usize) {
        if let Some((wake, _)) = self.running.as_ref().filter(|_| tables >= HELP_FROM_TABLES) {
            // If the channel is full, the thread is about to wake up.
            let _ = wake.try_send(());
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.running.as_ref().is_some_and(|(_, thread)| thread.is_finished())
    }
}

impl Drop for Merger {
    fn drop(&mut self) {
        if let Some((wake, thread)) = self.running.take() {
            drop(wake);
            // The panic hook has logged any panic.
            let _ = thread.join();
        }
    }
}

/// Runs until the [`Merger`] is dropped or a compaction fails.
fn run(database: &Database, spaces: &[Keyspace], woken: &Receiver<()>) -> Result<(), lsm_tree::Error> {
    let mut pause = Duration::MAX;
    while woken.recv_timeout(pause) != Err(RecvTimeoutError::Disconnected) {
        pause = Duration::MAX;
        for space in spaces.iter().filter(|space| space.tree.l0_run_count() >= HELP_FROM_TABLES) {
            let before = space.tree.current_version().id();
            let unread_below = database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
            // This does the keyspace's most urgent compaction, which may be in a deeper level.
            space.tree.compact(space.config.compaction_strategy.clone(), unread_below)?;
            if space.tree.current_version().id() == before {
                thread::sleep(RETRY_DELAY);
            }
            pause = Duration::ZERO;
        }
    }
    Ok(())
}
