//! Client methods for peer information and cluster membership.

use super::{Call, Client};
use crate::{ClientError, Lines, Multiaddr, PeerId};
use cluster_api_types::{AddrText, Id, PeerAddBody, PeerText, Version};
use http::Method;

impl Client {
    /// Returns the contacted peer's identity (`GET /id`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn id(&self) -> Result<Id, ClientError> {
        self.object(Call::new(Method::GET, "/id")).await
    }

    /// Returns the version of the peer's software (`GET /version`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn version(&self) -> Result<Version, ClientError> {
        self.object(Call::new(Method::GET, "/version")).await
    }

    /// Lists the members of the cluster (`GET /peers`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn peers(&self) -> Result<Lines<Id>, ClientError> {
        self.stream(Call::new(Method::GET, "/peers")).await
    }

    /// Like [`Client::peers`], and also lists the peers that have fallen silent, each with an error (`GET /peers?all=true`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn all_peers(&self) -> Result<Lines<Id>, ClientError> {
        self.stream(Call::new(Method::GET, "/peers").query([("all", "true")])).await
    }

    /// Adds a member and returns its identity (`POST /peers`). Addresses may end in `/p2p/<peer>`. Go servers ignore
    /// `addresses`.
    ///
    /// # Errors
    /// [`ClientError`]; code 500 when the contacted peer cannot reach the new member.
    pub async fn add_peer(&self, peer: &PeerId, addresses: &[Multiaddr]) -> Result<Id, ClientError> {
        let addresses =
            (!addresses.is_empty()).then(|| addresses.iter().map(AddrText::from).collect::<Vec<_>>());
        let mut body = PeerAddBody::default();
        body.peer_id = PeerText::from(peer);
        body.addresses = addresses;
        self.object(Call::new(Method::POST, "/peers").json(&body)).await
    }

    /// Promotes a Raft member to voter or demotes it to learner (`POST /peers/{peer}/promote` or `/demote`; not in Go
    /// IPFS Cluster).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer, 501 in a cluster without Raft.
    pub async fn set_voter(&self, peer: &PeerId, votes: bool) -> Result<(), ClientError> {
        let change = if votes { "promote" } else { "demote" };
        self.nothing(Call::new(Method::POST, &format!("/peers/{peer}/{change}"))).await
    }

    /// Removes a member (`DELETE /peers/{peer}`). With `forget` the contacted peer stops trusting it and refuses its
    /// connections until it is added again; Go servers ignore `forget`.
    ///
    /// # Errors
    /// [`ClientError`]. In a cluster without Raft it is always code 500 unless `forget` is set, because there is no
    /// list to remove a member from. Code 412 if the peer is running and has copies that pins need, and these cannot be
    /// made on other peers soon.
    pub async fn remove_peer(&self, peer: &PeerId, forget: bool) -> Result<(), ClientError> {
        self.delete_peer(peer, forget, false).await
    }

    /// Like [`Client::remove_peer`], but removes the peer even if it has the only copies of pins.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn force_remove_peer(&self, peer: &PeerId, forget: bool) -> Result<(), ClientError> {
        self.delete_peer(peer, forget, true).await
    }

    async fn delete_peer(&self, peer: &PeerId, forget: bool, force: bool) -> Result<(), ClientError> {
        let query =
            forget.then_some(("forget", "true")).into_iter().chain(force.then_some(("force", "true")));
        self.nothing(Call::new(Method::DELETE, &format!("/peers/{peer}")).query(query)).await
    }
}
