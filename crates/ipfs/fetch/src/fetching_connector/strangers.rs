//! Lets a pin on an embedded node get blocks from the public network, so that they come from there only once
//! (reference/public-network.md#pinning-what-strangers-have).

use super::{CarPieces, ContentPeers, FetchingConnector, Kind, Progress};
use crate::ContentHost;
use cid::Cid;
use cluster_core::{
    Multiaddr, PeerId, PinKey,
    pinset::read,
    ports::{
        ContentSource, Datastore,
        ipfs_connector::{IpfsError, IpfsPinRequest},
    },
};
use cluster_runtime::blocking;
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Duration,
};

/// How long a peer waits for a block from each holder whose turn comes before its own. A search may take as long.
const TURN: Duration = Duration::from_secs(20);

/// Makes the source for one DAG from the origins of its pin.
type NewSession = dyn Fn(&[Multiaddr]) -> Arc<dyn ContentSource> + Send + Sync;

/// The public network, and what a peer needs to know whether it is its turn to ask there.
pub struct Strangers {
    /// Begins a session.
    pub session: Box<NewSession>,
    /// The other peers.
    pub peers: ContentPeers,
    /// Has the pinset.
    pub store: Arc<dyn Datastore>,
}

impl Strangers {
    /// Counts the holders of a pin that fetch from outside before this peer: those with Kubo, which never wait, and the
    /// public nodes that come first in an order that differs from pin to pin.
    async fn holders_before(&self, root: Cid) -> u32 {
        let store = self.store.clone();
        let pin = blocking(move || read::pin(&*store.snapshot().ok()?, &PinKey::from_cid(&root)).ok()?);
        let holders = pin.await.ok().flatten().map(|(pin, _)| pin.allocations).unwrap_or_default();
        let place = |peer: &PeerId| {
            let mut hasher = DefaultHasher::new();
            (root.hash().digest(), peer.to_bytes()).hash(&mut hasher);
            hasher.finish()
        };
        let hosts = &self.peers.hosts;
        let is_before = |peer: &PeerId| match hosts.host_of(peer) {
            Some(ContentHost::Kubo) => true,
            Some(ContentHost::PublicNode) => place(peer) < place(&hosts.local()),
            Some(ContentHost::Node) | None => false,
        };
        let others = self.peers.connected(false).filter(|peer| holders.is_empty() || holders.contains(peer));
        others.filter(is_before).count() as u32
    }
}

impl FetchingConnector {
    /// Lets the pins of an embedded node ask `strangers` for what nobody else has.
    #[must_use]
    pub fn with_strangers(self, strangers: Option<Strangers>) -> Self {
        Self { strangers, ..self }
    }

    /// Returns the same node, for one DAG, with a session among its sources if it is public.
    pub(super) fn reaching(&self, origins: &[Multiaddr], limit: Duration) -> Self {
        let session = self.strangers.as_ref().map(|strangers| (strangers.session)(origins));
        let sources =
            session.map_or_else(|| self.sources.clone(), |session| self.sources.and(session).into());
        let (inner, pieces) = (self.inner.clone(), CarPieces::new(self.inner.clone()));
        Self {
            inner,
            sources,
            kind: Kind::Node(limit),
            pieces,
            strangers: None,
            small: None,
            measured: self.measured.clone(),
        }
    }

    /// Pins from the cluster for as long as an earlier holder brings blocks into it, and then from everybody.
    pub(super) async fn pin_in_turn(
        &self,
        request: IpfsPinRequest,
        progress: Progress,
        limit: Duration,
    ) -> Result<(), IpfsError> {
        let Some(strangers) = &self.strangers else {
            return self.pin_on_node(request, progress, limit).await;
        };
        let wait = (TURN * strangers.holders_before(request.cid).await).min(limit / 2);
        while !wait.is_zero() && !self.sources.is_empty() {
            match self.pin_on_node(request.clone(), progress.clone(), wait).await {
                Err(IpfsError::NobodyHas(_)) => {}
                ended => return ended,
            }
            // The other holder may have fetched other blocks than the one that was awaited.
            let Some(blocks) = self.missing(&request).with_patience(wait).fetch().await else { break };
            self.store_missing(request.cid, blocks, &progress).await?;
        }
        self.reaching(&request.origins, limit).pin_on_node(request, progress, limit).await
    }
}
