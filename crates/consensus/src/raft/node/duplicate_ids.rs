//! Warns processes that are running with the same peer ID, until only one of them is left (see the `runs` module).

use super::{GREET_TIMEOUT, RaftNode, Request};
use std::{sync::Arc, time::Duration};

/// Interval between warnings to processes that share a peer ID.
const INTERVAL: Duration = Duration::from_secs(2);

/// Periodically calls each peer ID that two processes are using, to warn whichever process receives the call. Messages
/// from that peer ID are ignored until a new run ID shows that one of the processes has restarted.
pub(super) async fn notify(node: Arc<RaftNode>) {
    let mut found = node.caller.runs.duplicate_ids();
    loop {
        let doubled = node.caller.runs.doubled();
        for peer in &doubled {
            // `Greet` is a placeholder: `Caller` replaces it with `Request::DuplicateId`.
            let _ = node.caller.call(*peer, &Request::Greet, GREET_TIMEOUT).await;
        }
        tokio::select! {
            biased;
            () = node.stop.cancelled() => return,
            () = tokio::time::sleep(INTERVAL), if !doubled.is_empty() => {}
            // `changed` cannot fail, because the node owns the channel's sender.
            _ = found.changed() => {}
        }
    }
}
