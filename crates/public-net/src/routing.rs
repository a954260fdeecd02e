//! Asks the DHT and the delegated routers together.

use crate::{
    dht::{
        Dht,
        message::{Reply, Request},
    },
    router::Router,
};
use cid::Cid;
use cluster_core::{PeerId, ports::BoxStream};
use cluster_names::{FoundPeer, IpnsRecord};
use futures_util::{
    FutureExt, StreamExt,
    future::{join, join_all, ready},
    stream::{self, FuturesUnordered},
};
use std::{ops::ControlFlow, sync::Arc};
use tokio::sync::{Semaphore, mpsc};

/// The most providers that one search yields.
const MAX_PROVIDERS: usize = 64;

/// A search for an IPNS record ends once this many servers have sent one.
const ENOUGH_RECORDS: usize = 16;

/// How many searches run on the DHT at once. Further ones wait.
const SEARCHES_AT_ONCE: usize = 16;

pub(crate) struct Routing {
    pub(crate) dht: Arc<Dht>,
    routers: Vec<Router>,
    turns: Semaphore,
}

impl Routing {
    pub(crate) fn new(dht: Arc<Dht>, routers: Vec<Router>) -> Self {
        Self { dht, routers, turns: Semaphore::new(SEARCHES_AT_ONCE) }
    }

    /// Yields providers as they are found. One comes again if it is named with other addresses: the first may be lies.
    pub(crate) fn providers(self: Arc<Self>, cid: Cid) -> BoxStream<'static, FoundPeer> {
        let mut sources: Vec<_> = self.routers.iter().map(|router| router.providers(&cid)).collect();
        let (found, mut named) = mpsc::channel(MAX_PROVIDERS);
        let lookup = async move {
            let _turn = self.turns.acquire().await;
            let visit = |_: &FoundPeer, reply: &Reply| {
                reply.providers.iter().for_each(|provider| _ = found.try_send(provider.clone()));
                ControlFlow::Continue(())
            };
            self.dht.look_up(&Request::GetProviders(cid.hash().to_bytes()), visit).await;
        };
        sources.push(lookup.into_stream().filter_map(|()| ready(None)).boxed());
        sources.push(stream::poll_fn(move |context| named.poll_recv(context)).boxed());
        let mut seen = Vec::new();
        let is_new = move |provider: &FoundPeer| {
            let is_new = !seen.contains(provider);
            seen.extend(is_new.then(|| provider.clone()));
            ready(is_new)
        };
        stream::select_all(sources).filter(is_new).take(MAX_PROVIDERS).boxed()
    }

    pub(crate) async fn peer(&self, id: PeerId) -> Option<FoundPeer> {
        // Without a turn: a search for providers may hold one while it waits for this.
        let mut searches: FuturesUnordered<_> =
            self.routers.iter().map(|router| router.peer(id).boxed()).collect();
        searches.push(self.dht.find_peer(id).boxed());
        while let Some(found) = searches.next().await {
            if found.is_some() {
                return found;
            }
        }
        None
    }

    /// Finds the newest record of a name, and sends it to the servers that had an older one.
    pub(crate) async fn record(&self, name: PeerId) -> Option<IpnsRecord> {
        let _turn = self.turns.acquire().await;
        let verified = |bytes: &[u8]| IpnsRecord::verify(name, bytes, cluster_runtime::now()).ok();
        let mut of_servers = Vec::new();
        let visit = |server: &FoundPeer, reply: &Reply| {
            of_servers
                .extend(reply.value.as_deref().and_then(verified).map(|record| (server.clone(), record)));
            if of_servers.len() < ENOUGH_RECORDS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let of_routers = join_all(self.routers.iter().map(|router| router.record(name)));
        let (_, of_routers) =
            join(self.dht.look_up(&Request::GetValue(ipns_key(name)), visit), of_routers).await;
        let of_routers = of_routers.iter().flatten().filter_map(|bytes| verified(bytes));
        let all = of_servers.iter().map(|(_, record)| record.clone()).chain(of_routers);
        let newest = all.reduce(|best, next| if next.is_newer_than(&best) { next } else { best })?;
        let stale = of_servers.into_iter().filter(|(_, record)| newest.is_newer_than(record));
        tokio::spawn(put(self.dht.clone(), stale.map(|(server, _)| server).collect(), newest.clone()));
        Some(newest)
    }

    /// Returns whether anybody has taken the record.
    pub(crate) async fn publish(&self, record: IpnsRecord) -> bool {
        let _turn = self.turns.acquire().await;
        let to_servers = async {
            put(self.dht.clone(), self.dht.closest(ipns_key(record.name())).await.servers, record.clone())
                .await
        };
        let to_routers = join_all(self.routers.iter().map(|router| router.publish(&record)));
        let (by_a_server, by_routers) = join(to_servers, to_routers).await;
        by_a_server || by_routers.contains(&true)
    }
}

fn ipns_key(name: PeerId) -> Vec<u8> {
    [b"/ipns/", &name.to_bytes()[..]].concat()
}

async fn put(dht: Arc<Dht>, servers: Vec<FoundPeer>, record: IpnsRecord) -> bool {
    let request = Request::PutValue(ipns_key(record.name()), record.bytes().to_vec());
    join_all(servers.into_iter().map(|server| dht.servers.ask(server, &request)))
        .await
        .iter()
        .any(Option::is_some)
}
