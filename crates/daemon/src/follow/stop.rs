//! `cluster-follow <name> stop`: gracefully shuts down the running follower, regardless of how it was started.

use super::{FollowError, Follower};
use cluster_config::ExecutionLock;
use rustix::process::{Signal, kill_process};
use std::time::{Duration, Instant};

/// How long to wait for the peer to exit. Longer than all of the peer's own shutdown timeouts combined.
const LIMIT: Duration = Duration::from_secs(60);

/// How often to check whether the peer's process has exited.
const POLL: Duration = Duration::from_millis(20);

/// The outcome of `stop`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopAnswer {
    /// The peer was running and has now exited.
    Stopped,
    /// No peer was running.
    NotRunning,
}

/// Stops the peer and waits for it to exit. Finds the process by asking the OS who holds the folder's lock, so a stale
/// lock file is harmless.
///
/// # Errors
/// The follower is not initialised, the user may not stop the process, or it does not end in time.
pub fn stop(follower: &Follower) -> Result<StopAnswer, FollowError> {
    follower.check_initialized()?;
    let holder = || ExecutionLock::holder(follower.base()).map_err(FollowError::Stop);
    let Some(pid) = holder()? else { return Ok(StopAnswer::NotRunning) };
    kill_process(pid, Signal::TERM).map_err(|error| FollowError::Stop(error.into()))?;
    let deadline = Instant::now() + LIMIT;
    while holder()? == Some(pid) {
        if Instant::now() > deadline {
            return Err(FollowError::StillRunning { pid: pid.as_raw_nonzero().get(), limit: LIMIT });
        }
        std::thread::sleep(POLL);
    }
    Ok(StopAnswer::Stopped)
}
