//! Connects the daemon to a pin's *origins* (other IPFS nodes that may have the content) while pinning is in progress.

use super::Kubo;
use crate::rpc::Deadline;
use futures_util::{StreamExt, stream};
use multiaddr::Multiaddr;
use std::time::Duration;

/// How many origins of one pin are tried (reference/behaviour.md#calls-to-ipfs).
const MAX_ORIGINS: usize = 10;

/// Timeout for connecting to one origin. A reachable daemon responds much sooner.
const CONNECT_DEADLINE: Duration = Duration::from_secs(15);

/// Overall timeout for connecting to a pin's origins.
const ALL_DEADLINE: Duration = Duration::from_mins(1);

impl Kubo {
    /// Asks the daemon to connect to the first ten origins. Failures do not matter: the content may be elsewhere.
    pub(super) async fn connect_origins(&self, origins: &[Multiaddr]) {
        let all = Deadline::within(ALL_DEADLINE);
        let one = self.request_timeout.min(CONNECT_DEADLINE);
        let connects =
            stream::iter(origins.iter().take(MAX_ORIGINS)).for_each_concurrent(None, |origin| async move {
                if let Err(error) = self.connect(origin, all, one).await {
                    tracing::debug!(
                        target: "ipfshttp", %origin, %error,
                        "the IPFS daemon cannot connect to an address listed in a pin's `origins` option"
                    );
                }
            });
        connects.await;
    }
}
