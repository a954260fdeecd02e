//! Gets one batch of blocks from peers and gateways: chooses the sources, hedges, and verifies what they send.

use super::{
    holders::Holders,
    outcome::{Found, Origin, Outcome, ReadFailure},
    reader::ContentReader,
    source_stats::{InFlight, SourceId, SourceStats},
};
use bytes::Bytes;
use cluster_core::{
    PeerId,
    peer_state::Reachability,
    ports::{
        BoxFuture, ContentSource,
        content::{BlockReply, BlockRequest, MAX_BLOCK, Priority, SourceError},
    },
};
use cluster_unixfs::{LongCid, cid_format};
use futures_util::{StreamExt, future::OptionFuture, stream::FuturesUnordered};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout, timeout_at},
};

/// A request is hedged once it has taken this many times the source's recent latency.
pub(super) const HEDGE_FACTOR: u32 = 3;

/// A busy machine causes shorter delays all the time.
const MIN_HEDGE: Duration = Duration::from_millis(150);

/// After this time, the next source outside is asked too. A gateway may be dead, or still searching.
const OUTSIDE_HEDGE: Duration = Duration::from_secs(2);

/// How long a peer may take to say which blocks it has, beyond a few round trips; and one that has just failed.
const PROBE_LIMIT: Duration = Duration::from_secs(5);
const PROBE_LIMIT_WHEN_DOWN: Duration = Duration::from_millis(250);

const PROBES_AT_ONCE: usize = 32;

/// After so many holders that were asked in vain, the other peers are probed.
const HOLDERS_BEFORE_PROBES: usize = 2;

/// After this time, a search hands over what it has. A gateway answers for only a few blocks at a time.
const PARTIAL_AFTER: Duration = Duration::from_secs(5);

const OUTSIDE_AT_ONCE: usize = 16;

/// Up to so many bytes, hashing takes less time than a switch of threads.
const SMALL_REPLY: usize = 32 << 10;

/// Sources that are asked in order, for blocks that no peer has. Clones share a limit on their requests.
#[derive(Clone)]
pub struct OutsideSources {
    pub(crate) sources: Arc<[Arc<dyn ContentSource>]>,
    permits: Arc<Semaphore>,
}

impl FromIterator<Arc<dyn ContentSource>> for OutsideSources {
    fn from_iter<I: IntoIterator<Item = Arc<dyn ContentSource>>>(sources: I) -> Self {
        Self { sources: sources.into_iter().collect(), permits: Arc::new(Semaphore::new(OUTSIDE_AT_ONCE)) }
    }
}

/// A source, and what this search knows about it.
struct Candidate {
    source: Arc<dyn ContentSource>,
    stats: Arc<SourceStats>,
    /// `None` for a source outside.
    peer: Option<PeerId>,
    reachability: Option<Reachability>,
    is_holder: Option<bool>,
    /// Whether it is asked only for what the followers lack.
    is_fallback: bool,
    /// For each block of the batch. A source that has failed counts as lacking all.
    lacks: Vec<bool>,
    was_asked: bool,
    /// The running request, and how long it may take.
    request: Option<(InFlight, Duration)>,
    is_probing: bool,
    was_probed: bool,
}

impl Candidate {
    fn round_trip(&self) -> Duration {
        self.source.round_trip().or_else(|| self.stats.fastest()).unwrap_or_default()
    }

    fn latency(&self, priority: Priority) -> Duration {
        // The first request also opens a stream.
        self.stats.latency(priority).unwrap_or_else(|| 2 * self.round_trip())
    }

    /// Returns when its request is to be hedged. While it answers others, the request probably waits for its share of the link.
    fn hedge_at(&self) -> Option<Instant> {
        let (InFlight { began, .. }, delay) = self.request.as_ref()?;
        let progressed =
            self.stats.last_answer().unwrap_or(*began).clamp(*began, *began + HEDGE_FACTOR * *delay);
        Some(progressed + *delay)
    }

    /// The lowest goes first. Requests in flight count, which spreads a large transfer over the holders.
    fn rank(&self, priority: Priority) -> impl Ord + use<> {
        let latency = self.stats.latency(priority).unwrap_or_else(|| self.round_trip());
        let cost = latency.max(Duration::from_millis(1)) * (1 + self.stats.in_flight());
        (
            self.stats.is_suspect(),
            self.is_holder == Some(false),
            self.reachability,
            cost,
            cluster_runtime::random(),
        )
    }
}

enum Answer {
    /// The intact blocks, and a CID for which other data was sent.
    Blocks(BlockReply, Option<Box<LongCid>>),
    Probe(Vec<bool>),
}

/// The candidate, the blocks that it was asked for, and its answer.
type Event = (usize, Vec<usize>, Result<Answer, SourceError>);

pub(super) struct Search<'a> {
    reader: &'a ContentReader,
    holders: &'a Holders,
    request: BlockRequest,
    caches: bool,
    permits: Option<Arc<Semaphore>>,
    candidates: Vec<Candidate>,
    running: FuturesUnordered<BoxFuture<'static, Event>>,
    began: Instant,
    found: Vec<Option<Found>>,
    walked: Vec<(LongCid, Found)>,
    failure: Option<SourceError>,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        reader: &'a ContentReader,
        holders: &'a Holders,
        (peers, outside): (Vec<PeerId>, Option<&OutsideSources>),
        request: BlockRequest,
        caches: bool,
    ) -> Self {
        let count = request.cids.len();
        let followers = reader
            .peers
            .as_ref()
            .filter(|peers| request.priority != Priority::Interactive && peers.prefers_followers());
        let candidate = |source: Arc<dyn ContentSource>, peer: Option<PeerId>| Candidate {
            stats: reader
                .stats
                .of(peer.map_or_else(|| SourceId::Outside(source.to_string()), SourceId::Peer)),
            source,
            peer,
            reachability: reader.peers.as_ref().zip(peer).map(|(all, peer)| all.reachability(&peer)),
            is_holder: peer.and_then(|peer| holders.get(&peer)),
            is_fallback: followers.zip(peer).is_some_and(|(all, peer)| !all.is_follower(&peer)),
            lacks: vec![false; count],
            was_asked: false,
            request: None,
            is_probing: false,
            was_probed: false,
        };
        let peers = peers
            .into_iter()
            .filter_map(|peer| Some(candidate(reader.peers.as_ref()?.source(peer).into(), Some(peer))));
        let others =
            outside.iter().flat_map(|all| all.sources.iter()).map(|source| candidate(source.clone(), None));
        Self {
            reader,
            holders,
            request,
            caches,
            permits: outside.map(|outside| outside.permits.clone()),
            candidates: peers.chain(others).collect(),
            running: FuturesUnordered::new(),
            began: Instant::now(),
            found: vec![None; count],
            walked: Vec::new(),
            failure: None,
        }
    }

    /// Returns an outcome for at least one block, and the blocks that holders have added.
    pub(super) async fn run(mut self) -> (Vec<Option<Outcome>>, Vec<(LongCid, Found)>) {
        while !self.is_done() {
            let next_hedge = self.start_requests();
            match timeout_at(next_hedge, self.running.next()).await {
                Ok(Some(event)) => self.on_event(event),
                Ok(None) => break,
                Err(_) => {}
            }
        }
        let failure = self.failure.take().map_or(ReadFailure::Missing, ReadFailure::Source);
        let outcome = |block: usize| {
            self.is_settled(block).then(|| self.found[block].clone().ok_or_else(|| failure.clone()))
        };
        ((0..self.found.len()).map(outcome).collect(), self.walked)
    }

    fn is_settled(&self, block: usize) -> bool {
        self.found[block].is_some() || self.candidates.iter().all(|one| one.lacks[block])
    }

    fn is_done(&self) -> bool {
        let settled = (0..self.found.len()).filter(|block| self.is_settled(*block)).count();
        let is_overdue =
            self.began.elapsed() >= PARTIAL_AFTER && self.useful().all(|(_, one)| one.request.is_none());
        let bytes: usize = self.found.iter().flatten().map(|found| found.data.len()).sum();
        settled == self.found.len() || bytes >= MAX_BLOCK || (settled > 0 && is_overdue)
    }

    /// Lists the blocks that are still wanted, and that `candidate` may have.
    fn wanted_from(&self, candidate: &Candidate) -> impl Iterator<Item = usize> {
        (0..self.found.len()).filter(|block| self.found[*block].is_none() && !candidate.lacks[*block])
    }

    fn useful(&self) -> impl Iterator<Item = (usize, &Candidate)> {
        self.candidates.iter().enumerate().filter(|(_, one)| self.wanted_from(one).next().is_some())
    }

    /// Asks the next source, unless a request is still in time. Returns when to decide again.
    fn start_requests(&mut self) -> Instant {
        let now = Instant::now();
        let priority = self.request.priority;
        let hedge = self.useful().filter_map(|(_, one)| one.hedge_at()).max();
        if let Some(hedge) = hedge.filter(|hedge| *hedge > now) {
            return hedge;
        }
        let asked = self.candidates.iter().filter(|one| one.was_asked).count();
        let may_have =
            |one: &Candidate| one.peer.is_some() && one.is_holder != Some(false) && !one.stats.is_suspect();
        let spares_fallback = now < self.began + OUTSIDE_HEDGE
            && self.useful().any(|(_, one)| !one.is_fallback && may_have(one));
        let idle = || {
            self.useful().filter(|(_, one)| one.request.is_none() && !(one.is_fallback && spares_fallback))
        };
        let best = |admit: fn(&Candidate) -> bool| {
            idle().filter(|(_, one)| admit(one)).min_by_key(|(_, one)| one.rank(priority))
        };
        let holder = best(|one| one.is_holder == Some(true));
        // While the others are probed, the nearest peer is asked outright.
        let guess = || best(|one| one.peer.is_some() && !one.stats.is_down()).filter(|_| asked == 0);
        let outside = || {
            let is_awaited =
                |one: &Candidate| one.is_holder == Some(true) || now < self.began + OUTSIDE_HEDGE;
            let awaits_peer =
                self.useful().any(|(_, one)| one.peer.is_some() && !one.stats.is_down() && is_awaited(one));
            idle()
                .filter(|(_, one)| one.peer.is_none() && !awaits_peer)
                .min_by_key(|(_, one)| one.stats.is_suspect())
        };
        let next = holder.or_else(guess).or_else(outside).map(|(place, _)| place);
        // A reader that waits is at the start of a file or range, which is likely to be in another shard.
        let doubts_holder = self.holders.is_sharded
            && (self.request.walk.bytes > 0 || self.candidates.iter().any(|one| one.lacks.contains(&true)));
        if holder.is_none_or(|(_, one)| one.stats.is_suspect())
            || asked >= HOLDERS_BEFORE_PROBES
            || doubts_holder
        {
            self.start_probes();
        }
        next.map_or(now + OUTSIDE_HEDGE / 4, |place| self.ask(place))
    }

    fn start_probes(&mut self) {
        // A holder that is only slow is no reason to probe all peers for each batch.
        let awaits_holder =
            self.began.elapsed() < OUTSIDE_HEDGE && self.useful().any(|(_, one)| one.is_holder == Some(true));
        let room = PROBES_AT_ONCE.saturating_sub(self.useful().filter(|(_, one)| one.is_probing).count());
        let is_due = |one: &Candidate| {
            one.peer.is_some() && !one.is_probing && one.is_holder.is_none_or(|is| !is && !awaits_holder)
        };
        for place in
            Vec::from_iter(self.useful().filter(|(_, one)| is_due(one)).map(|(place, _)| place).take(room))
        {
            let (blocks, cids) = self.batch_for(place);
            let candidate = &mut self.candidates[place];
            candidate.is_probing = true;
            let limit = if candidate.stats.is_down() { PROBE_LIMIT_WHEN_DOWN } else { PROBE_LIMIT };
            let source = candidate.source.clone();
            let limit = limit + HEDGE_FACTOR * candidate.round_trip();
            self.running.push(Box::pin(async move {
                let silent = |_| Err(SourceError("it does not answer".to_owned()));
                (
                    place,
                    blocks,
                    timeout(limit, source.probe(&cids)).await.unwrap_or_else(silent).map(Answer::Probe),
                )
            }));
        }
    }

    fn batch_for(&self, place: usize) -> (Vec<usize>, Vec<LongCid>) {
        self.wanted_from(&self.candidates[place]).map(|block| (block, self.request.cids[block])).unzip()
    }

    /// Returns when the request is to be hedged.
    fn ask(&mut self, place: usize) -> Instant {
        let slow = self.useful().filter_map(|(_, one)| Some((one.request.as_ref()?.0.began, one)));
        slow.max_by_key(|(began, _)| *began).inspect(|(_, one)| one.stats.on_hedge());
        let (blocks, cids) = self.batch_for(place);
        let priority = self.request.priority;
        let request = BlockRequest { cids, priority, walk: self.request.walk.clone() };
        let candidate = &mut self.candidates[place];
        let (delay, permits) = match candidate.peer {
            Some(_) => (MIN_HEDGE.max(HEDGE_FACTOR * candidate.latency(priority)), None),
            None => (OUTSIDE_HEDGE, self.permits.clone()),
        };
        let source = candidate.source.clone();
        let hedge = Instant::now() + delay;
        candidate.request = Some((candidate.stats.begin(priority), delay));
        candidate.was_asked = true;
        self.running.push(Box::pin(async move {
            let _permit = OptionFuture::from(permits.map(Semaphore::acquire_owned)).await;
            (place, blocks, request_verified(&*source, request).await)
        }));
        hedge
    }

    fn on_event(&mut self, (place, blocks, answer): Event) {
        match answer {
            Ok(Answer::Probe(has)) => {
                let candidate = &mut self.candidates[place];
                candidate.is_probing = false;
                candidate.was_probed = true;
                blocks.iter().zip(&has).for_each(|(block, has)| candidate.lacks[*block] |= !has);
                let has_any = blocks.iter().any(|block| !candidate.lacks[*block]);
                self.note_holder(place, has_any);
            }
            Ok(Answer::Blocks(reply, wrong)) => {
                self.on_blocks(place, &blocks, reply);
                if let Some(cid) = wrong {
                    self.on_failure(
                        place,
                        SourceError(format!("it sent data that does not match the CID {cid}")),
                    );
                }
            }
            Err(error) => self.on_failure(place, error),
        }
    }

    fn on_blocks(&mut self, place: usize, blocks: &[usize], reply: BlockReply) {
        let bytes = reply.bytes();
        let BlockReply { answers, walked } = reply;
        let has_any = answers.iter().any(Option::is_some);
        if self.holders.is_sharded && answers.contains(&None) {
            // Its shard ends here, and so do the other copies of that shard.
            let guessed = self.candidates.iter_mut().filter(|one| !one.is_probing && !one.was_probed);
            guessed.for_each(|one| one.is_holder = None);
        }
        self.note_holder(place, has_any);
        if let Some((request, _)) = self.candidates[place].request.take() {
            if has_any {
                self.note_overtaken(place, request.began);
            }
            request.on_answer(bytes);
        }
        let candidate = &mut self.candidates[place];
        let origin = match candidate.peer {
            Some(peer) => Origin::Peer(candidate.round_trip(), peer),
            None => Origin::Outside(candidate.round_trip(), candidate.source.clone()),
        };
        let accept = |cid: &LongCid, data: Bytes| {
            // What a user has fetched from outside must not become available to the gateway's visitors.
            if self.caches && candidate.peer.is_some() {
                self.reader.cache.insert(cid, data.clone(), candidate.stats.clone());
            }
            Found { data, origin: origin.clone() }
        };
        for (&block, answer) in blocks.iter().zip(answers) {
            match answer {
                Some(data) => self.found[block] = Some(accept(&self.request.cids[block], data)),
                None => candidate.lacks[block] = true,
            }
        }
        self.walked.extend(walked.into_iter().map(|block| (block.cid, accept(&block.cid, block.data))));
    }

    fn note_overtaken(&self, winner: usize, asked: Instant) {
        for one in &self.candidates {
            let Some((request, _)) = one.request.as_ref().filter(|(request, _)| request.began < asked) else {
                continue;
            };
            if one.peer.is_some() {
                request.on_overtaken();
            } else {
                let cause =
                    format!("it had not answered when {} sent the block", self.candidates[winner].source);
                one.stats.on_failure(&one.source, &SourceError(cause));
            }
        }
    }

    fn note_holder(&mut self, place: usize, has_any: bool) {
        let candidate = &mut self.candidates[place];
        if let Some(peer) = candidate.peer {
            self.holders.set(peer, has_any);
            candidate.is_holder = Some(has_any);
        }
    }

    fn on_failure(&mut self, place: usize, error: SourceError) {
        let candidate = &mut self.candidates[place];
        candidate.stats.on_failure(&candidate.source, &error);
        candidate.lacks.fill(true);
        candidate.request = None;
        self.failure = Some(error);
    }
}

/// Makes one request. Data that does not match its CID counts as not sent.
async fn request_verified(source: &dyn ContentSource, request: BlockRequest) -> Result<Answer, SourceError> {
    let BlockReply { mut answers, mut walked } = source.request(&request).await?;
    answers.truncate(request.cids.len());
    if answers.is_empty() {
        return Err(SourceError("it answered for no block".to_owned()));
    }
    let sent = request.cids.iter().zip(&answers).filter_map(|(cid, data)| Some((*cid, data.clone()?)));
    let blocks = sent.chain(walked.iter().map(|block| (block.cid, block.data.clone()))).collect();
    let wrong = mismatched(blocks).await;
    for (cid, answer) in request.cids.iter().zip(&mut answers) {
        answer.take_if(|_| wrong.contains(cid));
    }
    walked.retain(|block| !wrong.contains(&block.cid));
    // A block that nobody asked for is no reason to give the source up.
    let wrong = wrong.into_iter().find(|cid| request.cids.contains(cid));
    Ok(Answer::Blocks(BlockReply { answers, walked }, wrong.map(Box::new)))
}

/// Returns the CIDs of the blocks that are not known to match them.
pub(super) async fn mismatched(blocks: Vec<(LongCid, Bytes)>) -> Vec<LongCid> {
    let cids = Vec::from_iter(blocks.iter().map(|(cid, _)| *cid));
    let is_small = blocks.iter().map(|(_, data)| data.len()).sum::<usize>() <= SMALL_REPLY;
    let check = move || cid_format::match_each(blocks.iter().map(|(cid, data)| (cid, &data[..])));
    let matches = if is_small { check() } else { cluster_runtime::blocking(check).await.unwrap_or_default() };
    cids.into_iter()
        .enumerate()
        .filter(|(place, _)| matches.get(*place) != Some(&true))
        .map(|(_, cid)| cid)
        .collect()
}
