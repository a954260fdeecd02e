//! The limit on the files that the process may have open. Each connection counts as a file.

/// Raises the soft limit of open files to the hard one; returns the limit that applies now.
#[cfg(unix)]
pub fn raise_limit() -> u64 {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    /// The hard limit of macOS is infinite, and it refuses that as a soft one. Its default is 256.
    const OPEN_MAX: u64 = 10_240;

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raise = |to| setrlimit(Resource::Nofile, Rlimit { current: to, maximum }).map(|()| to);
    let raised = raise(maximum).or_else(|_| raise(current.map(|current| current.max(OPEN_MAX))));
    let holds = raised.unwrap_or_else(|error| {
        tracing::debug!(target: "swarm", %error, "cannot raise the limit of open files; keeping the current one");
        current
    });
    holds.unwrap_or(u64::MAX)
}

/// Windows has no such limit.
#[cfg(not(unix))]
pub fn raise_limit() -> u64 {
    u64::MAX
}
