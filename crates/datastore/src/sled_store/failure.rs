//! Converts sled's errors and panics to `StoreError`.

use crate::durable_file::is_missing_content;
use cluster_core::ports::datastore::StoreError;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

/// A substring of sled's error message when its database is already locked.
const LOCKED: &str = "could not acquire lock";

/// Runs `call`, turning a panic into an error about the database at `path`. sled often panics on corrupt files, which
/// must not kill the calling thread.
pub(super) fn guarded<T>(path: &Path, call: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|_| {
        let detail =
            "the engine panicked while it read its files; its message is above in the log".to_owned();
        Err(StoreError::Damaged { path: path.to_owned(), detail })
    })
}

/// Converts a sled error to a `StoreError`. `action` is the verb for the failed operation on `path`, such as "write".
pub(super) fn translate(error: sled::Error, action: &'static str, path: &Path) -> StoreError {
    match error {
        sled::Error::Io(source) if source.to_string().contains(LOCKED) => {
            StoreError::Locked { path: path.to_owned() }
        }
        sled::Error::Io(source) if is_missing_content(&source) => {
            StoreError::Damaged { path: path.to_owned(), detail: source.to_string() }
        }
        sled::Error::Io(source) => StoreError::io(action, path, source),
        other => StoreError::Damaged { path: path.to_owned(), detail: other.to_string() },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    fn translated(error: io::Error) -> StoreError {
        translate(sled::Error::Io(error), "write", Path::new("/store"))
    }

    #[test]
    fn errors_keep_their_meaning() {
        assert!(matches!(translated(io::Error::from_raw_os_error(28)), StoreError::DiskFull { .. }));
        // sled clones errors to pass them between threads, so a cloned `ENOSPC` must be recognised too.
        let copy = sled::Error::Io(io::Error::from_raw_os_error(28)).clone();
        assert!(matches!(translate(copy, "write", Path::new("/store")), StoreError::DiskFull { .. }));
        assert!(matches!(translated(io::Error::from_raw_os_error(5)), StoreError::Io { .. }));
        assert!(matches!(translated(io::ErrorKind::UnexpectedEof.into()), StoreError::Damaged { .. }));
        let locked = io::Error::other("could not acquire lock on \"db\"");
        assert!(matches!(translated(locked), StoreError::Locked { .. }));
    }

    #[test]
    fn a_panic_is_damage() {
        let answer: Result<(), _> = guarded(Path::new("/store"), || panic!("on purpose"));
        assert!(matches!(answer, Err(StoreError::Damaged { .. })));
    }
}
