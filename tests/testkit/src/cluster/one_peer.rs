//! Shorthands for a cluster of one peer.

use super::Cluster;
use crate::{
    kubo::Kubo,
    mock_kubo::MockKubo,
    peer::{Daemon, Holder, TestPeer},
};
use anyhow::Result;

impl<D> TestPeer<D> {
    /// Makes a peer without starting it. Its secret is the one that `init` generates.
    ///
    /// # Errors
    /// As [`Cluster::make`].
    pub fn new(
        consensus: &'static str,
        daemon: impl Daemon<Running = D>,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        let mut cluster = Cluster::<D>::new(&[])?.consensus(consensus);
        cluster.template.secret = None;
        cluster.make(daemon, environment)
    }
}

impl TestPeer {
    /// Starts the first peer of a new cluster. `environment` sets variables for it.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn start(holder: Holder, environment: &[(&str, &str)]) -> Result<Self> {
        Self::start_with_consensus("crdt", holder, environment)
    }

    /// Does the same as [`TestPeer::start`] with a given consensus: `crdt` or `raft`.
    ///
    /// # Errors
    /// When a process fails to start.
    pub fn start_with_consensus(
        consensus: &'static str,
        holder: Holder,
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        <Cluster>::new(&[])?.consensus(consensus).make(holder, environment)?.started()
    }
}

impl TestPeer<Kubo> {
    /// Starts a real Kubo and a peer. `environment` sets variables for the peer.
    ///
    /// # Errors
    /// When the Kubo or the peer fails to start.
    pub fn with_kubo(environment: &[(&str, &str)]) -> Result<Self> {
        Self::new("crdt", Holder::Kubo.start_kubo(None)?, environment)?.started()
    }
}

impl TestPeer<MockKubo> {
    /// Starts a mock IPFS daemon and a peer. `environment` sets variables for the peer.
    ///
    /// # Errors
    /// When the mock or the peer fails to start.
    pub async fn with_mock(environment: &[(&str, &str)]) -> Result<Self> {
        Self::new("crdt", MockKubo::start().await?, environment)?.started()
    }
}
