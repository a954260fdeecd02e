//! Polls a pin until it reaches a target status, such as `pinned`.

use crate::{Cid, Client, ClientError, Scope, TrackerStatus};
use cluster_api_types::{GlobalPinInfo, PeerText, PinActivity, ShardSummary, VerbosePinInfo};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// Delays before the first few polls, in milliseconds. They are short because most pins complete almost immediately.
/// Later polls use [`POLL_EVERY`].
const PAUSES_MS: [u64; 4] = [100, 200, 300, 400];
const POLL_EVERY: Duration = Duration::from_secs(1);

/// The condition that [`Client::wait`] waits for.
///
/// # When an error ends the wait
/// The wait fails when a peer stays in an error status for `patience`. Error statuses are `undefined`, `cluster_error`,
/// `pin_error`, `unpin_error` and, while waiting for `pinned`, `unexpectedly_unpinned`. Any other status in between,
/// such as `pinning` during the next attempt, restarts the time. So the wait survives the restart of an IPFS daemon,
/// but fails for a CID that nobody has. With `Duration::ZERO` the first error ends the wait. With a `limit`, errors end
/// the wait only when fewer than `limit` peers can still reach the target.
///
/// For a sharded root, `limit` counts the copies of each shard, and an error of any holder ends the wait.
///
/// Go's client gives up on the first error, although its peers would retry, and never gives up on
/// `unexpectedly_unpinned`.
#[derive(Debug, Clone)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct WaitFor {
    /// The pin whose status is polled.
    pub cid: Cid,
    /// Whether to check the pin's status on all peers or only on the contacted peer.
    pub scope: Scope,
    /// The wanted status.
    pub target: TrackerStatus,
    /// How many peers must reach `target`. If 0 or too large, waits for all peers that can reach it.
    pub limit: usize,
    /// How long a peer may stay in an error status before the wait fails.
    pub patience: Duration,
}

/// The progress of a wait, as of one poll of the pin's status.
#[derive(Debug)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct WaitProgress<'a> {
    /// The status on all peers.
    pub info: &'a GlobalPinInfo,
    /// How many peers have the wanted status.
    pub reached: usize,
    /// How many peers must have the wanted status.
    pub needed: usize,
}

/// An error returned by [`Client::wait`].
#[derive(Debug, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum WaitError {
    /// The request for the status failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A peer reported an error status for the pin for longer than [`WaitFor::patience`].
    #[error("error has occurred while attempting to reach status: {target} ({peer}: {status}{})", colon(.error))]
    Failed {
        /// The wanted status.
        target: TrackerStatus,
        /// Name or ID of the peer.
        peer: String,
        /// The pin's status on that peer.
        status: TrackerStatus,
        /// The error that the peer reports; may be empty.
        error: String,
    },
}

fn colon(error: &str) -> String {
    if error.is_empty() { String::new() } else { format!(": {error}") }
}

impl WaitFor {
    /// Creates a condition that waits for `target` on every peer, tolerating error statuses for up to ten seconds.
    pub fn new(cid: Cid, target: TrackerStatus) -> Self {
        Self { cid, scope: Scope::Cluster, target, limit: 0, patience: Duration::from_secs(10) }
    }

    /// Counts the peers on which the pin can reach the target status. When waiting for `pinned`, excludes peers that
    /// report `remote`, since the pin is not allocated to them (reference/rest-api.md#clients).
    fn candidates(&self, info: &GlobalPinInfo) -> usize {
        let stays_out = |s| self.target == TrackerStatus::Pinned && s == TrackerStatus::Remote;
        info.peers().filter(|(_, p)| !stays_out(p.status)).count()
    }

    fn needed(&self, info: &GlobalPinInfo) -> usize {
        let candidates = self.candidates(info);
        if self.limit == 0 { candidates } else { self.limit.min(candidates) }
    }

    fn progress<'a>(&self, info: &'a GlobalPinInfo) -> WaitProgress<'a> {
        let reached = info.peers().filter(|(_, p)| p.status == self.target).count();
        WaitProgress { info, reached, needed: self.needed(info) }
    }

    /// A holder has only some shards, so the peers are enough only if all are done.
    fn has_shards(&self, shards: &ShardSummary, all_peers: &WaitProgress<'_>) -> bool {
        let has_limit = self.limit > 0 && shards.fewest_copies >= self.limit as u64;
        !shards.splitting && (has_limit || (all_peers.is_enough() && shards.complete == shards.total))
    }

    fn is_error(&self, status: TrackerStatus) -> bool {
        use TrackerStatus as S;
        match status {
            S::Undefined | S::ClusterError | S::PinError | S::UnpinError => true,
            S::UnexpectedlyUnpinned => self.target == S::Pinned,
            _ => false,
        }
    }
}

impl WaitProgress<'_> {
    fn is_enough(&self) -> bool {
        self.info.peers().next().is_some() && self.reached >= self.needed
    }
}

/// The time at which each failing peer was first seen in an error status.
#[derive(Default)]
struct Errors(BTreeMap<PeerText, Instant>);

impl Errors {
    /// Processes one poll result, giving up on peers that have been failing for `wait.patience`. Returns an error if
    /// too few peers remain to satisfy `wait`.
    fn on_poll(&mut self, wait: &WaitFor, info: &GlobalPinInfo, now: Instant) -> Option<WaitError> {
        let mut still = BTreeMap::new();
        let mut failure = None;
        let mut given_up = 0;
        for (peer, status) in info.peers().filter(|(_, p)| wait.is_error(p.status)) {
            let since = self.0.get(peer).copied().unwrap_or(now);
            if now.duration_since(since) >= wait.patience {
                given_up += 1;
                failure = Some(WaitError::Failed {
                    target: wait.target,
                    peer: if status.peername.is_empty() { peer.to_string() } else { status.peername.clone() },
                    status: status.status,
                    error: status.error.clone(),
                });
            }
            still.insert(peer.clone(), since);
        }
        if wait.candidates(info) >= wait.needed(info) + given_up {
            failure = None;
        }
        if info.peers().next().is_none() {
            // If no peer reports a status, track a placeholder peer as failing, so that `patience` still applies.
            let nobody = PeerText::default();
            let since = self.0.get(&nobody).copied().unwrap_or(now);
            if now.duration_since(since) >= wait.patience {
                failure = Some(WaitError::Failed {
                    target: wait.target,
                    peer: "no peer".to_owned(),
                    status: TrackerStatus::Undefined,
                    error: String::new(),
                });
            }
            still.insert(nobody, since);
        }
        self.0 = still;
        failure
    }
}

impl Client {
    /// Polls until the pin has the wanted status and returns the last result. That may take as long as pinning takes;
    /// limit it with a timeout.
    ///
    /// # Errors
    /// When a request fails, or a peer stays in an error status (see [`WaitFor`]).
    pub async fn wait(&self, wait: &WaitFor) -> Result<GlobalPinInfo, WaitError> {
        self.wait_with_progress(wait, |_| ()).await
    }

    /// Like [`Client::wait`]. Also passes the result of each poll to `on_progress`, to show progress.
    ///
    /// # Errors
    /// Those of [`Client::wait`].
    pub async fn wait_with_progress(
        &self,
        wait: &WaitFor,
        mut on_progress: impl FnMut(&WaitProgress<'_>),
    ) -> Result<GlobalPinInfo, WaitError> {
        self.wait_with_activity(wait, |progress, _| on_progress(progress)).await
    }

    /// Like [`Client::wait_with_progress`], with the activity of the peers that a [verbose](Client::verbose) client gets.
    ///
    /// # Errors
    /// Those of [`Client::wait`].
    pub async fn wait_with_activity(
        &self,
        wait: &WaitFor,
        mut on_progress: impl FnMut(&WaitProgress<'_>, &BTreeMap<PeerText, PinActivity>),
    ) -> Result<GlobalPinInfo, WaitError> {
        let mut errors = Errors::default();
        let mut pauses = PAUSES_MS.into_iter().map(Duration::from_millis);
        loop {
            sleep(pauses.next().unwrap_or(POLL_EVERY)).await;
            let VerbosePinInfo { info, activity, shards, .. } =
                match self.progress(&wait.cid, wait.scope).await {
                    // A tenant's limit on requests, or a busy peer.
                    Err(error) if error.code() == 429 => continue,
                    answer => answer?,
                };
            let shards =
                shards.filter(|_| wait.target == TrackerStatus::Pinned && wait.scope == Scope::Cluster);
            let of_peers = WaitFor { limit: if shards.is_some() { 0 } else { wait.limit }, ..*wait };
            let progress = of_peers.progress(&info);
            on_progress(&progress, &activity);
            if shards.map_or_else(|| progress.is_enough(), |shards| wait.has_shards(&shards, &progress)) {
                return Ok(info);
            }
            if let Some(failure) = errors.on_poll(&of_peers, &info, Instant::now()) {
                return Err(failure);
            }
        }
    }
}

#[cfg(test)]
mod tests;
