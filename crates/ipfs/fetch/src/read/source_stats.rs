//! How each source has answered lately.

use cluster_core::{
    PeerId,
    ports::content::{Priority, SourceError},
};
use parking_lot::Mutex;
use std::{collections::BTreeMap, fmt::Display, sync::Arc, time::Duration};
use tokio::time::Instant;

/// A source that has failed is asked last for this long, and its failures are not logged again meanwhile.
const FAILURE_TTL: Duration = Duration::from_secs(60);

/// A source that was silent while a hedge was answered is asked last for this long.
const STALL_TTL: Duration = Duration::from_secs(10);

/// After this time without an answer, a slow source gets another chance.
const LATENCY_TTL: Duration = Duration::from_secs(60);

/// Beyond so many sources, the unused ones are forgotten.
const MAX_SOURCES: usize = 2048;

/// The name of the own store, which always has figures.
const LOCAL: &str = "local";

/// What a source has done since the start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SourceFigures {
    /// Requests that it has answered with blocks.
    pub requests: u64,
    /// The sum of their latencies.
    pub latency: Duration,
    /// The bytes of those blocks.
    pub bytes: u64,
    /// Requests that it was so slow with that another source was asked too.
    pub hedges: u64,
    /// Requests that have failed, or brought wrong data.
    pub failures: u64,
    /// Blocks from it that were read from the cache.
    pub cache_hits: u64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SourceId {
    Local,
    Peer(PeerId),
    Outside(String),
}

#[derive(Default)]
pub(super) struct AllStats(Mutex<BTreeMap<SourceId, Arc<SourceStats>>>);

impl AllStats {
    pub(super) fn of(&self, source: SourceId) -> Arc<SourceStats> {
        let mut all = self.0.lock();
        if all.len() > MAX_SOURCES {
            all.retain(|_, stats| Arc::strong_count(stats) > 1);
        }
        all.entry(source).or_default().clone()
    }

    pub(super) fn figures(&self) -> Vec<(String, SourceFigures)> {
        let name = |source: &SourceId| match source {
            SourceId::Local => LOCAL.to_owned(),
            SourceId::Peer(peer) => peer.to_string(),
            SourceId::Outside(name) => name.clone(),
        };
        self.of(SourceId::Local);
        let all = self.0.lock();
        let named = all.iter().map(|(source, stats)| (name(source), stats.0.lock().figures));
        named.filter(|(name, figures)| name == LOCAL || *figures != SourceFigures::default()).collect()
    }
}

#[derive(Default)]
pub(super) struct SourceStats(Mutex<State>);

#[derive(Default)]
struct State {
    figures: SourceFigures,
    /// Moving averages. Caps and priorities make them differ.
    latencies: [Option<Duration>; Priority::ALL.len()],
    fastest: Option<Duration>,
    in_flight: u32,
    answered: Option<Instant>,
    stalled: Option<Instant>,
    failed: Option<Instant>,
}

fn is_within(at: Option<Instant>, ttl: Duration) -> bool {
    at.is_some_and(|at| at.elapsed() < ttl)
}

impl SourceStats {
    pub(super) fn latency(&self, priority: Priority) -> Option<Duration> {
        let state = self.0.lock();
        state.latencies[priority as usize].filter(|_| is_within(state.answered, LATENCY_TTL))
    }

    /// Stands in for the round-trip time of a source that is not pinged.
    pub(super) fn fastest(&self) -> Option<Duration> {
        self.0.lock().fastest
    }

    pub(super) fn last_answer(&self) -> Option<Instant> {
        self.0.lock().answered
    }

    pub(super) fn in_flight(&self) -> u32 {
        self.0.lock().in_flight
    }

    /// Returns whether the source is to be asked last.
    pub(super) fn is_suspect(&self) -> bool {
        let state = self.0.lock();
        is_within(state.failed, FAILURE_TTL) || is_within(state.stalled, STALL_TTL)
    }

    /// Returns whether the source has failed lately, and sent nothing since.
    pub(super) fn is_down(&self) -> bool {
        let state = self.0.lock();
        is_within(state.failed, FAILURE_TTL) && state.answered < state.failed
    }

    pub(super) fn begin(self: &Arc<Self>, priority: Priority) -> InFlight {
        self.0.lock().in_flight += 1;
        InFlight { stats: self.clone(), priority, began: Instant::now() }
    }

    pub(super) fn on_hedge(&self) {
        self.0.lock().figures.hedges += 1;
    }

    pub(super) fn on_cache_hit(&self) {
        self.0.lock().figures.cache_hits += 1;
    }

    pub(super) fn on_failure(&self, source: &dyn Display, error: &SourceError) {
        let mut state = self.0.lock();
        state.figures.failures += 1;
        if !is_within(state.failed, FAILURE_TTL) {
            state.failed = Some(Instant::now());
            tracing::warn!(target: "node", %source, %error, "cannot get content from a peer or gateway; asking the others first");
        }
    }
}

/// A request that a source has not answered yet.
pub(super) struct InFlight {
    stats: Arc<SourceStats>,
    priority: Priority,
    pub(super) began: Instant,
}

impl InFlight {
    pub(super) fn on_answer(self, bytes: usize) {
        // A source that has nothing must not look fast.
        if bytes == 0 {
            return;
        }
        let mut state = self.stats.0.lock();
        let took = self.began.elapsed();
        self.sample(&mut state);
        state.fastest = Some(state.fastest.map_or(took, |fastest| fastest.min(took)));
        state.answered = Some(Instant::now());
        state.stalled = None;
        state.figures.requests += 1;
        state.figures.latency += took;
        state.figures.bytes += bytes as u64;
    }

    /// Notes that a source that was asked later has sent the blocks.
    pub(super) fn on_overtaken(&self) {
        let mut state = self.stats.0.lock();
        if state.answered > Some(self.began) {
            self.sample(&mut state)
        } else {
            state.stalled = Some(Instant::now())
        }
    }

    fn sample(&self, state: &mut State) {
        let latency = &mut state.latencies[self.priority as usize];
        let took = self.began.elapsed();
        *latency = Some(latency.map_or(took, |before| (3 * before + took) / 4));
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.stats.0.lock().in_flight -= 1;
    }
}
