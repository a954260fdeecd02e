//! Why a store cannot be opened.

use cluster_core::ErrorKind;
use cluster_core::ports::datastore::StoreError;
use std::path::PathBuf;

/// An error while opening a store, or the parent folder that holds its generations.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The store itself cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store was created by a different storage engine from the configured one.
    #[error(
        "cannot open the store at {path}: it uses the engine {found:?}, but {configured:?} is configured. Change \
         the configuration back. To switch engines, run `state backup` with the old configuration, then `state \
         restore` with the new one"
    )]
    OtherEngine {
        /// Folder of the store.
        path: PathBuf,
        /// The engine that created the store.
        found: String,
        /// Engine that is configured.
        configured: &'static str,
    },
}

/// For a store whose engine is not a matter of configuration, so that another engine's name can only be damage.
impl From<OpenError> for StoreError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Store(error) => error,
            OpenError::OtherEngine { path, found, .. } => {
                Self::Damaged { path, detail: format!("it names the engine {found:?}") }
            }
        }
    }
}

impl OpenError {
    /// Classifies the error.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Store(error) => error.kind(),
            Self::OtherEngine { .. } => ErrorKind::Fatal,
        }
    }
}
