//! Tells a client which blocks it need not send (reference/behaviour.md#incremental-uploads).

use super::session::Pieces;
use crate::roster::{Roster, upload_query::UploadQuery};
use cluster_core::{
    PeerId,
    ports::{BoxStream, add_api::Asked, cluster_api::ApiError, content::LongCid},
};
use cluster_unixfs::cid_format::inlined;
use futures_util::{
    StreamExt, TryStreamExt,
    future::join_all,
    stream::{self, FuturesUnordered},
};
use hashlink::LruCache;
use parking_lot::Mutex;
use std::{
    collections::{BTreeSet, HashSet},
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::{Instant, timeout_at};

/// More than the uploads that the API runs at once.
const MAX_UPLOADS: usize = 4096;

/// Until a source is found, so many offers go to all peers, and more while there are no receivers to ask. They have the
/// previous root, the cached files and the first blocks.
const MIN_SEARCHES: u32 = 3;

/// How long a search waits for the other peers after the first has answered.
const STRAGGLERS: Duration = Duration::from_secs(1);

/// The blocks of a listing are checked so many at a time, in so many offers at once.
const CHECKED_TOGETHER: usize = 64;
const CHECKS_AT_ONCE: usize = 4;

/// Remembers whom to ask about each upload. Losing that costs only traffic.
pub(crate) struct Offers(Mutex<LruCache<u64, Peers>>);

#[derive(Clone, Default)]
struct Peers {
    searches: u32,
    /// Those that had three quarters of an offer, the best first.
    sources: Vec<PeerId>,
    receivers: Vec<PeerId>,
    /// Those that had any block of an offer.
    keepers: BTreeSet<PeerId>,
    /// Held by the search that goes on after a quick answer.
    searching: Arc<tokio::sync::Mutex<()>>,
    /// Since when the running upload has been waiting for its client.
    starved: Weak<Mutex<Option<Instant>>>,
}

impl Default for Offers {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(MAX_UPLOADS)))
    }
}

impl Offers {
    fn update<T>(&self, upload: u64, change: impl FnOnce(&mut Peers) -> T) -> T {
        let mut all = self.0.lock();
        let mut peers = all.remove(&upload).unwrap_or_default();
        let result = change(&mut peers);
        all.insert(upload, peers);
        result
    }

    /// Lists the peers that have much of the upload already.
    pub(super) fn sources(&self, upload: u64) -> Vec<PeerId> {
        self.update(upload, |peers| peers.sources.clone())
    }

    /// Waits until [`Offers::sources`] covers the offers that were answered.
    pub(super) async fn until_searched(&self, upload: u64) {
        drop(self.update(upload, |peers| peers.searching.clone()).lock_owned().await);
    }

    pub(super) fn set_receivers(&self, upload: u64, receivers: &[PeerId]) {
        self.update(upload, |peers| peers.receivers = receivers.to_vec());
    }

    /// Notes while the upload waits for one of `pieces`.
    pub(super) fn watch(&self, upload: u64, pieces: Pieces) -> Pieces {
        let starved = Arc::new(Mutex::new(None));
        self.update(upload, |peers| peers.starved = Arc::downgrade(&starved));
        let next = |(mut pieces, starved): (Pieces, Arc<Mutex<_>>)| async move {
            *starved.lock() = Some(Instant::now());
            let piece = pieces.next().await?;
            *starved.lock() = None;
            Some((piece, (pieces, starved)))
        };
        stream::unfold((pieces, starved), next).boxed()
    }

    pub(super) fn starved_for(&self, upload: u64) -> Duration {
        let since = self.update(upload, |peers| peers.starved.upgrade()).and_then(|starved| *starved.lock());
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// A block is left out if one peer has it, because the receivers can fetch it from there.
    pub(super) async fn answer(
        self: &Arc<Self>,
        roster: &Arc<Roster>,
        upload: u64,
        cids: Vec<LongCid>,
        asked: Asked,
    ) -> Result<Vec<bool>, ApiError> {
        roster.check_may_write()?;
        let may_hold = roster.may_hold();
        let mut holders = roster.running();
        holders.retain(may_hold);

        if holders.iter().any(|peer| roster.is_writer(peer) && roster.is_foreign(peer)) {
            return Err(ApiError::Unsupported { what: "an incremental upload to Go peers" });
        }
        if cids.is_empty() {
            return Ok(Vec::new());
        }
        let reachable = roster.reachable();
        let query = UploadQuery::Intact(as_text(&cids));
        holders.retain(|peer| {
            reachable.contains(peer) && !roster.is_foreign(peer) && !roster.state(peer).is_stalled()
        });
        let (mut peers, searches) = self.update(upload, |peers| {
            let searches =
                peers.sources.is_empty() && (peers.searches < MIN_SEARCHES || peers.receivers.is_empty());
            peers.searches += u32::from(searches);
            (peers.clone(), searches)
        });
        let in_background = searches && asked == Asked::ThisPeer && holders.contains(&roster.local);
        let stored = if asked == Asked::AllHolders {
            let ask = |peer: &PeerId| first_answer(roster, vec![*peer], (&query, cids.len()));
            let answers = join_all(holders.iter().map(ask)).await;
            (0..cids.len()).map(|at| answers.iter().any(|stored| stored.get(at) == Some(&true))).collect()
        } else if let Some(turn) = in_background.then(|| peers.searching.try_lock_owned().ok()).flatten() {
            let search = (self.clone(), roster.clone(), cids.clone());
            drop(cluster_runtime::spawn(async move {
                let (this, roster, cids) = search;
                this.search(&roster, upload, &holders, &cids).await;
                drop(turn);
            }));
            first_answer(roster, vec![roster.local], (&query, cids.len())).await
        } else if searches {
            self.search(roster, upload, &holders, &cids).await
        } else {
            // A query to another peer would wait behind the blocks that go there.
            peers.receivers.sort_by_key(|peer| *peer != roster.local);
            let mut others = peers.keepers;
            others.extend(&peers.receivers);
            let mut asked = if peers.sources.is_empty() { peers.receivers } else { peers.sources };
            asked.retain(|peer| holders.contains(peer));
            others.retain(|peer| holders.contains(peer) && Some(peer) != asked.first());
            let stored = first_answer(roster, asked, (&query, cids.len())).await;
            check_on(roster, others, &cids, &stored).await;
            stored
        };
        let is_stored = |at: usize| stored.get(at) == Some(&true);
        // A block that is taken down must be sent, and is refused then.
        let may_skip = |(at, cid): (usize, &LongCid)| {
            inlined(cid).is_some() || (is_stored(at) && !roster.takedowns.has(cid))
        };
        Ok(cids.iter().enumerate().map(may_skip).collect())
    }

    /// Keeps those of `blocks` that a client may leave out, for one that makes no offers of its own.
    pub(crate) fn only_intact(
        self: &Arc<Self>,
        roster: &Arc<Roster>,
        blocks: BoxStream<'static, Result<LongCid, ApiError>>,
    ) -> BoxStream<'static, Result<LongCid, ApiError>> {
        let this = self.clone();
        let roster = roster.clone();
        let upload = cluster_runtime::random();
        let check = move |cids| this.clone().intact_among(roster.clone(), upload, cids);
        let checked = blocks.chunks(CHECKED_TOGETHER).map(check).buffered(CHECKS_AT_ONCE);
        checked.map_ok(|cids| stream::iter(cids).map(Ok)).try_flatten().boxed()
    }

    async fn intact_among(
        self: Arc<Self>,
        roster: Arc<Roster>,
        upload: u64,
        cids: Vec<Result<LongCid, ApiError>>,
    ) -> Result<Vec<LongCid>, ApiError> {
        let cids = cids.into_iter().collect::<Result<Vec<_>, _>>()?;
        match self.answer(&roster, upload, cids.clone(), Asked::Receivers).await {
            Ok(stored) => Ok(cids
                .into_iter()
                .zip(stored)
                .filter_map(|(cid, is_intact)| is_intact.then_some(cid))
                .collect()),
            // Go peers cannot be asked.
            Err(ApiError::Unsupported { .. }) => Ok(cids),
            Err(error) => Err(error),
        }
    }

    /// Asks all `holders`, notes the sources among them, and returns which blocks the best one has intact.
    async fn search(&self, roster: &Roster, upload: u64, holders: &[PeerId], cids: &[LongCid]) -> Vec<bool> {
        // Without reading the blocks, or the peer that has the most would be too late with its answer.
        let query = UploadQuery::Stored(as_text(cids));
        let offer = (&query, cids.len());
        let ask = |peer: PeerId| async move { (peer, first_answer(roster, vec![peer], offer).await) };
        let mut asking = FuturesUnordered::from_iter(holders.iter().copied().map(ask));
        let mut answers = Vec::from_iter(asking.next().await);
        let deadline = Instant::now() + STRAGGLERS;
        while let Ok(Some(answer)) = timeout_at(deadline, asking.next()).await {
            answers.push(answer);
        }
        answers.retain(|(_, stored)| stored.contains(&true));
        self.update(upload, |peers| peers.keepers.extend(answers.iter().map(|(peer, _)| *peer)));
        // Unrelated files share a few blocks, above all that of zeros, so each counts once.
        let count = |stored: &[bool]| {
            cids.iter()
                .zip(stored)
                .filter_map(|(cid, is_stored)| is_stored.then_some(cid))
                .collect::<HashSet<_>>()
                .len()
        };
        let distinct = count(&vec![true; cids.len()]);
        let needed = (3 * distinct).div_ceil(4).max(cids.len().min(2));
        // The sort is stable, so the nearest of equals comes first.
        answers.sort_by_key(|(_, stored)| std::cmp::Reverse(count(stored)));
        let sources = answers.iter().filter(|(_, stored)| count(stored) >= needed);
        let sources = Vec::from_iter(sources.map(|(peer, _)| *peer));
        if !sources.is_empty() {
            self.update(upload, |peers| peers.sources = sources);
        }
        let mut keepers = answers.into_iter().map(|(peer, _)| peer);
        let best = Vec::from_iter(keepers.next());
        let intact = first_answer(roster, best, (&UploadQuery::Intact(as_text(cids)), cids.len())).await;
        check_on(roster, keepers.collect(), cids, &intact).await;
        intact
    }
}

fn as_text(cids: &[LongCid]) -> Vec<String> {
    cids.iter().map(LongCid::to_string).collect()
}

/// Has `peers` check their copies of the blocks that are left out because another peer has them `stored`. They fetch the
/// damaged ones from there.
async fn check_on(roster: &Roster, peers: BTreeSet<PeerId>, cids: &[LongCid], stored: &[bool]) {
    let left_out = cids.iter().zip(stored).filter(|(_, is_stored)| **is_stored);
    let left_out = Vec::from_iter(left_out.map(|(cid, _)| cid.to_string()));
    let count = left_out.len();
    let query = UploadQuery::Intact(left_out);
    if count > 0 {
        join_all(peers.into_iter().map(|peer| first_answer(roster, vec![peer], (&query, count)))).await;
    }
}

/// Asks `peers` in turn. Without an answer, nothing counts as stored.
async fn first_answer(
    roster: &Roster,
    peers: Vec<PeerId>,
    (query, count): (&UploadQuery, usize),
) -> Vec<bool> {
    for peer in peers {
        match query.ask::<Vec<bool>>(roster, peer).await {
            Ok(stored) if stored.len() == count => return stored,
            Ok(_) => {}
            Err(error) => {
                tracing::debug!(target: "adder", %peer, %error, "cannot ask a peer which blocks it stores")
            }
        }
    }
    Vec::new()
}
