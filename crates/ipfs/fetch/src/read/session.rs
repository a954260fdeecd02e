//! Reads the blocks of one DAG: from memory, else from the local store, else from others.

use super::{
    buffers::Buffered,
    holders::Holders,
    hot_blocks::HotBlocks,
    outcome::{Found, Origin, Outcome, ReadFailure},
    reader::ContentReader,
    search::{HEDGE_FACTOR, OutsideSources, Search, mismatched},
    source_stats::SourceId,
};
use crate::{
    PeerDirectory,
    local_source::{are_stored, read_stored},
};
use bytes::Bytes;
use cluster_core::{
    PeerId,
    peer_state::Reachability,
    ports::{
        BoxFuture, ContentBlocks,
        content::{
            BlockRequest, DagScope, HolderWalk, MAX_CIDS, MAX_WALKED, Priority, Selector, SourceError,
        },
    },
};
use cluster_unixfs::{LongCid, cid_format, links::may_link};
use hashlink::LinkedHashMap;
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::OnceCell,
    time::{Instant, sleep, timeout},
};

/// How many bytes a holder adds to a block that a person waits for. More would not fit into the first window of a new stream.
pub(super) const FIRST_WALK: usize = 192 << 10;

/// So many early blocks stay after they were read, since the blocks of a path are often read several times.
const FEW_EARLY: usize = 8;

/// A read of the local store is hedged no sooner than this, because a disk seeks and a peer's link costs money.
const MIN_LOCAL_HEDGE: Duration = Duration::from_millis(500);

/// How long a read waits for a block that is in transit. Its holders may be Go peers, which cannot be asked for it.
/// A holder beside Kubo collects blocks for up to 35 s before it stores them.
const TRANSIT_TIMEOUT: Duration = Duration::from_secs(45);
const TRANSIT_POLL: Duration = Duration::from_millis(50);

/// Reads verified blocks of one DAG. Clones share what they learn about its holders.
#[derive(Clone)]
pub struct ReadSession {
    pub(super) reader: Arc<ContentReader>,
    dag: Arc<Dag>,
    priority: Priority,
    caches: bool,
    pub(super) local: LocalUse,
    peers: PeerUse,
    pub(crate) outside: Option<OutsideSources>,
}

#[derive(Default)]
struct Dag {
    root: Option<LongCid>,
    holders: OnceCell<Arc<Holders>>,
    /// Blocks that are likely to be asked for soon: those that a holder has added, and the last one of a path.
    early: Mutex<LinkedHashMap<LongCid, (Buffered, Origin)>>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum LocalUse {
    Read,
    /// For filling the store: a stored block that cannot have links is not read, and comes back empty.
    LinksOnly,
    /// Likewise, but no stored block is read except the root.
    RootOnly,
    Skip,
}

#[derive(Clone, Copy, PartialEq)]
enum PeerUse {
    All,
    Nodes,
    None,
}

impl ContentReader {
    /// Opens a session for a person who waits. If `root` is a pin, its holders are asked first.
    pub fn session(self: &Arc<Self>, root: Option<LongCid>) -> ReadSession {
        ReadSession {
            reader: self.clone(),
            dag: Arc::new(Dag { root, ..Dag::default() }),
            priority: Priority::Interactive,
            caches: true,
            local: LocalUse::Read,
            peers: PeerUse::All,
            outside: None,
        }
    }
}

impl ReadSession {
    /// Returns a session with the same settings for the DAG below `root`.
    #[must_use]
    pub fn below(&self, root: LongCid) -> Self {
        Self { dag: Arc::new(Dag { root: Some(root), ..Dag::default() }), ..self.clone() }
    }

    /// Leaves the cache out, so that each block that is read is stored somewhere.
    #[must_use]
    pub fn uncached(self) -> Self {
        Self { caches: false, ..self }
    }

    /// For work that nobody waits for. It leaves the cache out, and counts against the bandwidth caps.
    #[must_use]
    pub fn background(self, priority: Priority) -> Self {
        Self { priority, ..self.uncached() }
    }

    /// Reads only what this peer stores.
    #[must_use]
    pub fn only_local(self) -> Self {
        Self { peers: PeerUse::None, outside: None, ..self.uncached() }
    }

    /// Asks `outside` for what no peer has.
    #[must_use]
    pub fn with_outside(self, outside: Option<OutsideSources>) -> Self {
        Self { outside, ..self }
    }

    pub(crate) fn only_remote(self) -> Self {
        Self { local: LocalUse::Skip, ..self }
    }

    pub(crate) fn filling_store(self) -> Self {
        // An earlier attempt may have stored them since.
        self.dag.early.lock().clear();
        if self.local == LocalUse::RootOnly { self } else { Self { local: LocalUse::LinksOnly, ..self } }
    }

    /// Makes [`Self::filling_store`] take every stored block for a leaf.
    pub(crate) fn skipping_stored(self) -> Self {
        Self { local: LocalUse::RootOnly, ..self }
    }

    /// Leaves out the peers with Kubo.
    pub(crate) fn only_nodes(self) -> Self {
        Self { peers: PeerUse::Nodes, ..self }
    }

    /// Undoes [`Self::only_nodes`] if a peer is reached through a relay. Its Kubo may then have no path to this peer's.
    pub(crate) fn with_relayed_kubos(self) -> Self {
        let is_relayed = |peers: &dyn PeerDirectory| {
            peers.sources(false).iter().any(|peer| peers.reachability(peer) == Reachability::Relayed)
        };
        if self.reader.peers.as_deref().is_some_and(is_relayed) {
            Self { peers: PeerUse::All, ..self }
        } else {
            self
        }
    }

    /// Saves looking the allocations up.
    pub(crate) fn with_allocations(self, allocations: &[PeerId]) -> Self {
        // Neither allocations nor other pins say what a follower has.
        let holders = match self.reader.peers.as_ref().is_some_and(|peers| peers.prefers_followers()) {
            true => Arc::default(),
            false => self.reader.holders.of(self.dag.root, allocations),
        };
        _ = self.dag.holders.set(holders);
        self
    }

    /// Finds out whether blocks of this DAG may be on peers that cannot be reached.
    pub async fn outage(&self) -> Option<crate::Outage> {
        self.reader.peers.as_ref().filter(|_| self.peers != PeerUse::None)?.outage(self.dag.root?).await
    }

    /// Returns whether there is anybody to ask.
    pub(crate) fn has_sources(&self) -> bool {
        self.outside.iter().any(|outside| !outside.sources.is_empty()) || !self.source_peers().is_empty()
    }

    pub(crate) fn note_failure(&self, outside: &str, error: &SourceError) {
        self.reader.stats.of(SourceId::Outside(outside.to_owned())).on_failure(&outside, error);
    }

    /// Reads one block.
    ///
    /// # Errors
    /// If no source sends it.
    pub async fn get(&self, cid: LongCid) -> Result<Bytes, ReadFailure> {
        Ok(self.find(cid, HolderWalk::default()).await?.data)
    }

    /// Reads a block of `selector`. If it comes from a peer, so do the next ones.
    ///
    /// # Errors
    /// If no source sends it.
    pub async fn get_along(&self, cid: LongCid, selector: &Selector) -> Result<Bytes, ReadFailure> {
        if let Some(block) = self.hot_blocks().and_then(|hot| hot.get(&cid)) {
            return Ok(block);
        }
        let found =
            self.find(cid, HolderWalk { selectors: vec![selector.clone()], bytes: FIRST_WALK }).await?;
        // A file's root is read to choose a response, and again to send it.
        self.keep(cid, found.clone());
        Ok(found.data)
    }

    /// Reads the first few of `cids`, for a client that walks the DAG itself. Stops before one that cannot be read.
    pub async fn get_many(&self, cids: &[LongCid]) -> Vec<Bytes> {
        let cids = &cids[..cids.len().min(MAX_CIDS)];
        let selectors = cids
            .iter()
            .take(1)
            .map(|cid| Selector { root: *cid, path: Vec::new(), scope: DagScope::All })
            .collect();
        let outcomes = self.load(cids, HolderWalk { selectors, bytes: FIRST_WALK }).await;
        outcomes.into_iter().map_while(|outcome| Some(outcome?.ok()?.data)).collect()
    }

    pub(crate) async fn find(&self, cid: LongCid, walk: HolderWalk) -> Outcome {
        self.load(&[cid], walk).await.pop().flatten().unwrap_or(Err(ReadFailure::Missing))
    }

    /// Returns an outcome for at least one of `cids`. The others would have taken too much memory or time.
    pub(crate) fn load<'a>(
        &'a self,
        cids: &'a [LongCid],
        walk: HolderWalk,
    ) -> BoxFuture<'a, Vec<Option<Outcome>>> {
        if !self.waits_for_peers() || !self.reader.in_transit.has_any(cids) {
            return self.load_once(cids, walk);
        }
        Box::pin(async move {
            // A search outside would not notice the block's arrival.
            let inside = self.clone().with_outside(None);
            let deadline = Instant::now() + TRANSIT_TIMEOUT;
            while self.reader.in_transit.has_any(cids) && Instant::now() < deadline {
                let outcomes = inside.load_once(cids, walk.clone()).await;
                if outcomes.iter().flatten().all(Result::is_ok) {
                    return outcomes;
                }
                sleep(TRANSIT_POLL).await;
            }
            self.load_once(cids, walk).await
        })
    }

    fn load_once<'a>(&'a self, cids: &'a [LongCid], walk: HolderWalk) -> BoxFuture<'a, Vec<Option<Outcome>>> {
        Box::pin(async move {
            let mut outcomes = HashMap::new();
            let mut open = Vec::new();
            for cid in cids {
                outcomes.entry(*cid).or_insert_with(|| {
                    let found = self.in_memory(cid);
                    open.extend(found.is_none().then_some(*cid));
                    found.map(Ok)
                });
            }
            // Several blocks at once are read ahead for a long transfer, which would evict all others.
            let hot = self.hot_blocks().filter(|_| cids.len() == 1).and_then(|hot| Some((hot, hot.epoch()?)));
            let stored = self.load_local(&open).await;
            if let (Some((hot, epoch)), [Some(Ok(Found { data, origin: Origin::Local }))]) =
                (hot, &stored[..])
            {
                hot.insert(&open[0], data, epoch);
            }
            outcomes.extend(open.iter().copied().zip(stored));
            open.retain(|cid| matches!(outcomes[cid], Some(Err(_))));
            if !open.is_empty() {
                let fetched = Box::pin(self.load_remote(&open, walk)).await;
                for (cid, fetched) in open.into_iter().zip(fetched) {
                    // The failure of the own store says more than that others lack the block.
                    if !matches!(
                        (&outcomes[&cid], &fetched),
                        (Some(Err(ReadFailure::Store(_))), Some(Err(_)))
                    ) {
                        outcomes.insert(cid, fetched);
                    }
                }
            }
            cids.iter().map(|cid| outcomes[cid].clone()).collect()
        })
    }

    fn in_memory(&self, cid: &LongCid) -> Option<Found> {
        if let Some(inlined) = cid_format::inlined(cid) {
            return Some(Found { data: Bytes::copy_from_slice(inlined), origin: Origin::Local });
        }
        let mut early = self.dag.early.lock();
        let found = early
            .get(cid)
            .and_then(|(block, origin)| Some(Found { data: block.get()?, origin: origin.clone() }));

        if early.len() > FEW_EARLY {
            early.remove(cid);
        }
        let early = found.filter(|found| self.caches || !matches!(found.origin, Origin::Cache));
        let hot = || Some(Found { data: self.hot_blocks()?.get(cid)?, origin: Origin::Cache });
        early.or_else(hot).or_else(|| self.cached(cid))
    }

    fn hot_blocks(&self) -> Option<&HotBlocks> {
        self.reader.hot.get().filter(|_| self.caches && self.local == LocalUse::Read)
    }

    fn cached(&self, cid: &LongCid) -> Option<Found> {
        Some(Found { data: self.caches.then(|| self.reader.cache.get(cid))??, origin: Origin::Cache })
    }

    fn keep(&self, cid: LongCid, Found { data, origin }: Found) {
        let mut early = self.dag.early.lock();
        early.insert(cid, (self.reader.buffers.insert(data), origin));
        if early.len() > 2 * MAX_WALKED {
            early.pop_front();
        }
    }

    async fn load_local(&self, cids: &[LongCid]) -> Vec<Option<Outcome>> {
        let Some(store) =
            self.reader.local.as_deref().filter(|_| self.local != LocalUse::Skip && !cids.is_empty())
        else {
            return vec![Some(Err(ReadFailure::Missing)); cids.len()];
        };
        if self.local != LocalUse::Read {
            return Box::pin(self.look_up(store, cids)).await;
        }
        let stats = self.reader.stats.of(SourceId::Local);
        let delay = MIN_LOCAL_HEDGE.max(HEDGE_FACTOR * stats.latency(self.priority).unwrap_or_default());
        let request = stats.begin(self.priority);
        let mut read = pin!(read_intact(store, cids));
        let outcomes = match timeout(if stats.is_suspect() { delay / 10 } else { delay }, &mut read).await {
            Ok(outcomes) => outcomes,
            Err(_) if self.priority != Priority::Interactive || self.source_peers().is_empty() => read.await,
            Err(_) => {
                stats.on_hedge();
                let hedge = async {
                    let fetched = self.search(cids.to_vec(), HolderWalk::default(), None).await;
                    fetched.iter().flatten().all(Result::is_ok).then_some(fetched)
                };
                tokio::select! {
                    biased;
                    outcomes = read => outcomes,
                    Some(fetched) = Box::pin(hedge) => {
                        request.on_overtaken();
                        return fetched;
                    }
                }
            }
        };
        request.on_answer(outcomes.iter().flatten().flatten().map(|found| found.data.len()).sum());
        outcomes
    }

    /// If the store fails, a block counts as missing, and storing it reports the failure.
    async fn look_up(&self, store: &dyn ContentBlocks, cids: &[LongCid]) -> Vec<Option<Outcome>> {
        let is_root = |cid: &LongCid| self.dag.root == Some(*cid);
        let is_read = |cid: &LongCid| is_root(cid) || (may_link(cid) && self.local == LocalUse::LinksOnly);
        // With CIDv0, the leaves are dag-pb too.
        let may_be_leaf = |cid: &LongCid| is_read(cid) && !is_root(cid) && cid.codec() == cid_format::DAG_PB;
        let asked = Vec::from_iter(cids.iter().copied().filter(may_be_leaf));
        let known = if asked.is_empty() { Vec::new() } else { store.known_leaves(&asked).await };
        let known: HashSet<_> =
            asked.iter().zip(known).filter_map(|(cid, is_leaf)| is_leaf.then_some(cid)).collect();
        let (parents, leaves): (Vec<_>, Vec<_>) =
            cids.iter().filter(|cid| !known.contains(cid)).copied().partition(is_read);
        let mut parents =
            if parents.is_empty() { Vec::new() } else { read_stored(store, &parents).await }.into_iter();
        let mut leaves =
            if leaves.is_empty() { Vec::new() } else { are_stored(store, &leaves).await.unwrap_or_default() }
                .into_iter();
        let outcome = |cid| {
            let data = if known.contains(cid) {
                Some(Bytes::new())
            } else if is_read(cid) {
                parents.next()?.ok().flatten()
            } else {
                (leaves.next() == Some(true)).then(Bytes::new)
            };
            Some(data.map(|data| Found { data, origin: Origin::Local }).ok_or(ReadFailure::Missing))
        };
        cids.iter().map(outcome).collect()
    }

    /// Shares the fetch of each block with the other readers that want it now.
    async fn load_remote(&self, cids: &[LongCid], walk: HolderWalk) -> Vec<Option<Outcome>> {
        let outside = self.outside.as_ref().filter(|outside| !outside.sources.is_empty());
        if !self.caches {
            return self.search(cids.to_vec(), walk, outside).await;
        }
        let mut outcomes = Vec::from_iter(cids.iter().map(|cid| self.cached(cid).map(Ok)));
        let mut own = Vec::new();
        let mut joined = Vec::new();
        for (place, cid) in cids.iter().enumerate().filter(|(place, _)| outcomes[*place].is_none()) {
            match self.reader.cache.begin_fetch(cid, outside.is_some()) {
                Ok(fetch) => own.push((place, fetch)),
                Err(other) => joined.push((place, other)),
            }
        }
        let fetched =
            self.search(own.iter().map(|(place, _)| cids[*place]).collect(), walk.clone(), outside).await;
        for ((place, fetch), outcome) in own.into_iter().zip(fetched) {
            if let Some(Ok(found)) = &outcome {
                fetch.finish(found.clone());
            }
            outcomes[place] = outcome;
        }
        for (place, other) in joined {
            outcomes[place] = other.result().await.map(Ok);
        }
        if outcomes.iter().any(Option::is_some) {
            outcomes
        } else {
            self.search(cids.to_vec(), walk, outside).await
        }
    }

    async fn search(
        &self,
        cids: Vec<LongCid>,
        walk: HolderWalk,
        outside: Option<&OutsideSources>,
    ) -> Vec<Option<Outcome>> {
        if cids.is_empty() {
            return Vec::new();
        }
        let Self { reader, dag, priority, .. } = self;
        let look_up = || async {
            match reader.peers.as_ref().zip(dag.root) {
                Some((peers, root)) => reader.holders.look_up(&**peers, root, self.waits_for_peers()).await,
                None => reader.holders.of(None, &[]),
            }
        };
        let holders = dag.holders.get_or_init(look_up).await;
        let request = BlockRequest { cids, priority: *priority, walk };
        let search = |outside| {
            Search::new(reader, holders, (self.source_peers(), outside), request.clone(), self.caches).run()
        };
        let (mut outcomes, mut walked) = search(outside).await;
        let has_failed = |outcome: &Outcome| matches!(outcome, Err(ReadFailure::Source(_)));
        if outcomes.iter().flatten().all(has_failed) && self.may_retry().await {
            (outcomes, walked) = search(outside).await;
        }
        let all = outcomes.iter().flatten().flatten().chain(walked.iter().map(|(_, found)| found));
        let bytes =
            all.filter(|found| matches!(found.origin, Origin::Peer(..))).map(|found| found.data.len()).sum();
        // Waiting before the request would need its size, and waiting during it would make the source look slow.
        reader.cap.admit(*priority, bytes).await;
        walked.into_iter().for_each(|(cid, found)| self.keep(cid, found));
        outcomes
    }

    /// A request fails when its connection is replaced. Pins retry by themselves, but a client's read would end.
    async fn may_retry(&self) -> bool {
        let Some((peers, root)) =
            self.reader.peers.as_ref().zip(self.dag.root).filter(|_| self.waits_for_peers())
        else {
            return false;
        };
        let allocations = peers.allocations(root).await;
        peers.connect_to_any(&allocations).await;
        let others = peers.sources(false);
        others
            .iter()
            .any(|peer| (allocations.is_empty() || allocations.contains(peer)) && peers.is_serving(peer))
    }

    fn waits_for_peers(&self) -> bool {
        self.priority == Priority::Interactive && self.peers != PeerUse::None
    }

    fn source_peers(&self) -> Vec<PeerId> {
        let peers = self.reader.peers.as_ref().filter(|_| self.peers != PeerUse::None);
        peers.map(|peers| peers.sources(self.peers == PeerUse::Nodes)).unwrap_or_default()
    }
}

/// A damaged block counts as missing, since another peer may have it intact.
async fn read_intact(store: &dyn ContentBlocks, cids: &[LongCid]) -> Vec<Option<Outcome>> {
    let answers = read_stored(store, cids).await;
    let unchecked = cids.iter().zip(&answers).filter(|_| !store.checks_reads());
    let blocks = unchecked.filter_map(|(cid, answer)| Some((*cid, answer.as_ref().ok()?.clone()?))).collect();
    let wrong = mismatched(blocks).await;
    let mut answers = answers.into_iter();
    // Kubo may know a hash function that cannot be checked here.
    let is_damaged = |cid, data: &[u8]| wrong.contains(cid) && cid_format::matches(cid, data) == Some(false);
    let outcome = |cid| {
        Some(match answers.next()? {
            Ok(Some(data)) if !is_damaged(cid, &data) => Ok(Found { data, origin: Origin::Local }),
            Ok(_) => Err(ReadFailure::Missing),
            Err(error) => Err(ReadFailure::Store(error.into())),
        })
    };
    cids.iter().map(outcome).collect()
}
