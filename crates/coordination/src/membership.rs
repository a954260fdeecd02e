//! Changes who belongs to the cluster (reference/behaviour.md#joining-and-removing-peers).

mod decommission;
pub(crate) mod health;
pub(crate) mod inventory;
mod join;
pub(crate) mod recovery;
mod removal;
pub(crate) mod trust_watch;
mod unreachable_peer;

pub(crate) use decommission::{Decommission, Leaving, Purpose, Risk};

use crate::{
    MetricsBoard, PinService, SyncStatus, Tables,
    ownership::mfs::MfsService,
    roster::{Roster, call_failed},
};
use cluster_core::{
    Multiaddr, PeerId,
    ports::{
        ConsistencyApi, Members, MembershipApi, Network,
        cluster_api::{Answer, ApiError, PeerInfo},
        consensus::MembershipError,
        members::MemberChange,
        membership_api::{Removal, TrustReport},
        rpc::CallError,
    },
    tables::Retired,
    tables::SecretRotation,
    trust::Standing,
    trust::TrustSet,
};
use std::{sync::Arc, time::Duration};

/// Joins a cluster, and adds, removes and forgets peers.
pub struct Membership {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) decommission: Arc<Decommission>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) files: MfsService,
    pub(crate) tables: Arc<Tables>,
    /// The list of members; `None` with the Merkle-CRDT.
    pub(crate) members: Option<Arc<dyn Members>>,
    pub(crate) trust: Arc<TrustSet>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) metrics: MetricsBoard,
    pub(crate) repinning: bool,
    pub(crate) ping_interval: Duration,
}

impl Membership {
    /// Adds a peer because a peer asks for it. This does not readmit a forgotten peer.
    pub(crate) async fn accept(&self, joiner: PeerId) -> Result<PeerInfo, CallError> {
        if self.trust.is_forgotten(&joiner) || self.has_rotated_secret(&joiner).await.map_err(call_failed)? {
            return Err(CallError::Refused { method: "Cluster.PeerAdd" });
        }
        self.add_to_list(joiner).await.map_err(call_failed)?;
        self.describe_joiner(joiner).await
    }

    /// Returns whether a `joiner` of Raft has come with a secret that a rotation has replaced. A member that was off admits that
    /// until it has caught up, and the leader adds whomever a member names.
    async fn has_rotated_secret(&self, joiner: &PeerId) -> Result<bool, ApiError> {
        let Some(keyring) = self.sync_status.keyring.as_ref().filter(|_| self.roster.is_raft) else {
            return Ok(false);
        };
        self.sync_status.pinset.read_barrier().await?;
        self.tables.reload().await?;
        let rotation = self.roster.rows().get::<SecretRotation>(&());
        let Some(rotation) = rotation.filter(|rotation| !rotation.includes(joiner)) else { return Ok(false) };
        let own = keyring.current().fingerprint();
        let has_both = own == rotation.secret && !rotation.is_retired;
        Ok(rotation.replaces.contains(&own) || (has_both && !self.network.uses_current_secret(joiner)))
    }

    /// Adds `peer` to the list of members, if there is one.
    pub(crate) async fn add_to_list(&self, peer: PeerId) -> Result<(), MembershipError> {
        let Some(members) = &self.members else { return Ok(()) };
        members.change(MemberChange::Add(peer)).await
    }

    /// Takes `peer` off the list of members because a peer asks for it. Its pins stay as they are.
    pub(crate) async fn remove_from_list(&self, peer: PeerId) -> Result<(), CallError> {
        let Some(members) = &self.members else { return Err(call_failed(ApiError::CannotRemovePeers)) };
        members.change(MemberChange::Remove(peer)).await.map_err(call_failed)
    }

    /// Fetches the `PeerInfo` of a joining peer. Adds the local peer to the member list in the result, because the
    /// newcomer may not know about it yet.
    async fn describe_joiner(&self, peer: PeerId) -> Result<PeerInfo, CallError> {
        let mut info = self.roster.calls(peer).id().await?;
        if !info.cluster_peers.contains(&self.roster.local) {
            info.cluster_peers.push(self.roster.local);
        }
        Ok(info)
    }

    /// Removes a peer for good, on all peers. Then its pins are reallocated.
    pub(super) async fn forget(&self, peer: PeerId) -> Result<(), ApiError> {
        // It may be the last to know of a writer that is off.
        self.sync_status.learn_of_writers().await;
        match self.tables.retire(peer).await {
            // A follower can only stop listening to the peer. So can Raft beside an older release, but it has its list.
            Err(ApiError::FollowerMode) => {}
            Err(ApiError::Impossible { .. }) if self.members.is_some() => {}
            retired => retired?,
        }
        self.tables.set_forgotten(peer, true).await?;
        if self.roster.is_follower { Ok(()) } else { self.pin_service.take_pins_from(peer).await }
    }

    /// Readmits a forgotten peer.
    pub(super) async fn readmit(&self, peer: PeerId) -> Result<(), ApiError> {
        self.tables.clear::<Retired>(peer).await?;
        self.tables.set_forgotten(peer, false).await
    }
}

impl MembershipApi for Membership {
    fn trust(&self) -> Answer<'_, TrustReport> {
        Box::pin(async move {
            let roster = &self.roster;
            let mut peers = self.trust.mentioned();
            peers.extend(
                self.sync_status
                    .writers()
                    .await
                    .into_keys()
                    .chain(roster.members())
                    .chain(self.trust.forgotten()),
            );
            peers.extend(self.sync_status.pinset.holders().await?);
            peers.retain(|peer| !roster.is_visitor(peer));
            let standing = |peer: &PeerId| match roster.is_shut_out(peer) {
                true => Standing::ShutOut,
                false => self.trust.standing(peer),
            };
            let describe = |peer| (peer, roster.last_ping(&peer).peername, standing(&peer));
            Ok(TrustReport {
                is_restricted: self.trust.is_restricted(),
                peers: peers.into_iter().map(describe).collect(),
            })
        })
    }

    /// This readmits a forgotten peer.
    fn add_peer(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Answer<'_, PeerInfo> {
        Box::pin(async move {
            if peer != self.roster.local {
                // It stays untrusted until it has answered, so a command that fails changes nothing.
                self.network.allow(peer);
                let refuse_again = |_: &_| {
                    if self.trust.is_forgotten(&peer) {
                        self.network.forget(peer);
                    }
                };
                self.connect_and_remember(peer, addresses).await.inspect_err(refuse_again)?;
                self.readmit(peer).await?;
                self.add_to_list(peer).await?;
                // It refuses changes for as long as it takes itself for removed.
                self.tables.exchange_with(vec![peer]).await;
            }
            Ok(self.describe_joiner(peer).await?)
        })
    }

    fn remove_peer(&self, peer: PeerId, removal: Removal) -> Answer<'_, ()> {
        Box::pin(self.remove(peer, removal))
    }

    fn set_voter(&self, peer: PeerId, votes: bool) -> Answer<'_, ()> {
        Box::pin(async move {
            let Some(members) = &self.members else {
                return Err(ApiError::Unsupported { what: "voting on a peer that uses a Merkle-CRDT" });
            };
            let change = if votes { MemberChange::Promote(peer) } else { MemberChange::Demote(peer) };
            Ok(members.change(change).await?)
        })
    }
}
