//! The importer of uploads. A peer runs it for `POST /add`, and `cluster-ctl` to send only missing blocks, so both get the
//! same CIDs and the same list of entries.

mod file;
mod folders;
mod importer;
mod options;

pub use importer::{ImportSink, Imported, Importer};

use cluster_core::ports::{add_api::AddInputError, cluster_api::ApiError};

/// Makes the error for an upload that cannot be read. `error` says what is wrong with it.
pub fn malformed(error: impl std::fmt::Display) -> ApiError {
    AddInputError::Malformed(error.to_string()).into()
}
