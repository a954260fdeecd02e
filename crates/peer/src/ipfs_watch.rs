//! Caches the IPFS daemon's identity, so that pin statuses can include it without calling the daemon.

use arc_swap::ArcSwap;
use cluster_core::ports::{
    IpfsConnector,
    ipfs_connector::{IpfsError, IpfsId},
};
use cluster_runtime::Rounds;
use std::{sync::Arc, time::Duration};

/// How often a reachable daemon is queried for its ID.
const INTERVAL: Duration = Duration::from_secs(30);

/// How often a daemon that does not answer is queried again.
const RETRY: Duration = Duration::from_secs(1);

/// While the daemon does not answer, only the first failure and then one in this many is logged.
const LOG_EVERY: u32 = 10;

/// The IPFS daemon's most recently reported identity; `None` until its first reply.
#[derive(Debug, Clone, Default)]
pub struct IpfsWatch(Arc<ArcSwap<Option<IpfsId>>>);

impl IpfsWatch {
    /// Returns the identity from the daemon's last answer; `None` if it has never answered.
    pub fn last(&self) -> Arc<Option<IpfsId>> {
        self.0.load_full()
    }

    /// Stores the identity that the daemon has just given.
    pub fn note(&self, id: IpfsId) {
        self.0.store(Arc::new(Some(id)));
    }

    /// Returns the job that polls the IPFS daemon for its identity. `ready` is called when the daemon first responds.
    pub fn rounds(
        self,
        ipfs: Arc<dyn IpfsConnector>,
        ready: impl FnOnce(&IpfsId) + Send + 'static,
    ) -> impl Rounds {
        Querying { watch: self, ipfs, ready: Some(ready), failures: 0 }
    }
}

struct Querying<F> {
    watch: IpfsWatch,
    ipfs: Arc<dyn IpfsConnector>,
    ready: Option<F>,
    /// Failed queries since the last answer.
    failures: u32,
}

impl<F: FnOnce(&IpfsId) + Send + 'static> Rounds for Querying<F> {
    async fn round(&mut self) -> Duration {
        match self.ipfs.id().await {
            Ok(id) => {
                self.failures = 0;
                if let Some(ready) = self.ready.take() {
                    ready(&id);
                }
                self.watch.note(id);
                INTERVAL
            }
            Err(error) => {
                log_failure(&error, self.failures);
                self.failures += 1;
                RETRY
            }
        }
    }
}

fn log_failure(error: &IpfsError, failures: u32) {
    if failures.is_multiple_of(LOG_EVERY) {
        tracing::warn!(
            target: "ipfshttp", %error,
            "the IPFS daemon does not answer; failed pins are retried once the daemon is back"
        );
    }
}
