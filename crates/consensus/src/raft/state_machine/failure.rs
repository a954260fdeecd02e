//! Errors of the state machine, and a helper for blocking work.

use cluster_core::ports::datastore::StoreError;
use cluster_runtime::GroupFailed;

/// Why the state machine has failed.
#[derive(Debug, thiserror::Error)]
pub enum StateMachineError {
    /// The store fails.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The writer of the pinset could not write a group of changes.
    #[error(transparent)]
    Writer(#[from] GroupFailed),
    /// A blocking task was cancelled because the peer is shutting down.
    #[error("the peer is stopping")]
    Stopping,
}

/// Runs work that blocks on the disk.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StateMachineError> {
    let done = cluster_runtime::blocking(work).await;
    Ok(done.map_err(|_| StateMachineError::Stopping)??)
}
