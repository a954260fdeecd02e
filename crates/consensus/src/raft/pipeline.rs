//! Sends entries to one member without waiting for each answer before the next request.
//!
//! The leader must also send its commit index. To save requests, the pipeline delays a new commit index and piggybacks
//! it on the next entries, but only while entries arrive in quick succession and the member is not waiting for the
//! result of its own request. Under the same conditions, a member that the leader can spare gets its entries in larger
//! requests (`spares`).

use super::{
    client::Client,
    codec,
    type_config::{LogId, TypeConfig},
};
use cluster_core::{
    gathering::{Gathering, MAX_DELAY},
    ports::raft::RaftLane,
};
use cluster_runtime::until;
use futures_util::{
    Stream, StreamExt as _,
    stream::{Fuse, FuturesOrdered},
};
use openraft::{
    base::BoxFuture,
    errors::RPCError,
    raft::{AppendEntriesRequest, AppendResult},
};
use std::time::Duration;
use tokio::time::Instant;

/// The result of one request.
pub(super) type Appended = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// Maximum number of in-flight requests. At this limit, new entries accumulate and are sent in one later request.
const WINDOW: usize = 4;

/// How long to delay sending a new commit index, in the hope of piggybacking it on the next entries.
const COMMIT_DELAY: Duration = Duration::from_millis(4);

/// Under load, a member is sent a new commit index at most this often, so that it applies entries in larger, more
/// efficient batches. A member that the leader can spare rests for as long. The interval grows while the load lasts.
const INTERVAL: Duration = Duration::from_millis(10);

/// If a commit index covers this many new entries, the interval gets shorter.
const LARGE_COMMIT: usize = 128;

/// A new commit index is held back for the next entries only while entries arrive less than this far apart.
const MAX_ENTRY_GAP: Duration = Duration::from_millis(5);

/// A member that lacks more entries than this does not rest.
const MAX_RESTING_LAG: u64 = 32;

/// Tracks whether entries are arriving in quick succession (less than [`MAX_ENTRY_GAP`] apart).
#[derive(Default)]
struct Pace {
    /// When openraft last passed entries to the pipeline.
    last: Option<Instant>,
    /// Whether the last two entries arrived less than [`MAX_ENTRY_GAP`] apart, or together.
    is_brisk: bool,
}

impl Pace {
    fn note(&mut self, entries: usize, now: Instant) {
        self.is_brisk = entries > 1 || self.is_recent(now);
        self.last = Some(now);
    }

    fn is_recent(&self, now: Instant) -> bool {
        self.last.is_some_and(|last| now.saturating_duration_since(last) < MAX_ENTRY_GAP)
    }

    /// Returns whether more entries are likely to come soon.
    fn expects_more(&self, now: Instant) -> bool {
        self.is_brisk && self.is_recent(now)
    }
}

/// Sends openraft's requests to one member, in their order.
pub(super) struct Pipeline<'s, S: Stream> {
    client: &'s Client,
    limit: Duration,
    input: Fuse<S>,
    pace: Pace,
    gathering: Gathering,
    /// A delayed request that carries only a commit index, and the deadline for sending it.
    held: Option<(AppendEntriesRequest<TypeConfig>, Instant)>,
    /// Until when the member gets no requests, because the leader can spare it.
    rests_until: Option<Instant>,
    /// The commit index that was last sent, and when.
    sent_commit: Option<(Option<LogId>, Instant)>,
    /// The in-flight requests. Each yields its result and whether the replication stream can continue.
    under_way: FuturesOrdered<BoxFuture<'s, (Appended, bool)>>,
}

impl<'s, S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin> Pipeline<'s, S> {
    pub(super) fn new(client: &'s Client, input: S, limit: Duration) -> Self {
        Self {
            client,
            limit,
            input: input.fuse(),
            pace: Pace::default(),
            // `limit` is three heartbeats. A member that takes over as leader waits little longer than one for the last
            // entries.
            gathering: Gathering::new(INTERVAL, MAX_DELAY.min(limit / 3), LARGE_COMMIT),
            held: None,
            rests_until: None,
            sent_commit: None,
            under_way: FuturesOrdered::new(),
        }
    }

    /// Keeps sending openraft's requests until the member's next answer arrives. Returns that answer and a flag that is
    /// `false` if a failure has ended the stream.
    pub(super) async fn next(&mut self) -> Option<(Appended, bool)> {
        let waiting = &self.client.caller.waiting_members;
        let peer = self.client.target.peer();
        loop {
            let has_room = self.under_way.len() < WINDOW && self.rests_until.is_none();
            let latest = self.held.as_ref().map(|(_, latest)| *latest);
            tokio::select! {
                biased;
                Some(answer) = self.under_way.next() => {
                    self.on_answer(&answer.0, Instant::now());
                    return Some(answer);
                }
                () = until(self.rests_until), if self.rests_until.is_some() => self.rests_until = None,
                () = waiting.until_waiting(peer), if self.rests_until.is_some() => self.rests_until = None,
                Some(request) = self.input.next(), if has_room => self.take(request, Instant::now()),
                () = until(latest), if has_room && latest.is_some() => {
                    if let Some((request, _)) = self.held.take() {
                        self.send(request, Instant::now());
                    }
                }
                else => return None,
            }
        }
    }

    fn on_answer(&mut self, answer: &Appended, now: Instant) {
        let Ok(Ok(Some(stored))) = answer else { return };
        let client = self.client;
        // A member that is far behind must not rest, or it would never catch up.
        let is_close = || client.log.last().is_some_and(|last| last.index <= stored.index + MAX_RESTING_LAG);
        let may_rest =
            self.rests_until.is_none() && self.pace.is_brisk && !client.is_peer_waiting(now) && is_close();
        let until = may_rest.then(|| now + self.gathering.pause());
        let rest = client.caller.spares.on_stored(client.target.peer(), codec::position(stored), until, now);
        self.rests_until = self.rests_until.or(rest);
    }

    fn take(&mut self, mut request: AppendEntriesRequest<TypeConfig>, now: Instant) {
        // Discard any delayed request: it carries only a commit index, which `request` supersedes.
        self.held = None;
        if !request.entries.is_empty() {
            self.pace.note(request.entries.len(), now);
        }
        if self.pace.expects_more(now) && !self.client.is_peer_waiting(now) {
            let Some(last) = request.entries.last() else {
                self.held = Some((request, now + COMMIT_DELAY));
                return;
            };
            // Soon after the last update, resend the old commit index. The member will get a newer one
            // anyway once this request's entries are committed.
            let is_sent_anew = request.leader_commit.is_none_or(|committed| committed < last.log_id);
            let sent = self
                .sent_commit
                .filter(|(_, at)| now.saturating_duration_since(*at) < self.gathering.pause());
            if let Some((committed, _)) = sent.filter(|_| is_sent_anew) {
                request.leader_commit = committed;
            }
        }
        self.send(request, now);
    }

    fn send(&mut self, request: AppendEntriesRequest<TypeConfig>, now: Instant) {
        if self.sent_commit.is_none_or(|(committed, _)| committed != request.leader_commit) {
            let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
            let before = self.sent_commit.map_or(request.leader_commit, |(committed, _)| committed);
            self.gathering.after(index(request.leader_commit).saturating_sub(index(before)) as usize);
            self.sent_commit = Some((request.leader_commit, now));
        }
        // Send heartbeats on the control lane, so that they do not queue behind entries. While earlier requests are in
        // flight, though, use the log lane to avoid overtaking them.
        let is_alone = request.entries.is_empty() && self.under_way.is_empty();
        let lane = if is_alone { RaftLane::Control } else { RaftLane::Log };
        self.under_way.push_back(Box::pin(append(self.client, request, lane, self.limit)));
    }
}

async fn append(
    client: &Client,
    request: AppendEntriesRequest<TypeConfig>,
    lane: RaftLane,
    limit: Duration,
) -> (Appended, bool) {
    let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
    let answer = client.append(request, lane, limit).await;
    let is_whole = matches!(answer, Ok(Ok(taken)) if taken == last);
    (answer, is_whole)
}

#[cfg(test)]
mod tests {
    use super::{
        super::{
            caller::Caller,
            codec::log_id,
            log_store::RaftLogStore,
            messages::{Answer, AppendAnswer, Request},
            network::Network,
            position::LogPosition,
            runs::RunId,
            trailer::Trailer,
            type_config::Entry,
        },
        *,
    };
    use cluster_core::{
        PeerId,
        ports::raft::{RaftCallError, RaftCalls},
    };
    use cluster_datastore::MemoryStore;
    use futures_util::stream;
    use openraft::{
        EntryPayload, RaftNetworkFactory as _, Vote, impls::EmptyNode, storage::RaftLogStorage as _,
    };
    use parking_lot::Mutex;
    use std::sync::Arc;
    use tokio::sync::mpsc;

    /// A request recorded by [`Taker`]: its stream, its number of entries and its commit index.
    type Arrived = (RaftLane, usize, u64);

    /// A member that accepts all requests and records them.
    struct Taker(RunId, Mutex<Vec<Arrived>>);

    impl RaftCalls for Taker {
        fn call(
            &self,
            _: PeerId,
            lane: RaftLane,
            request: Vec<u8>,
        ) -> cluster_core::ports::BoxFuture<'_, Result<Vec<u8>, RaftCallError>> {
            let request = Trailer::split(&request).and_then(|(request, _)| Request::decode(request));
            if let Some(Request::Append(request)) = request {
                let committed = request.leader_commit.map_or(0, |id| id.index);
                self.1.lock().push((lane, request.entries.len(), committed));
            }
            let mut answer = Answer::Append(AppendAnswer::Success).encode();
            answer.extend(self.0.to_bytes());
            Box::pin(async { Ok(answer) })
        }
    }

    fn request(entries: std::ops::Range<u64>, committed: u64) -> AppendEntriesRequest<TypeConfig> {
        let id = |index| log_id(LogPosition { term: 1, index });
        AppendEntriesRequest {
            vote: Vote::new_committed(1, PeerId::random().into()),
            prev_log_id: Some(id(entries.start - 1)),
            leader_commit: Some(id(committed)),
            entries: entries.map(|index| Entry { log_id: id(index), payload: EntryPayload::Blank }).collect(),
        }
    }

    /// Sends `count` entries through a pipeline, 1 ms apart, each committing the previous entry. Then sends the final
    /// commit index alone and, after `pause`, one more entry. Returns the requests that the member received and the log
    /// indexes that it acknowledged.
    async fn sent(is_peer_waiting: bool, count: u64, pause: Duration) -> (Vec<Arrived>, Vec<u64>) {
        let taker = Arc::new(Taker(RunId::random(), Mutex::default()));
        let caller = Caller::new(taker.clone());
        let peer = PeerId::random();
        if is_peer_waiting {
            caller.waiting_members.note(peer, Instant::now());
        }
        let (log, _) = RaftLogStore::open(Arc::new(MemoryStore::new())).unwrap();
        let client = Network { caller, log }.new_client(peer.into(), &EmptyNode {}).await;
        let (requests, wanted) = mpsc::channel(16);
        let input = Box::pin(stream::unfold(wanted, |mut wanted| async {
            wanted.recv().await.map(|request| (request, wanted))
        }));
        let feed = async move {
            for index in 1..=count {
                requests.send(request(index..index + 1, index - 1)).await.unwrap();
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            requests.send(request(count + 1..count + 1, count)).await.unwrap();
            tokio::time::sleep(pause).await;
            requests.send(request(count + 1..count + 2, count)).await.unwrap();
        };
        let mut pipeline = Pipeline::new(&client, input, Duration::from_secs(1));
        let mut matched = Vec::new();
        let take = async {
            while let Some((answer, true)) = pipeline.next().await {
                matched.push(answer.unwrap().unwrap().unwrap().index);
            }
        };
        tokio::join!(feed, take);
        let arrived = std::mem::take(&mut *taker.1.lock());
        (arrived, matched)
    }

    #[tokio::test(start_paused = true)]
    async fn the_commit_index_travels_with_the_next_entries() {
        let entries = |committed: [u64; 3]| committed.map(|committed| (RaftLane::Log, 1, committed)).to_vec();
        let word = [(RaftLane::Control, 0, 3), (RaftLane::Log, 1, 3)];
        let (held, _) = sent(false, 3, COMMIT_DELAY / 2).await;
        assert_eq!(held, [entries([0; 3]), entries([0; 3])[..1].to_vec()].concat());
        // No further entries arrive within `COMMIT_DELAY`, so the commit index is sent in a separate request.
        let matched = vec![1, 2, 3, 3, 4];
        assert_eq!(
            sent(false, 3, COMMIT_DELAY * 2).await,
            ([&entries([0; 3])[..], &word].concat(), matched.clone())
        );
        // With `is_peer_waiting` set, the commit index is never delayed.
        assert_eq!(
            sent(true, 3, COMMIT_DELAY / 2).await,
            ([&entries([0, 1, 2])[..], &word].concat(), matched)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn while_entries_come_fast_the_commit_index_is_sent_less_often() {
        let (arrived, matched) = sent(false, 32, COMMIT_DELAY / 2).await;
        let committed: Vec<u64> = arrived.iter().map(|(_, _, committed)| *committed).collect();
        assert_eq!(committed, [[0; 10].as_slice(), &[10; 20], &[30; 3]].concat());
        assert_eq!(matched, (1..=33).collect::<Vec<u64>>());
    }

    /// Sends three requests to a member, of which another voter has stored only the first. The member makes a request of
    /// its own after `waits_after`. Returns when each answer came, in milliseconds.
    async fn answered_after(waits_after: Duration) -> Vec<u128> {
        let caller = Caller::new(Arc::new(Taker(RunId::random(), Mutex::default())));
        let peer = PeerId::random();
        let other = PeerId::random();
        let began = Instant::now();
        caller.spares.set_voters([peer, other].into_iter());
        caller.spares.on_stored(other, LogPosition { term: 1, index: 6 }, None, began);
        let (mut log, _) = RaftLogStore::open(Arc::new(MemoryStore::new())).unwrap();
        tokio::time::resume();
        log.purge(log_id(LogPosition { term: 1, index: 4 })).await.unwrap();
        tokio::time::pause();
        let client = Network { caller, log }.new_client(peer.into(), &EmptyNode {}).await;
        let input = stream::iter([request(5..7, 4), request(7..9, 4), request(9..11, 4)]);
        let mut pipeline = Pipeline::new(&client, input, Duration::from_secs(1));
        let began = Instant::now();
        let waiting = client.caller.waiting_members.clone();
        tokio::spawn(async move {
            tokio::time::sleep(waits_after).await;
            waiting.note(peer, Instant::now());
        });
        let mut times = Vec::new();
        while let Some((Ok(Ok(_)), true)) = pipeline.next().await {
            times.push(began.elapsed().as_millis());
        }
        times
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_can_be_spared_rests_unless_it_waits_for_a_result() {
        for (waits_after, rests) in [(INTERVAL * 100, INTERVAL), (INTERVAL / 5, INTERVAL / 5)] {
            let times = answered_after(waits_after).await;
            // Timers are rounded up to a millisecond.
            let rested = |time: u128| (rests.as_millis()..=rests.as_millis() + 1).contains(&time);
            assert!(matches!(times[..], [0, second, third] if rested(second) && rested(third)), "{times:?}");
        }
    }

    #[test]
    fn more_entries_are_expected_only_while_they_come_fast() {
        let mut pace = Pace::default();
        let start = Instant::now();
        assert!(!pace.expects_more(start));
        pace.note(1, start);
        assert!(!pace.expects_more(start), "one alone");
        pace.note(1, start + MAX_ENTRY_GAP / 2);
        assert!(pace.expects_more(start + MAX_ENTRY_GAP) && !pace.expects_more(start + MAX_ENTRY_GAP * 2));
        pace.note(1, start + MAX_ENTRY_GAP * 3);
        assert!(!pace.expects_more(start + MAX_ENTRY_GAP * 3));
        pace.note(2, start + MAX_ENTRY_GAP * 5);
        assert!(pace.expects_more(start + MAX_ENTRY_GAP * 5), "several at once");
    }
}
