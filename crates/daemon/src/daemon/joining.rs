//! Joins the cluster through the peers that `--bootstrap` names.

use cluster_admin::{BesideGo, OpenedState, StateError};
use cluster_coordination::{Informers, Peer};
use cluster_core::{
    Multiaddr, Named, PeerId,
    ports::cluster_api::Scope,
    trust::{Trust, TrustSet},
};
use futures_util::StreamExt;
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::Notify;

/// Delay before retrying a failed attempt to join the cluster.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Options for joining a cluster at startup.
#[derive(Debug, Clone, Default)]
pub struct Bootstrap {
    /// The peers to join: addresses that end in `/p2p/<id>`, or `/dnsaddr/<domain>` addresses that resolve to them.
    pub addresses: Vec<Multiaddr>,
    /// Whether to add the bootstrap peers to this peer's trusted peers.
    pub trusted: bool,
    /// What to do if our store is empty but the base folder holds a Go IPFS Cluster peer's state.
    pub beside_go: BesideGo,
    /// The file that `init --join` has left. It is deleted once the peer has joined.
    pub join_file: Option<PathBuf>,
}

impl Bootstrap {
    /// Returns the bootstrap peers to trust. Excludes peers found through `/dnsaddr`, so that control of a domain does
    /// not grant the right to change the pinset.
    pub(super) fn trusted_peers(&self) -> Vec<PeerId> {
        self.addresses.iter().filter(|_| self.trusted).filter_map(peer_of).collect()
    }

    /// Returns whether there is a peer to join other than `local`. Often all peers share one command line.
    pub(super) fn names_another(&self, local: PeerId) -> bool {
        self.addresses.iter().any(|address| Named::by(address) != Some(Named::Peer(local)))
    }

    /// Has a new peer with the Merkle-CRDT wait for the tables of a bootstrap peer.
    pub(super) fn prepare_trust(
        &self,
        trust: &TrustSet,
        local: PeerId,
        state: &OpenedState,
    ) -> Result<(), StateError> {
        if self.names_another(local) && !trust.is_restricted() && state.kept_by()?.is_none() {
            trust.await_bootstrap(self.addresses.iter().filter_map(peer_of));
        }
        self.warn_of_untrusted(&trust.effective());
        Ok(())
    }

    /// Warns that bootstrap peers found through `/dnsaddr` will not be trusted. Does nothing if all peers are trusted.
    fn warn_of_untrusted(&self, trust: &Trust) {
        let domains = self.addresses.iter().filter(|address| Named::by(address) == Some(Named::Domain));
        if self.trusted && matches!(trust, Trust::Only(_)) {
            for domain in domains {
                tracing::warn!(
                    target: "cluster", %domain,
                    "peers found through a /dnsaddr bootstrap address are not trusted automatically: to accept \
                     their pinset changes, list them in the setting consensus.crdt.trusted_peers"
                );
            }
        }
    }
}

fn peer_of(address: &Multiaddr) -> Option<PeerId> {
    match Named::by(address) {
        Some(Named::Peer(peer)) => Some(peer),
        _ => None,
    }
}

/// Joins the cluster through `address` (a peer or a `/dnsaddr` domain), retrying until it succeeds. Then notifies
/// `joined`, broadcasts this peer's metrics immediately, and retries failed pins.
pub(super) async fn join(
    peer: Arc<Peer>,
    address: Multiaddr,
    informers: Informers,
    joined: Arc<Notify>,
    join_file: Option<PathBuf>,
) {
    let mut is_logged = false;
    loop {
        match peer.membership.join(address.clone()).await {
            Ok(through) => {
                tracing::info!(target: "cluster", peer = %through, "joined the cluster");
                break;
            }
            // Keep retrying: the bootstrap peer may not have started yet.
            Err(error) if !is_logged => {
                tracing::error!(target: "cluster", %address, %error, "cannot join the cluster yet; trying again until it works");
                is_logged = true;
            }
            Err(error) => {
                tracing::debug!(target: "cluster", %address, %error, "still cannot join the cluster")
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    if let Some(file) = join_file {
        // If it stays, the peer only joins once more.
        let _ = std::fs::remove_file(file);
    }
    joined.notify_one();
    informers.publish_all_now();
    let mut recovered = peer.api.statuses.recover_all(Scope::Local);
    while recovered.next().await.is_some() {}
}
