//! Calls a peer without being one, as `init --join` and `doctor` do.

use crate::{
    BoxedStream, OpenError, OpenStreams,
    rpc::{PROTOCOLS, RpcClient},
};
use cluster_core::{
    ClusterSecret, Multiaddr, PeerId,
    ports::{BoxFuture, PeerCalls, Rpc},
};
use cluster_transport::{HttpHost, HttpHostError};
use libp2p::StreamProtocol;
use std::sync::Arc;

/// A host with a new identity, which listens nowhere and joins nothing.
#[derive(Debug, Clone)]
pub struct Visitor {
    host: HttpHost,
    address: Multiaddr,
}

impl Visitor {
    /// Makes a visitor that looks for a peer at `address`.
    ///
    /// # Errors
    /// When the transport cannot be set up.
    pub async fn new(secret: Option<ClusterSecret>, address: Multiaddr) -> Result<Self, HttpHostError> {
        Ok(Self { host: HttpHost::client(secret).await?, address })
    }

    /// Connects to `peer`, and returns a handle for the calls that need no trust.
    ///
    /// # Errors
    /// When nobody answers, or not `peer`, or the secrets differ, or the visitor is not admitted.
    pub async fn visit(self, peer: PeerId) -> Result<Arc<dyn PeerCalls>, OpenError> {
        self.open(peer, &PROTOCOLS).await.map_err(|error| match error {
            // Which of these it is depends on how far the stream has got.
            OpenError::NotConnected(_) | OpenError::Stopping if self.host.has_connected() => {
                OpenError::Closed
            }
            other => other,
        })?;
        let own = self.host.id();
        Ok(RpcClient::new(Arc::new(self), own).peer(peer))
    }
}

impl OpenStreams for Visitor {
    fn open(
        &self,
        peer: PeerId,
        protocols: &'static [StreamProtocol],
    ) -> BoxFuture<'_, Result<(StreamProtocol, BoxedStream), OpenError>> {
        Box::pin(self.host.open_one_of(peer, self.address.clone(), protocols))
    }
}
