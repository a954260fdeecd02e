//! Writes the peerstore file in the background, one write at a time.

use crate::host::peerstore;
use std::path::PathBuf;
use tokio::{sync::oneshot, task::JoinHandle};

/// Keeps the peerstore file up to date. Requests that arrive during a write share the next one.
pub(super) struct PeerstoreWriter {
    path: Option<PathBuf>,
    running: Option<JoinHandle<()>>,
    /// `Some` if a write is wanted, with the callers who wait for it.
    wanted: Option<Vec<oneshot::Sender<()>>>,
}

impl PeerstoreWriter {
    /// Creates a writer. Without a `path`, it writes nothing.
    pub(super) fn new(path: Option<PathBuf>) -> Self {
        Self { path, running: None, wanted: None }
    }

    /// Asks for a write. `waiter` is dropped when that write has ended.
    pub(super) fn request(&mut self, waiter: Option<oneshot::Sender<()>>) {
        if self.path.is_some() {
            self.wanted.get_or_insert_default().extend(waiter);
        }
    }

    /// Starts writing `text`, if a write is wanted and none is running.
    pub(super) fn start(&mut self, text: impl FnOnce() -> String) {
        if self.running.is_none()
            && let Some(waiters) = self.wanted.take()
            && let Some(path) = self.path.clone()
        {
            let text = text();
            self.running = Some(tokio::task::spawn_blocking(move || {
                if let Err(error) = peerstore::write(&path, &text) {
                    tracing::warn!(
                        target: "swarm", path = %path.display(), %error,
                        "cannot write the peerstore file; recently learned peer addresses may be lost at the next restart"
                    );
                }
                drop(waiters);
            }));
        }
    }

    /// Waits for the running write to end. Returns `None` at once if there is none.
    ///
    /// # Cancel safety
    /// The write goes on, and can be awaited again.
    pub(super) async fn finished(&mut self) -> Option<()> {
        _ = self.running.as_mut()?.await;
        self.running = None;
        Some(())
    }
}
