//! Joining a cluster through one of its peers (reference/behaviour.md#joining-and-removing-peers).

use super::Membership;
use cluster_core::{
    Multiaddr, Named, PeerId,
    ports::{cluster_api::ApiError, rpc::CallError, swarm::ConnectError},
};
use futures_util::future::join_all;
use multiaddr::Protocol;
use std::collections::BTreeMap;
use std::time::Duration;

/// A joining peer connects to at most so many members, the trusted ones first, and waits this long for them.
const MAX_MET: usize = 64;
const MEETING_LIMIT: Duration = Duration::from_secs(3);

impl Membership {
    /// Joins a cluster through the peer at `address`, which either ends in `/p2p/<id>` or is a `/dnsaddr/<domain>`
    /// listing peers to try. The contacted peer counts as a member immediately, even before its first ping.
    ///
    /// # Errors
    /// If no peer can be reached, or none takes this peer in.
    pub async fn join(&self, address: Multiaddr) -> Result<PeerId, ApiError> {
        match Named::by(&address) {
            // An old line in a start script must not undo what the cluster has decided.
            Some(Named::Peer(peer)) if self.trust.is_retired(&peer) => {
                Err(ConnectError::Forgotten { peer }.into())
            }
            Some(Named::Peer(peer)) => {
                self.readmit(peer).await?;
                self.join_through(peer, vec![address]).await
            }
            Some(Named::Domain) => self.join_through_one_of(address).await,
            None => {
                let message = format!("{address} names no peer; expected {}", Named::EXPECTED);
                Err(CallError::Failed { message }.into())
            }
        }
    }

    /// Tries to join through each peer in `domain`'s dnsaddr records in turn. Forgotten peers are skipped, so
    /// that a DNS record cannot readmit them.
    async fn join_through_one_of(&self, domain: Multiaddr) -> Result<PeerId, ApiError> {
        let mut failure = None;
        for peer in self.network.peers_at(domain.clone()).await? {
            if self.trust.is_forgotten(&peer) {
                failure.get_or_insert_with(|| ConnectError::Forgotten { peer }.into());
                continue;
            }
            match self.join_through(peer, Vec::new()).await {
                Ok(peer) => return Ok(peer),
                Err(error) => {
                    tracing::debug!(
                        target: "cluster", %domain, %peer, %error,
                        "cannot join the cluster through a peer found in DNS (/dnsaddr); trying the next peer"
                    );
                    failure = Some(error);
                }
            }
        }
        let cause = "it names no peer".to_owned();
        Err(failure.unwrap_or_else(|| ConnectError::NobodyNamed { domain, cause }.into()))
    }

    /// Connects to a peer that is about to share a cluster with this one, and puts its address on disk. A Raft member
    /// that loses its store and knows no address would take itself for new, and create a second cluster.
    pub(super) async fn connect_and_remember(
        &self,
        peer: PeerId,
        addresses: Vec<Multiaddr>,
    ) -> Result<(), ConnectError> {
        self.network.connect(peer, addresses).await?;
        self.network.save_addresses().await;
        Ok(())
    }

    async fn join_through(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Result<PeerId, ApiError> {
        self.connect_and_remember(peer, addresses).await?;
        self.roster.calls(peer).add_peer(self.roster.local).await?;
        self.trust.add_bootstrap(peer);
        // Without the tables, a peer takes the cluster for unrestricted, and acknowledges changes that nobody may accept.
        if !self.roster.is_raft || self.trust.awaits_bootstrap() {
            self.tables.exchange_with(vec![peer]).await;
        }
        if self.trust.awaits_bootstrap() {
            return Err(
                CallError::Failed { message: "it has not said whom the cluster trusts".to_owned() }.into()
            );
        }
        // A restart must not wait for this peer again.
        self.tables.save_trust().await;
        self.meet_members_of(peer).await?;
        self.metrics.count_as_member(peer, 2 * self.ping_interval);
        self.sync_status.on_joined();
        Ok(peer)
    }

    /// Asks `peer` for the other members' addresses, connects to them and puts the addresses on disk, in case `peer` goes down.
    async fn meet_members_of(&self, peer: PeerId) -> Result<(), ApiError> {
        let known = self.roster.calls(peer).id().await?.cluster_peers_addresses;
        let mut members: BTreeMap<PeerId, Vec<Multiaddr>> = BTreeMap::new();
        for address in known {
            if let Some(Protocol::P2p(member)) = address.iter().last() {
                members.entry(member).or_default().push(address);
            }
        }
        members.retain(|member, _| *member != peer && *member != self.roster.local);
        let network = &self.network;
        let mut members = Vec::from_iter(members);
        members.sort_by_key(|(member, _)| !self.roster.is_trusted(member));
        let meetings = members.into_iter().take(MAX_MET).map(|(member, addresses)| async move {
            if let Err(error) = network.connect(member, addresses).await {
                tracing::debug!(target: "cluster", peer = %member, %error, "cannot connect to a member yet");
            }
        });
        _ = tokio::time::timeout(MEETING_LIMIT, join_all(meetings)).await;
        network.save_addresses().await;
        Ok(())
    }
}
