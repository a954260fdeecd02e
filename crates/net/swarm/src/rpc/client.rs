//! Calls other peers.

mod answers;
mod remote_peer;

use crate::open_streams::OpenStreams;
use cluster_core::{
    PeerId,
    ports::{PeerCalls, Rpc},
};
use remote_peer::{RemotePeer, SpareStreams, UploadBatches};
use std::sync::Arc;

/// Makes calls to other peers. Each call opens its own stream.
pub(crate) struct RpcClient {
    opener: Arc<dyn OpenStreams>,
    local: PeerId,
    batches: Option<Arc<UploadBatches>>,
    spares: SpareStreams,
}

impl RpcClient {
    /// Makes a client through which the peer `local` calls others. Calls to `local` itself fail.
    pub(crate) fn new(opener: Arc<dyn OpenStreams>, local: PeerId) -> Self {
        Self { opener, local, batches: None, spares: SpareStreams::default() }
    }

    /// Lets small uploads to one peer share their calls.
    pub(crate) fn batching_uploads(self) -> Self {
        Self { batches: Some(Arc::default()), ..self }
    }
}

impl Rpc for RpcClient {
    fn peer(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        let opener = self.opener.clone();
        let batches = self.batches.clone();
        let spares = self.spares.clone();
        Arc::new(RemotePeer { opener, peer, is_local: peer == self.local, batches, spares })
    }
}

#[cfg(test)]
mod tests;
