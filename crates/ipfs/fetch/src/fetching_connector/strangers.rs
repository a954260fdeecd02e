//! Lets a pin on an embedded node get blocks from the public network, so that they come from there only once
//! (reference/public-network.md#pinning-from-external-nodes).

use super::{FetchingConnector, Progress};
use crate::{ContentHost, PeerDirectory, ReadSession};
use bytes::Bytes;
use cluster_core::{
    Multiaddr, PeerId,
    ports::{
        ContentSource,
        ipfs_connector::{IpfsError, IpfsPinRequest},
    },
};
use cluster_unixfs::LongCid;
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Duration,
};

/// How long a peer waits for a block from each holder whose turn comes before its own. A search may take as long.
const TURN: Duration = Duration::from_secs(20);

/// The public network: makes the source for one DAG from the origins of its pin.
pub type Strangers = Box<dyn Fn(&[Multiaddr]) -> Arc<dyn ContentSource> + Send + Sync>;

impl FetchingConnector {
    /// Counts the holders of a pin that fetch from outside before this peer: those with Kubo, which never wait, and the
    /// public nodes that come first in an order that differs from pin to pin.
    fn holders_before(&self, request: &IpfsPinRequest) -> u32 {
        let root = request.cid;
        let holders = &request.holders.allocations;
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
        let others =
            self.peers.sources(false).into_iter().filter(|peer| holders.is_empty() || holders.contains(peer));
        others.filter(is_before).count() as u32
    }

    /// Lets the pins of an embedded node ask `strangers` for what nobody else has.
    #[must_use]
    pub fn with_strangers(self, strangers: Option<Strangers>) -> Self {
        Self { strangers, ..self }
    }

    /// Makes the public network the last source of `session`, if the node is on it.
    pub(super) fn reaching_strangers(&self, session: ReadSession, origins: &[Multiaddr]) -> ReadSession {
        let Some(strangers) = &self.strangers else { return session };
        let gateways = session.outside.iter().flat_map(|gateways| gateways.sources.iter().cloned());
        let outside = gateways.chain([strangers(origins)]).collect();
        session.with_outside(Some(outside))
    }

    pub(super) async fn fetch_from_outside(&self, cid: LongCid) -> Result<Bytes, IpfsError> {
        let session = self.reaching_strangers(self.session(None), &[]);
        match session.get(cid).await {
            Ok(block) => Ok(block),
            Err(_) => self.inner.fetch_block(cid).await,
        }
    }

    /// Pins from the cluster for as long as an earlier holder brings blocks into it, and then from everybody.
    pub(super) async fn pin_in_turn(
        &self,
        request: IpfsPinRequest,
        progress: Progress,
        limit: Duration,
        is_new: bool,
    ) -> Result<(), IpfsError> {
        let session = self.session_for(&request);
        let earlier = if self.strangers.is_some() { self.holders_before(&request) } else { 0 };
        let wait = (TURN * earlier).min(limit / 2);
        while !wait.is_zero() && session.has_sources() {
            match self.pin_on_node(&session, request.clone(), progress.clone(), wait, is_new).await {
                Err(IpfsError::NobodyHas(_)) => {}
                ended => return ended,
            }
            // The other holder may have fetched other blocks than the one that was awaited.
            let Some(blocks) = self.missing(&request, &session, &progress).with_patience(wait).fetch().await
            else {
                break;
            };
            self.store_missing(request.cid, blocks, &progress).await?;
        }
        self.pin_on_node(
            &self.reaching_strangers(session, &request.origins),
            request,
            progress,
            limit,
            is_new,
        )
        .await
    }
}
