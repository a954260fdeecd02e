//! Health of the cluster and of its IPFS daemons.

use super::{Call, Client, pins::local};
use crate::{ClientError, Scope};
use cluster_api_types::{
    Alert, BandwidthByProtocol, ConnectGraph, CrdtHealth, Discarded, GlobalRepoGc, Metric, NetworkHealth,
    RaftHealth,
};
use http::Method;

impl Client {
    /// Returns who is connected to whom (`GET /health/graph`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn graph(&self) -> Result<ConnectGraph, ClientError> {
        self.object::<Option<_>>(Call::new(Method::GET, "/health/graph")).await.map(Option::unwrap_or_default)
    }

    /// Returns the state of the peer's Merkle-CRDT (`GET /health/crdt`; not in Go IPFS Cluster).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer, 501 from a peer that runs another consensus.
    pub async fn crdt_health(&self) -> Result<CrdtHealth, ClientError> {
        self.object(Call::new(Method::GET, "/health/crdt")).await
    }

    /// Returns the state of the peer's Raft (`GET /health/raft`; not in Go IPFS Cluster).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer, 501 from a peer that runs another consensus.
    pub async fn raft_health(&self) -> Result<RaftHealth, ClientError> {
        self.object(Call::new(Method::GET, "/health/raft")).await
    }

    /// Returns how the writers reach each other (`GET /health/network`; not in Go IPFS Cluster).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer.
    pub async fn network_health(&self) -> Result<NetworkHealth, ClientError> {
        self.object(Call::new(Method::GET, "/health/network")).await
    }

    /// Lists alerts, newest first (`GET /health/alerts`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn alerts(&self) -> Result<Vec<Alert>, ClientError> {
        self.object::<Option<_>>(Call::new(Method::GET, "/health/alerts"))
            .await
            .map(Option::unwrap_or_default)
    }

    /// Returns traffic by protocol (`GET /health/bandwidth`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn bandwidth(&self) -> Result<BandwidthByProtocol, ClientError> {
        self.object(Call::new(Method::GET, "/health/bandwidth")).await
    }

    /// Lists the names of metrics (`GET /monitor/metrics`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn metric_names(&self) -> Result<Vec<String>, ClientError> {
        self.object::<Option<_>>(Call::new(Method::GET, "/monitor/metrics"))
            .await
            .map(Option::unwrap_or_default)
    }

    /// Lists the last valid metric of each peer (`GET /monitor/metrics/{name}`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn metrics(&self, name: &str) -> Result<Vec<Metric>, ClientError> {
        let call = Call::new(Method::GET, "/monitor/metrics").segment(name);
        self.object::<Option<_>>(call).await.map(Option::unwrap_or_default)
    }

    /// Turns the unclaimed blocks of the embedded nodes into garbage (`DELETE /ipfs/unclaimed`). Each peer's failure is in
    /// its own entry of the result.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn discard_unclaimed(&self, scope: Scope) -> Result<Vec<Discarded>, ClientError> {
        self.object(Call::new(Method::DELETE, "/ipfs/unclaimed").query(local(scope))).await
    }

    /// Collects garbage on the IPFS daemons (`POST /ipfs/gc`). With [`Scope::Cluster`] each peer's failure is in its
    /// own entry of the result.
    ///
    /// # Errors
    /// [`ClientError`]; with [`Scope::Local`] code 500 when the daemon fails.
    pub async fn collect_garbage(&self, scope: Scope) -> Result<GlobalRepoGc, ClientError> {
        let call = Call::new(Method::POST, "/ipfs/gc").query(local(scope));
        self.object::<Option<_>>(call).await.map(Option::unwrap_or_default)
    }
}
