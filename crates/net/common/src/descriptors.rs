//! The limit on the files that the process may have open. Each connection counts as a file.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit of open files to the hard one; returns the limit that applies now.
pub fn raise_limit() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    let holds = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => limit.maximum,
        Err(error) => {
            tracing::debug!(target: "swarm", %error, "cannot raise the limit of open files; keeping the current one");
            limit.current
        }
    };
    holds.unwrap_or(u64::MAX)
}
