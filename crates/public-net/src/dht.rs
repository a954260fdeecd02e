//! A client of the public DHT (reference/public-network.md#the-dht). Why it is not libp2p's: adr/0020-strangers-get-a-host-of-their-own.md.

mod key;
pub(crate) mod message;
mod servers;
mod table;

pub(crate) use key::Key;
pub(crate) use servers::{Servers, StreamServers};

use cluster_core::PeerId;
use cluster_names::FoundPeer;
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use message::{Reply, Request};
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::ControlFlow, sync::Arc, time::Duration};
use table::Table;
use tokio::time::{Instant, timeout_at};

/// How many servers keep each record.
pub(crate) const COPIES: usize = 20;

/// How many requests a lookup has under way.
const AT_ONCE: usize = 10;

/// A lookup ends after this many requests, and remembers as many servers. Liars can always name more.
const MAX_REQUESTS: usize = 200;

const LOOKUP_LIMIT: Duration = Duration::from_secs(60);

/// Finds servers and records.
pub(crate) struct Dht {
    own: PeerId,
    pub(crate) servers: Arc<dyn Servers>,
    table: Mutex<Table>,
    /// The bootstrap peers. They are asked while the table is nearly empty.
    seeds: Mutex<Vec<FoundPeer>>,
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
    Waiting,
    Answered,
    Failed,
}

impl Dht {
    pub(crate) fn new(own: PeerId, servers: Arc<dyn Servers>) -> Self {
        Self { own, servers, table: Mutex::new(Table::new(Key::of_peer(&own))), seeds: Mutex::default() }
    }

    pub(crate) fn set_seeds(&self, seeds: Vec<FoundPeer>) {
        *self.seeds.lock() = seeds;
    }

    /// Returns how many servers the table has.
    pub(crate) fn known(&self) -> usize {
        self.table.lock().len()
    }

    /// Finds the servers that are responsible for `key`.
    pub(crate) async fn closest(&self, key: Vec<u8>) -> Closest {
        self.look_up(&Request::FindNode(key), |_, _| ControlFlow::Continue(())).await
    }

    /// Sends `request` to ever closer servers, and shows each reply to `visit`, which may end the lookup.
    pub(crate) async fn look_up(
        &self,
        request: &Request,
        mut visit: impl FnMut(&FoundPeer, &Reply) -> ControlFlow<()>,
    ) -> Closest {
        let (target, deadline) = (Key::of(request.key()), Instant::now() + LOOKUP_LIMIT);
        let mut named = self.table.lock().closest(target, 2 * COPIES);
        if named.len() < COPIES {
            named.extend(self.seeds.lock().iter().cloned());
        }
        let (mut known, mut running, mut requests) = (BTreeMap::new(), FuturesUnordered::new(), 0);
        loop {
            for server in named.drain(..).filter(|server| server.id != self.own) {
                known.entry(Key::of_peer(&server.id).distance(target)).or_insert((server, Asked::Not));
            }
            while known.len() > MAX_REQUESTS {
                known.pop_last();
            }
            let mut is_done = true;
            let alive = known.iter_mut().filter(|(_, (_, asked))| *asked != Asked::Failed);
            for (&distance, (server, asked)) in alive.take(COPIES) {
                if *asked == Asked::Not && running.len() < AT_ONCE && requests < MAX_REQUESTS {
                    (*asked, requests) = (Asked::Waiting, requests + 1);
                    running
                        .push(self.servers.ask(server.clone(), request).map(move |reply| (distance, reply)));
                }
                is_done &= *asked == Asked::Answered;
            }
            if is_done {
                break;
            }
            let Ok(Some((distance, reply))) = timeout_at(deadline, running.next()).await else { break };
            let Some((server, asked)) = known.get_mut(&distance) else { continue };
            let Some(reply) = reply else {
                *asked = Asked::Failed;
                self.table.lock().remove(&server.id);
                continue;
            };
            *asked = Asked::Answered;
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

    /// Finds the addresses of a peer.
    pub(crate) async fn find_peer(&self, id: PeerId) -> Option<FoundPeer> {
        let mut found = None;
        let visit = |server: &FoundPeer, reply: &Reply| {
            let mut named = reply.closer.iter().chain([server]);
            found = named.find(|peer| peer.id == id && !peer.addresses.is_empty()).cloned();
            if found.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        self.look_up(&Request::FindNode(id.to_bytes()), visit).await;
        found
    }
}
