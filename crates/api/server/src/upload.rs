//! Uploads, as the REST API and the Kubo RPC API take them: a multipart form, with options in the query.

pub mod multipart;
mod parameters;
mod part_head;
pub mod pieces;
pub mod query;
pub mod reports;
mod trickle;

use cluster_api_types::AddedOutput;
use http::{HeaderMap, header};
use std::{sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum number of concurrent uploads, each of which needs a few hundred kilobytes of memory. Uploads beyond the
/// limit are rejected with 429.
const MAX_UPLOADS: usize = 1024;

/// Minimum idle timeout for uploads; the configuration can raise it. It is generous because the content may be piped
/// from a slow program.
pub const SILENCE_LIMIT: Duration = Duration::from_secs(300);

/// Limits the number of running uploads of a server.
#[derive(Debug, Clone)]
pub struct Uploads(Arc<Semaphore>);

impl Default for Uploads {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_UPLOADS)))
    }
}

impl Uploads {
    /// Returns a permit to hold during an upload, or `None` at the limit.
    pub fn begin(self) -> Option<OwnedSemaphorePermit> {
        self.0.try_acquire_owned().ok()
    }
}

/// Returns about how many bytes an upload has, if the client says so.
pub fn announced_size(headers: &HeaderMap) -> Option<u64> {
    let size = headers.get(AddedOutput::SIZE_HEADER).or(headers.get(header::CONTENT_LENGTH))?;
    size.to_str().ok()?.parse().ok()
}
