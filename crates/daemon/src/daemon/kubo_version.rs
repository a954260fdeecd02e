//! Says once that the peer's Kubo is too old (reference/kubo-versions.md).

use cluster_core::{Backoff, ports::ipfs_connector::IpfsError};
use cluster_kubo::{Kubo, KuboConfig, TooOld};
use std::time::Duration;

/// Kubo may start after the peer.
const RETRIES: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(30) };

/// The peer goes on in any case, because it can still pin, and holds copies that others need.
pub(super) async fn check(config: KuboConfig) {
    let Ok(kubo) = Kubo::new(config) else { return };
    let mut delay = RETRIES.first;
    let version = loop {
        match kubo.version().await {
            Err(IpfsError::Unreachable { .. } | IpfsError::Timeout { .. }) => tokio::time::sleep(delay).await,
            answer => break answer.ok(),
        }
        delay = RETRIES.longer(delay);
    };
    if let Some(old) = version.and_then(TooOld::of) {
        tracing::error!(target: "ipfshttp", "{old}; {}", TooOld::REMEDY);
    }
}
