//! Asks peers and gateways for blocks, one after the other, and verifies what they send.

use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, ContentExchange, ContentSource, Network,
        content::{ContentBlock, MAX_BLOCK, SourceError},
    },
};
use cluster_unixfs::LongCid;
use cluster_unixfs::cid_format;
use futures_util::{FutureExt, future::select_all};
use parking_lot::Mutex;
use std::{
    collections::{HashMap, HashSet},
    fmt,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, timeout},
};

/// How many searches for blocks run at once. Each holds a few MiB. Further ones wait.
const SEARCHES_AT_ONCE: usize = 16;

/// A source that has failed is asked last for this long, and its failures are not logged again meanwhile.
const ASKED_LAST_FOR: Duration = Duration::from_secs(60);

/// A search goes on asking one source for this long. A gateway answers for only a few blocks at a time.
const TIME_PER_SOURCE: Duration = Duration::from_secs(5);

/// If a gateway has not answered after this time, the next one is asked too. It may be dead, or still searching.
const HEAD_START: Duration = Duration::from_secs(2);

/// What holds a peer's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContentHost {
    /// An IPFS daemon, which fetches from the public network by itself.
    Kubo,
    /// An embedded node that only the cluster reaches.
    Node,
    /// An embedded node on the public network.
    PublicNode,
}

/// Knows what holds the content of each peer.
pub trait ContentHosts: Send + Sync {
    /// Returns the ID of this peer.
    fn local(&self) -> PeerId;

    /// Returns what `peer` last said of itself; `None` if it has said nothing, or has no IPFS daemon.
    fn host_of(&self, peer: &PeerId) -> Option<ContentHost>;
}

/// The connected peers that can send content.
#[derive(Clone)]
pub struct ContentPeers {
    /// Knows who is connected.
    pub network: Arc<dyn Network>,
    /// Sends the requests.
    pub exchange: Arc<dyn ContentExchange>,
    /// Knows which peers have an embedded node.
    pub hosts: Arc<dyn ContentHosts>,
}

impl ContentPeers {
    pub(crate) fn connected(&self, only_nodes: bool) -> impl Iterator<Item = PeerId> {
        let has_node = |peer: &PeerId| self.hosts.host_of(peer).is_some_and(|host| host != ContentHost::Kubo);
        let known = self.network.known_peers().into_iter().map(|known| known.id);
        known.filter(move |peer| {
            self.network.is_rust_peer(peer) == Some(true) && (!only_nodes || has_node(peer))
        })
    }
}

/// Where a peer looks for blocks that it lacks.
pub struct Sources {
    peers: Option<ContentPeers>,
    /// Whether peers with Kubo are left out.
    only_nodes: bool,
    /// Asked in this order, for blocks that no peer has.
    outside: Vec<Arc<dyn ContentSource>>,
    turns: Semaphore,
    /// When sources failed, by name.
    failed: Mutex<HashMap<String, Instant>>,
}

/// The names of the sources that lacked blocks of one DAG. They are asked last for its other blocks.
#[derive(Default)]
pub(crate) struct Lacking(Mutex<HashSet<String>>);

/// The result of a search.
#[derive(Default)]
pub(crate) struct Found {
    pub(crate) blocks: Vec<ContentBlock>,
    /// Not all sources were asked for these, because enough bytes had arrived or enough time had passed.
    pub(crate) postponed: Vec<LongCid>,
    /// No source sent these.
    pub(crate) missing: Vec<LongCid>,
    /// Why a source that may have the missing blocks did not send them.
    pub(crate) failure: Option<SourceError>,
    /// The last source outside that sent blocks.
    pub(crate) gateway: Option<Arc<dyn ContentSource>>,
}

/// A source that a search has yet to ask.
struct Candidate {
    name: String,
    source: Arc<dyn ContentSource>,
    is_outside: bool,
}

/// The blocks that one request brought, and a CID for which it brought other data.
type Answer = Result<(Vec<Option<Bytes>>, Option<LongCid>), SourceError>;

impl Sources {
    /// Looks on all `peers`, and then `outside`.
    pub fn new(peers: Option<ContentPeers>, outside: Vec<Arc<dyn ContentSource>>) -> Self {
        Self {
            peers,
            only_nodes: false,
            outside,
            turns: Semaphore::new(SEARCHES_AT_ONCE),
            failed: Mutex::default(),
        }
    }

    pub(crate) fn of_nodes(peers: ContentPeers) -> Self {
        Self { only_nodes: true, ..Self::new(Some(peers), Vec::new()) }
    }

    /// Returns the same sources, with one more that is asked last.
    pub(crate) fn and(&self, last: Arc<dyn ContentSource>) -> Self {
        Self::new(self.peers.clone(), self.outside.iter().cloned().chain([last]).collect())
    }

    pub(crate) fn has_outside(&self) -> bool {
        !self.outside.is_empty()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.outside.is_empty()
            && self.peers.iter().all(|peers| peers.connected(self.only_nodes).next().is_none())
    }

    pub(crate) async fn search(&self, cids: Vec<LongCid>, lacking: &Lacking) -> Found {
        let _turn = self.turns.acquire().await;
        let mut found = Found { missing: cids, ..Found::default() };
        let mut left = self.in_order(lacking);
        while !found.missing.is_empty() && !left.is_empty() {
            if found.is_full() {
                found.postponed.append(&mut found.missing);
                break;
            }
            let (place, answer) = first_answer(&left, &found.missing).await;
            let (Candidate { name, source, is_outside }, had) = (left.remove(place), found.blocks.len());
            let limit = if is_outside && !left.is_empty() { TIME_PER_SOURCE } else { Duration::MAX };
            match found.go_on_asking(&*source, answer, limit).await {
                Ok(()) if found.missing.is_empty() => _ = lacking.0.lock().remove(&name),
                Ok(()) => _ = lacking.0.lock().insert(name),
                Err(error) => {
                    self.note_failure(name, &error);
                    found.failure = Some(error);
                }
            }
            if is_outside && found.blocks.len() > had {
                for overtaken in left[..place].iter().filter(|one| one.is_outside) {
                    let error = SourceError(format!("it had not answered when {source} sent the block"));
                    self.note_failure(overtaken.name.clone(), &error);
                }
                found.gateway = Some(source);
            }
        }
        found.failure.take_if(|_| found.missing.is_empty());
        found
    }

    /// Lists the sources. Peers that are equally likely to answer come in random order, so that the searches for one DAG
    /// are spread over all who have it.
    fn in_order(&self, lacking: &Lacking) -> Vec<Candidate> {
        let named = |source: Arc<dyn ContentSource>, is_outside| Candidate {
            name: source.to_string(),
            source,
            is_outside,
        };
        let peers = self
            .peers
            .iter()
            .flat_map(|peers| peers.connected(self.only_nodes).map(|peer| peers.exchange.source(peer)));
        let mut all: Vec<_> = peers.map(|peer| named(peer.into(), false)).collect();
        all.sort_by_cached_key(|_| cluster_runtime::random());
        all.extend(self.outside.iter().map(|source| named(source.clone(), true)));
        let (mut failed, lacking) = (self.failed.lock(), lacking.0.lock());
        failed.retain(|_, at| at.elapsed() < ASKED_LAST_FOR);
        all.sort_by_key(|one| (failed.contains_key(&one.name), one.is_outside, lacking.contains(&one.name)));
        all
    }

    pub(crate) fn note_failure(&self, source: String, error: &SourceError) {
        self.failed.lock().entry(source).or_insert_with_key(|source| {
            tracing::warn!(target: "node", %source, %error, "cannot get content from a peer or gateway; asking the others first");
            Instant::now()
        });
    }
}

impl Found {
    fn is_full(&self) -> bool {
        self.blocks.iter().map(|block| block.data.len()).sum::<usize>() >= MAX_BLOCK
    }

    /// Takes in the first `answer` of a source, and asks it for the other missing blocks, each time within `limit`. If it
    /// fails, what it has sent intact is kept.
    async fn go_on_asking(
        &mut self,
        source: &dyn ContentSource,
        mut answer: Answer,
        limit: Duration,
    ) -> Result<(), SourceError> {
        let (began, mut lacked) = (Instant::now(), 0);
        loop {
            let (answers, wrong) = answer?;
            for answer in answers {
                match answer {
                    Some(data) => self.blocks.push(ContentBlock { cid: self.missing.remove(lacked), data }),
                    None => lacked += 1,
                }
            }
            if let Some(cid) = wrong {
                return Err(SourceError(format!("it sent data that does not match the CID {cid}")));
            }
            if lacked == self.missing.len() || self.is_full() || began.elapsed() >= TIME_PER_SOURCE {
                break;
            }
            let Ok(next) = timeout(limit, verified(source, &self.missing[lacked..])).await else { break };
            answer = next;
        }
        self.postponed.extend(self.missing.drain(lacked..));
        Ok(())
    }
}

/// Asks the first of `sources`, which must not be empty. If that is a gateway, the next gateways join in one by one.
/// Returns the first answer, and the place of its source.
async fn first_answer(sources: &[Candidate], cids: &[LongCid]) -> (usize, Answer) {
    let asked = sources
        .iter()
        .zip(0..)
        .filter(|(one, place)| *place == 0 || (one.is_outside && sources[0].is_outside));
    let mut requests = Vec::new();
    for (turn, (one, place)) in (0..).zip(asked) {
        let request = async move {
            if turn > 0 {
                sleep(HEAD_START * turn).await;
            }
            (place, verified(&*one.source, cids).await)
        };
        requests.push(request.boxed());
    }
    select_all(requests).await.0
}

/// Makes one request. Data that does not match its CID counts as not sent; one such CID is returned too.
async fn verified(source: &dyn ContentSource, cids: &[LongCid]) -> Answer {
    let mut answers = source.fetch(cids).await?;
    answers.truncate(cids.len());
    if answers.is_empty() {
        return Err(SourceError("it answered for no block".to_owned()));
    }
    let cids = cids[..answers.len()].to_vec();
    let checked = cluster_runtime::blocking(move || {
        let sent = cids.iter().zip(&answers).filter_map(|(cid, data)| Some((cid, &data.as_ref()?[..])));
        let matches = cid_format::match_each(sent);
        let mut wrong = None;
        let sent = cids.iter().zip(&mut answers).filter(|(_, data)| data.is_some());
        for ((cid, data), _) in sent.zip(matches).filter(|(_, matches)| !matches) {
            (*data, wrong) = (None, wrong.or(Some(*cid)));
        }
        (answers, wrong)
    });
    checked.await.map_err(|error| SourceError(error.to_string()))
}

impl fmt::Display for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the other peers")
    }
}

/// All sources together are a source too. It answers for one block at a time, which it has verified.
impl ContentSource for Sources {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async move {
            let mut found = self.search(cids.iter().take(1).copied().collect(), &Lacking::default()).await;
            found.failure.map_or_else(|| Ok(vec![found.blocks.pop().map(|block| block.data)]), Err)
        })
    }
}
