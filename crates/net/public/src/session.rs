//! Fetches one DAG from the strangers who have it (reference/public-network.md#pinning-from-external-nodes).
//!
//! To a read session of `cluster-fetch`, this is one source among others. Its ranking and hedging cannot choose the providers
//! too: they work on a known list of peers and gateways, while providers are searched for as blocks turn out to be lacking.

use crate::{
    host::NamedBy,
    provider::{Provider, Providers},
};
use bytes::Bytes;
use cid::Cid;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, ContentSource,
        content::{MAX_BLOCK, SourceError},
    },
};
use cluster_ipns::{Denylist, FoundPeer};
use cluster_net_common::bitswap::{Answer, MAX_ASKED, WantKind};
use cluster_unixfs::{LongCid, cid_format};
use futures_util::{FutureExt, StreamExt, future::ready, stream};
use parking_lot::Mutex;
use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout_at},
};
use tokio_util::task::AbortOnDropHandle;

/// The most providers in a session. A new one replaces the slowest.
const MAX_MEMBERS: usize = 8;

/// How many possible providers one search tries at once.
const PROBES_AT_ONCE: usize = 8;

/// A search asks the network after this time, if there are origins or recent providers. Small pins are done by then.
const HEAD_START: Duration = Duration::from_millis(500);

/// After this time, what a provider has not sent is asked of another one, if there is one.
const PATIENCE: Duration = Duration::from_secs(5);

/// A provider that has not answered for this long leaves the session. Wrong blocks are no answers.
const SILENCE: Duration = Duration::from_secs(30);

/// How many blocks are asked for at once before their size is known.
const FIRST_WINDOW: usize = 8;

/// A provider in a session.
struct Member {
    provider: Provider,
    /// Microseconds per block in its last request; 0 before the first.
    cost: AtomicU64,
}

/// Each request that is under way holds a clone of its member, so the count of references says how busy that is.
type Members = Arc<Mutex<Vec<Arc<Member>>>>;

pub(crate) struct Session {
    providers: Arc<Providers>,
    denylist: Denylist,
    origins: Vec<FoundPeer>,
    members: Members,
    /// How many blocks fill about [`MAX_BLOCK`] bytes.
    window: AtomicUsize,
    /// The last search. It goes on adding members after it has found the first.
    search: tokio::sync::Mutex<Option<AbortOnDropHandle<()>>>,
}

impl Session {
    pub(crate) fn new(providers: Arc<Providers>, denylist: Denylist, origins: Vec<FoundPeer>) -> Self {
        let (members, search) = Default::default();
        Self { providers, denylist, origins, members, window: FIRST_WINDOW.into(), search }
    }

    async fn blocks(&self, cids: &[LongCid]) -> Vec<Option<Bytes>> {
        let window = self.window.load(Relaxed);
        let allowed = |cid| cid_format::shorten(cid).filter(|cid| !self.denylist.denies_block(cid));
        let cids: Vec<_> = cids.iter().take(window).map_while(allowed).collect();
        let count = cids.len();
        if count == 0 {
            return vec![None];
        }
        let cids = &cids[..];
        let mut answers = vec![Answer::Lacks; count];
        let mut tried = Vec::new();
        let mut slow = Vec::new();
        let mut has_searched = false;
        while answers.contains(&Answer::Lacks) {
            if let Some((member, is_last)) = self.pick(&tried, &slow) {
                let id = member.provider.id;
                let was_slow = self.ask(&member, cids, &mut answers, is_last || slow.contains(&id)).await;
                if was_slow { &mut slow } else { &mut tried }.push(id);
            } else if answers[0] != Answer::Lacks {
                // The caller stores these, and asks again. Then a search begins with the first block that is lacking.
                answers.truncate(answers.iter().take_while(|answer| **answer != Answer::Lacks).count());
            } else if has_searched {
                break;
            } else {
                let mut search = self.search.lock().await;
                // Unless the search of another request has brought somebody new meanwhile.
                if self.pick(&tried, &slow).is_none() {
                    let (found, mut first) = mpsc::channel(1);
                    *search = Some(AbortOnDropHandle::new(tokio::spawn(self.search_for(cids[0], found))));
                    let first = first.recv().await;
                    tried.retain(|id| Some(*id) != first);
                    has_searched = true;
                }
            }
        }
        let blocks: Vec<_> = answers
            .into_iter()
            .map_while(|answer| match answer {
                Answer::Block(data) => Some(Some(data)),
                Answer::Lacks => Some(None),
                Answer::Has => None,
            })
            .collect();
        if let Some(largest) = blocks.iter().flatten().map(Bytes::len).max() {
            // It grows slowly, because small blocks with links come before the large ones with data.
            let most = MAX_ASKED.min(window.max(2 * count));
            self.window.store((MAX_BLOCK / largest.max(1)).clamp(1, most), Relaxed);
        }
        blocks
    }

    /// Chooses the member that should be done first, and says whether it is the last one left. The `slow` come last.
    fn pick(&self, tried: &[PeerId], slow: &[PeerId]) -> Option<(Arc<Member>, bool)> {
        let members = self.members.lock();
        let left = || members.iter().filter(|member| !tried.contains(&member.provider.id));
        let best = left().min_by_key(|member| {
            let busy = Arc::strong_count(member) as u64;
            (slow.contains(&member.provider.id), busy * (member.cost.load(Relaxed) + 1))
        })?;
        Some((best.clone(), left().count() == 1))
    }

    /// Asks a member for the blocks that are lacking. Returns whether it was left because it is slow.
    async fn ask(&self, member: &Arc<Member>, cids: &[Cid], answers: &mut [Answer], is_last: bool) -> bool {
        let places: Vec<_> = (0..cids.len()).filter(|place| answers[*place] == Answer::Lacks).collect();
        let asked = places.iter().map(|place| cids[*place]).collect();
        let mut arriving = self.providers.ask(&member.provider, asked, WantKind::Block);
        let began = Instant::now();
        let mut open = places.len();
        let mut blocks = 0;
        let mut is_slow = false;
        while open > 0 {
            let deadline = if is_last { Instant::now() + SILENCE } else { began + PATIENCE };
            match timeout_at(deadline, arriving.next()).await {
                Ok(Some((number, answer))) => {
                    open -= 1;
                    blocks += u64::from(answer != Answer::Lacks);
                    answers[places[number]] = answer;
                    continue;
                }
                Err(_) if !is_last => is_slow = true,
                _ => self.members.lock().retain(|other| !Arc::ptr_eq(other, member)),
            }
            break;
        }
        // Who has nothing must not look fast.
        let cost = (began.elapsed().as_micros() as u64).checked_div(blocks);
        member.cost.store(cost.unwrap_or(PATIENCE.as_micros() as u64), Relaxed);
        is_slow
    }

    /// Makes members of those who have a block, and reports the first.
    fn search_for(&self, cid: Cid, found: mpsc::Sender<PeerId>) -> impl Future<Output = ()> + use<> {
        let providers = self.providers.clone();
        let members = self.members.clone();
        let origins = self.origins.clone();
        async move {
            let providers = &providers;
            let mut near: Vec<_> =
                origins.into_iter().map(|peer| providers.reach(peer, NamedBy::User, cid).boxed()).collect();
            near.extend(
                providers.recent().into_iter().map(|provider| providers.probe(provider, cid).boxed()),
            );
            let pause = sleep(if near.is_empty() { Duration::ZERO } else { HEAD_START });
            let far = pause.map(|()| providers.routing.clone().providers(cid)).flatten_stream();
            let far = far
                .map(|peer| providers.reach(peer, NamedBy::Stranger, cid))
                .buffer_unordered(PROBES_AT_ONCE);
            let near = stream::iter(near).buffer_unordered(PROBES_AT_ONCE);
            let mut having =
                stream::select(near.boxed(), far.boxed()).filter_map(ready).take(2 * MAX_MEMBERS);
            while let Some(provider) = having.next().await {
                let id = provider.id;
                let mut members = members.lock();
                if members.iter().all(|member| member.provider.id != id) {
                    members.sort_by_cached_key(|member| member.cost.load(Relaxed));
                    members.truncate(MAX_MEMBERS - 1);
                    members.push(Arc::new(Member { provider, cost: AtomicU64::new(0) }));
                }
                _ = found.try_send(id);
            }
        }
    }
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the public IPFS network")
    }
}

impl ContentSource for Session {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(self.blocks(cids).map(Ok))
    }
}
