//! The public DHT (reference/public-network.md#the-dht). Why it is not libp2p's: internals/adr/0020-separate-public-libp2p-host.md.

mod backoff;
mod key;
pub(crate) mod message;
mod records;
mod servers;
mod service;
mod table;

pub(crate) use key::Key;
pub use records::DhtRecords;
pub(crate) use servers::{PROTOCOL, Servers, StreamServers};
pub(crate) use service::Service;

use cluster_core::PeerId;
use cluster_ipns::FoundPeer;
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use message::{Reply, Request};
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::ControlFlow, sync::Arc, time::Duration};
use table::Table;
use tokio::time::{Instant, timeout_at};

/// How many servers keep each record.
pub(crate) const COPIES: usize = 20;

/// How many requests a lookup has under way. Late ones count only towards the second number.
const AT_ONCE: usize = 10;
const WITH_LATE: usize = 30;

/// A server that has not answered after this time is late. It may be dead, so the next one is asked too.
const PATIENCE: Duration = Duration::from_millis(700);

/// A lookup ends after this many requests, and remembers as many servers. Liars can always name more.
const MAX_REQUESTS: usize = 200;

const LOOKUP_LIMIT: Duration = Duration::from_secs(60);

/// Finds servers and records.
#[derive(Clone)]
pub(crate) struct Dht {
    own: PeerId,
    pub(crate) servers: Arc<dyn Servers>,
    table: Arc<Mutex<Table>>,
    backoff: Arc<Mutex<backoff::ServerBackoff>>,
    /// They are asked while the table is empty.
    seeds: Arc<Mutex<Vec<FoundPeer>>>,
}

/// The result of a lookup.
pub(crate) struct Closest {
    /// The [`COPIES`] closest servers that have answered, the closest first.
    pub(crate) servers: Vec<FoundPeer>,
    /// They include all living servers that share more bits than this with the target. `None` if they are all there are.
    pub(crate) horizon: Option<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Asked {
    Not,
    Waiting(Instant),
    Answered,
    Failed,
}

impl Dht {
    pub(crate) fn new(own: PeerId, servers: Arc<dyn Servers>) -> Self {
        let table = Arc::new(Mutex::new(Table::new(Key::of_peer(&own))));
        Self { own, servers, table, backoff: Arc::default(), seeds: Arc::default() }
    }

    /// Shares all that is known, but reaches the servers in another way.
    pub(crate) fn through(&self, servers: Arc<dyn Servers>) -> Self {
        Self { servers, ..self.clone() }
    }

    pub(crate) fn set_seeds(&self, seeds: Vec<FoundPeer>) {
        *self.seeds.lock() = seeds;
    }

    /// Returns how many servers the table has.
    pub(crate) fn known(&self) -> usize {
        self.table.lock().len()
    }

    /// Returns up to `count` servers of the table, those closest to `key` first.
    pub(crate) fn nearest(&self, key: &[u8], count: usize) -> Vec<FoundPeer> {
        self.table.lock().closest(Key::of(key), count)
    }

    /// Finds the servers around this host, and begins with `others` too.
    pub(crate) async fn join(&self, others: Vec<FoundPeer>) -> Closest {
        self.look_up_from(others, &Request::FindNode(self.own.to_bytes()), |_, _| ControlFlow::Continue(()))
            .await
    }

    /// Finds the servers that are responsible for `key`.
    pub(crate) async fn closest(&self, key: Vec<u8>) -> Closest {
        self.look_up(&Request::FindNode(key), |_, _| ControlFlow::Continue(())).await
    }

    /// Sends `request` to ever closer servers, and shows each reply to `visit`, which may end the lookup.
    pub(crate) async fn look_up(
        &self,
        request: &Request,
        visit: impl FnMut(&FoundPeer, &Reply) -> ControlFlow<()>,
    ) -> Closest {
        let seeds = if self.known() == 0 { self.seeds.lock().clone() } else { Vec::new() };
        self.look_up_from(seeds, request, visit).await
    }

    async fn look_up_from(
        &self,
        mut named: Vec<FoundPeer>,
        request: &Request,
        mut visit: impl FnMut(&FoundPeer, &Reply) -> ControlFlow<()>,
    ) -> Closest {
        let target = Key::of(request.key());
        let deadline = Instant::now() + LOOKUP_LIMIT;
        named.extend(self.nearest(request.key(), 2 * COPIES));
        let mut known = BTreeMap::new();
        let mut running = FuturesUnordered::new();
        let mut requests = 0;
        // A small network cannot spare a server that has come back.
        let may_skip = self.known() >= COPIES;
        loop {
            for server in named.drain(..).filter(|server| server.id != self.own) {
                known.entry(Key::of_peer(&server.id).distance(target)).or_insert_with(|| {
                    let is_skipped = may_skip && self.backoff.lock().skips(&server);
                    (server, if is_skipped { Asked::Failed } else { Asked::Not })
                });
            }
            while known.len() > MAX_REQUESTS {
                known.pop_last();
            }
            let mut alive = known.values().filter(|(_, asked)| *asked != Asked::Failed).take(COPIES);
            if alive.all(|(_, asked)| *asked == Asked::Answered) {
                break;
            }
            let now = Instant::now();
            let late_at =
                |asked: Asked| if let Asked::Waiting(since) = asked { Some(since + PATIENCE) } else { None };
            let mut due = Vec::from_iter(
                known.values().filter_map(|(_, asked)| late_at(*asked)).filter(|at| *at > now),
            );
            let is_hopeful =
                |asked: Asked| asked != Asked::Failed && late_at(asked).is_none_or(|at| at > now);
            for (&distance, (server, asked)) in
                known.iter_mut().filter(|(_, (_, asked))| is_hopeful(*asked)).take(COPIES)
            {
                if *asked == Asked::Not
                    && due.len() < AT_ONCE
                    && running.len() < WITH_LATE
                    && requests < MAX_REQUESTS
                {
                    *asked = Asked::Waiting(now);
                    requests += 1;
                    due.push(now + PATIENCE);
                    running
                        .push(self.servers.ask(server.clone(), request).map(move |reply| (distance, reply)));
                }
            }
            let (distance, reply) =
                match timeout_at(due.into_iter().fold(deadline, Instant::min), running.next()).await {
                    Ok(Some(answered)) => answered,
                    Err(_) if Instant::now() < deadline => continue,
                    _ => break,
                };
            let Some((server, asked)) = known.get_mut(&distance) else { continue };
            let Some(reply) = reply else {
                late_at(*asked).inspect(|due| self.backoff.lock().on_failure(server, *due));
                *asked = Asked::Failed;
                self.table.lock().remove(&server.id);
                continue;
            };
            *asked = Asked::Answered;
            self.backoff.lock().on_answer();
            self.table.lock().add(server);
            if visit(server, &reply).is_break() {
                break;
            }
            named = table::diverse(reply.closer);
        }
        // Replies name the closest servers, dead or alive. Those that fill the places of the dead may be from far away.
        let named = || known.values().take(COPIES).map(|(_, asked)| *asked);
        let is_sound = named().all(|asked| matches!(asked, Asked::Answered | Asked::Failed))
            && (known.len() < COPIES
                || 3 * named().filter(|asked| *asked == Asked::Answered).count() > COPIES);
        let last = known.keys().nth(COPIES - 1).map(|distance| distance.leading_zeros());
        let horizon = if is_sound { last } else { Some(u128::BITS) };
        let answered = known.into_values().filter(|(_, asked)| *asked == Asked::Answered);
        Closest { servers: answered.map(|(server, _)| server).take(COPIES).collect(), horizon }
    }
}
