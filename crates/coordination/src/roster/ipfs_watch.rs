//! Watches the IPFS daemon: caches its identity for pin statuses, and notices when it may have lost its pins.

use arc_swap::ArcSwap;
use cluster_core::ports::cluster_api::ApiError;
use cluster_core::{
    UnixMillis,
    ports::{IpfsConnector, ipfs_connector::IpfsId},
};
use cluster_runtime::round;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

/// How often the daemon is queried for its ID. Often enough that a restart makes a query fail.
const INTERVAL: Duration = Duration::from_secs(1);

/// While the daemon does not answer, only the first failure and then one in this many is logged.
const LOG_EVERY: u32 = 10;

/// A daemon that is only busy tells its ID within this time.
const ID_LIMIT: Duration = Duration::from_secs(3);

/// What is known of the IPFS daemon. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct IpfsWatch(Arc<Known>);

#[derive(Debug, Default)]
struct Known {
    id: ArcSwap<Option<IpfsId>>,
    is_down: AtomicBool,
    /// When the running query began.
    asked: parking_lot::Mutex<Option<tokio::time::Instant>>,
    is_in_doubt: AtomicBool,
    has_losses: AtomicBool,
    /// See [`IpfsWatch::lost_before`]; 0 for `None`.
    lost_before: AtomicU64,
}

impl IpfsWatch {
    /// Returns the identity from the daemon's last answer; `None` if it has never answered.
    pub fn last(&self) -> Arc<Option<IpfsId>> {
        self.0.id.load_full()
    }

    /// Stores the identity that the daemon has just given.
    pub fn note(&self, id: IpfsId) {
        let now = id.id;
        if let Some(before) = self.0.id.swap(Arc::new(Some(id))).as_ref()
            && before.id != now
        {
            tracing::warn!(target: "ipfshttp", before = %before.id, %now, "the IPFS daemon has another ID");
            self.doubt();
        }
    }

    /// Returns whether the last query of the daemon has failed.
    pub(crate) fn is_down(&self) -> bool {
        self.0.is_down.load(Ordering::Relaxed)
    }

    /// Returns whether the daemon seems frozen.
    pub(crate) fn is_stalled(&self) -> bool {
        self.0.asked.lock().is_some_and(|at| at.elapsed() >= ID_LIMIT)
    }

    /// Waits for that. For calls that may take long on a daemon that runs.
    pub(crate) async fn until_stalled(&self) -> ApiError {
        loop {
            tokio::time::sleep(INTERVAL / 4).await;
            if self.is_stalled() {
                return ApiError::Impossible {
                    what: "ask the IPFS daemon",
                    cause: "it does not respond".to_owned(),
                };
            }
        }
    }

    /// Notes that the daemon may have lost pins.
    pub fn doubt(&self) {
        self.0.is_in_doubt.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`IpfsWatch::doubt`] was called since the last call of this method.
    pub(crate) fn take_doubt(&self) -> bool {
        self.0.is_in_doubt.swap(false, Ordering::Relaxed)
    }

    /// Returns whether the daemon has lost pins, and the search for all of them is not over.
    pub(crate) fn has_losses(&self) -> bool {
        self.0.has_losses.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_losses(&self, is_so: bool) {
        self.0.has_losses.store(is_so, Ordering::Relaxed);
    }

    /// Returns a time if the daemon seems to have lost all that was pinned before it, and the store does not say so yet.
    pub(crate) fn lost_before(&self) -> Option<UnixMillis> {
        Some(self.0.lost_before.load(Ordering::Relaxed)).filter(|time| *time > 0).map(UnixMillis)
    }

    pub(crate) fn set_lost_before(&self, time: Option<UnixMillis>) {
        self.0.lost_before.store(time.map_or(0, |time| time.0), Ordering::Relaxed);
    }

    /// Runs the job that polls the IPFS daemon for its identity. `ready` is called when the daemon first responds.
    pub async fn run(self, ipfs: Arc<dyn IpfsConnector>, ready: impl FnOnce(&IpfsId)) {
        let mut ready = Some(ready);
        let mut failures_in_a_row = 0_u32;
        loop {
            *self.0.asked.lock() = Some(tokio::time::Instant::now());
            let answer = round(ipfs.id()).await;
            *self.0.asked.lock() = None;
            match answer {
                Ok(id) => {
                    if std::mem::take(&mut failures_in_a_row) > 0 {
                        self.doubt();
                    }
                    if let Some(ready) = ready.take() {
                        ready(&id);
                    }
                    self.note(id);
                }
                Err(error) => {
                    if failures_in_a_row.is_multiple_of(LOG_EVERY) {
                        tracing::warn!(
                            target: "ipfshttp", %error,
                            "the IPFS daemon does not answer; failed pins are retried once the daemon is back"
                        );
                    }
                    failures_in_a_row += 1;
                }
            }
            self.0.is_down.store(failures_in_a_row > 0, Ordering::Relaxed);
            tokio::time::sleep(INTERVAL).await;
        }
    }
}
