//! What users may see of the public host, and ask of it.

use super::PublicNetwork;
use crate::{dht, host::NamedBy};
use cluster_core::{
    Cid, Multiaddr, PeerId,
    ports::{BoxFuture, PublicConnection, PublicSwarm, content::SourceError, swarm::Traffic},
};
use cluster_ipns::FoundPeer;
use cluster_net_common::{addresses::split, bitswap::BITSWAP_PROTOCOLS};
use futures_util::future::join_all;

impl PublicSwarm for PublicNetwork {
    fn protocols(&self) -> Vec<String> {
        let serves_dht = self.providers.routing.service.as_ref().is_some_and(|service| service.is_open());
        BITSWAP_PROTOCOLS
            .iter()
            .chain(dht::PROTOCOL.iter().filter(|_| serves_dht))
            .map(ToString::to_string)
            .collect()
    }

    fn connections(&self) -> Vec<(PeerId, PublicConnection)> {
        let host = &self.providers.host;
        let connection = |id| {
            let peer = host.stranger(&id)?;
            let remote = split(&peer.remote).map_or(peer.remote, |(_, place)| place);
            Some((id, PublicConnection { remote, ..peer }))
        };
        host.peers().into_iter().filter_map(connection).collect()
    }

    fn connect(&self, id: PeerId, addresses: Vec<Multiaddr>) -> BoxFuture<'_, Result<(), SourceError>> {
        Box::pin(async move {
            let host = &self.providers.host;
            let (peer, named_by) = if addresses.is_empty() && host.stranger(&id).is_none() {
                let found = self.providers.routing.peer(id).await;
                (found.ok_or_else(|| SourceError("routing: not found".to_owned()))?, NamedBy::Stranger)
            } else {
                (FoundPeer { id, addresses }, NamedBy::User)
            };
            host.connect(&peer, named_by).await.map_err(|error| SourceError(error.to_string()))?;
            self.providers.prefer(id);
            Ok(())
        })
    }

    fn announce(&self, cid: Cid) -> BoxFuture<'_, ()> {
        let keys = self.keys.clone();
        Box::pin(async move { _ = cluster_runtime::blocking(move || keys.on_pinned(&cid)).await })
    }

    fn announce_now(&self, cid: Cid) -> BoxFuture<'_, Result<(), SourceError>> {
        Box::pin(async move {
            let dht = &self.providers.routing.dht;
            let key = cid.hash().to_bytes();
            if !dht.servers.has_address() {
                return Err(SourceError("this peer has no public address yet".to_owned()));
            }
            let servers = dht.closest(key.clone()).await.servers;
            let taken =
                join_all(servers.iter().map(|server| dht.servers.provide(server, vec![&key[..]]))).await;
            taken
                .contains(&true)
                .then_some(())
                .ok_or_else(|| SourceError("no server has taken the record".to_owned()))
        })
    }

    fn traffic(&self) -> Traffic {
        self.providers.host.meter.read()
    }
}
