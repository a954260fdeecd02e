//! Asks the DHT and the delegated routers together. A dead router holds up no result.

use crate::{
    dht::{
        Dht, Service,
        message::{Reply, Request, ipns_key},
    },
    router::Router,
};
use cid::Cid;
use cluster_core::{PeerId, ports::BoxStream};
use cluster_ipns::{FoundPeer, IpnsRecord};
use futures_util::{
    FutureExt, Stream, StreamExt,
    future::{join, join_all, ready},
    stream::{self, FuturesUnordered},
};
use std::{ops::ControlFlow, pin::pin, sync::Arc, time::Duration};
use tokio::{
    sync::{Semaphore, mpsc},
    time::sleep,
};
use tokio_util::sync::CancellationToken;

/// The most providers that one search yields.
const MAX_PROVIDERS: usize = 64;

/// A search for an IPNS record ends once this many servers have sent one.
const ENOUGH_RECORDS: usize = 16;

/// How many searches run on the DHT at once. Further ones wait.
const SEARCHES_AT_ONCE: usize = 16;

/// Once the DHT is through and a record is found, a router has this long to send a newer one.
const GRACE: Duration = Duration::from_millis(300);

pub(crate) struct Routing {
    pub(crate) dht: Arc<Dht>,
    pub(crate) service: Option<Arc<Service>>,
    routers: Vec<Router>,
    turns: Semaphore,
}

impl Routing {
    pub(crate) fn new(dht: Arc<Dht>, service: Option<Arc<Service>>, routers: Vec<Router>) -> Self {
        Self { dht, service, routers, turns: Semaphore::new(SEARCHES_AT_ONCE) }
    }

    /// Yields providers as they are found. One comes again if it is named with other addresses: the first may be lies.
    pub(crate) fn providers(self: Arc<Self>, cid: Cid) -> BoxStream<'static, FoundPeer> {
        let done = CancellationToken::new();
        let (found, mut named) = mpsc::channel(MAX_PROVIDERS);
        let mut sources = vec![self.of_routers(&done, move |router| router.providers(&cid)).boxed()];
        let lookup = async move {
            let _turn = self.turns.acquire().await;
            let _done = done.drop_guard();
            let visit = |_: Option<&FoundPeer>, reply: &Reply| {
                reply.providers.iter().for_each(|provider| _ = found.try_send(provider.clone()));
                ControlFlow::Continue(())
            };
            self.look_up(&Request::GetProviders(cid.hash().to_bytes()), visit).await;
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
        let done = CancellationToken::new();
        let of_routers = self.of_routers(&done, |router| router.clone().peer(id).into_stream().boxed());
        // Without a turn: a search for providers may hold one while it waits for this.
        let lookup = async {
            let mut found = None;
            let _done = done.drop_guard_ref();
            let visit = |server: Option<&FoundPeer>, reply: &Reply| {
                let mut named = reply.closer.iter().chain(server);
                found = named.find(|peer| peer.id == id && !peer.addresses.is_empty()).cloned();
                if found.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            };
            self.look_up(&Request::FindNode(id.to_bytes()), visit).await;
            found
        };
        pin!(stream::select(of_routers, lookup.into_stream()).filter_map(ready)).next().await
    }

    /// Finds the newest record of a name, and sends it to the servers that had an older one.
    pub(crate) async fn record(&self, name: PeerId) -> Option<IpnsRecord> {
        let _turn = self.turns.acquire().await;
        let verified = |bytes: &[u8]| IpnsRecord::verify(name, bytes, cluster_runtime::now()).ok();
        let done = CancellationToken::new();
        let found = CancellationToken::new();
        let lookup = async {
            let mut of_servers = Vec::new();
            let _done = done.drop_guard_ref();
            let visit = |server: Option<&FoundPeer>, reply: &Reply| {
                let record = reply.value.as_deref().and_then(verified).inspect(|_| found.cancel());
                of_servers.extend(record.map(|record| (server.cloned(), record)));
                if of_servers.len() < ENOUGH_RECORDS {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            };
            self.look_up(&Request::GetValue(ipns_key(name)), visit).await;
            of_servers
        };
        let of_routers = self.of_routers(&done, |router| router.clone().record(name).into_stream().boxed());
        let of_routers = of_routers
            .filter_map(|bytes| ready(verified(&bytes.unwrap_or_default()).inspect(|_| found.cancel())));
        let enough = async {
            join(done.cancelled(), found.cancelled()).await;
            sleep(GRACE).await;
        };
        let (of_servers, of_routers) = join(lookup, of_routers.take_until(enough).collect::<Vec<_>>()).await;
        let all = of_servers.iter().map(|(_, record)| record.clone()).chain(of_routers);
        let newest = IpnsRecord::newest(all)?;
        let stale = of_servers.into_iter().filter(|(_, record)| newest.is_newer_than(record));
        tokio::spawn(put(self.dht.clone(), stale.filter_map(|(server, _)| server).collect(), newest.clone()));
        Some(newest)
    }

    /// Returns whether anybody has taken the record.
    pub(crate) async fn publish(&self, record: IpnsRecord) -> bool {
        let _turn = self.turns.acquire().await;
        // These go on by themselves.
        let to_router = |router: &Router| {
            let router = router.clone();
            let record = record.clone();
            tokio::spawn(async move { router.publish(&record).await })
        };
        let to_routers = FuturesUnordered::from_iter(self.routers.iter().map(to_router));
        let mut is_kept = false;
        if let Some(service) = self.service.as_ref().filter(|service| service.is_open()) {
            is_kept = service.answer_own(&put_request(&record)).await.is_some();
        }
        let servers = self.dht.closest(ipns_key(record.name())).await.servers;
        put(self.dht.clone(), servers, record.clone()).await
            || is_kept
            || to_routers.any(|taken| ready(taken.unwrap_or(false))).await
    }

    /// Shows `visit` the reply of this host's own server, and then those of the others.
    async fn look_up(
        &self,
        request: &Request,
        mut visit: impl FnMut(Option<&FoundPeer>, &Reply) -> ControlFlow<()>,
    ) {
        if let Some(service) = &self.service
            && service.answer_own(request).await.is_some_and(|reply| visit(None, &reply).is_break())
        {
            return;
        }
        self.dht.look_up(request, |server, reply| visit(Some(server), reply)).await;
    }

    /// Yields what all routers answer. Those that are dead are given up once the lookup in the DHT is `done`.
    fn of_routers<T: 'static, F: Fn(&Router) -> BoxStream<'static, T>>(
        &self,
        done: &CancellationToken,
        ask: F,
    ) -> impl Stream<Item = T> + use<T, F> {
        stream::select_all(self.routers.iter().map(|router| {
            let given_up = join(done.clone().cancelled_owned(), router.clone().until_dead());
            ask(router).take_until(given_up).boxed()
        }))
    }
}

fn put_request(record: &IpnsRecord) -> Request {
    Request::PutValue(ipns_key(record.name()), record.bytes().to_vec())
}

async fn put(dht: Arc<Dht>, servers: Vec<FoundPeer>, record: IpnsRecord) -> bool {
    let request = put_request(&record);
    join_all(servers.into_iter().map(|server| dht.servers.ask(server, &request)))
        .await
        .iter()
        .any(Option::is_some)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{dht::StreamServers, host::Host};
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn only_the_first_vain_search_waits_for_a_dead_router() {
        // It takes connections and never answers.
        let dead = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let router = Router::new(format!("http://{}", dead.local_addr().unwrap()).parse().unwrap()).unwrap();
        let (host, _inbox) = Host::new(PeerId::random());
        let dht = Arc::new(Dht::new(host.id, Arc::new(StreamServers(host))));
        let routing = Arc::new(Routing::new(dht, None, vec![router]));
        for waits in [true, false, false] {
            let began = Instant::now();
            assert_eq!(routing.clone().providers(Cid::default()).count().await, 0);
            assert_eq!(began.elapsed() > Duration::ZERO, waits);
        }
    }
}
