//! A shared table of all peers' metrics. It wraps the `Monitor` in a lock, so that several tasks can update and read
//! it.

use crate::{PeerReport, PingValue};
use cluster_core::{
    Metric, PeerId, UnixMillis,
    clocks::Clock,
    metric::{PING, TAG_PREFIX, UnixNanos},
    monitor::{MetricRefusal, Monitor, MonitorCounts, Taken},
    peer_state::Ping,
    placement,
    policy::Tags,
    ports::{PeerSet, health_api::Alert, swarm::Verdict},
};
use cluster_runtime::{now, round, steady_now};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

/// Minimum interval between warnings about other peers' metrics.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// The longest that a ping is taken to be valid if it does not say so, like that of a Go peer.
const LONGEST_PING_LIFETIME: Duration = Duration::from_hours(1);

/// What the latest ping of a peer has shown of its clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockReading {
    pub(super) clock: Clock,
    /// When the ping came, by the steady clock.
    pub(super) taken: UnixMillis,
    /// For how long the ping is valid, if it says so.
    pub(super) lifetime: Option<Duration>,
}

impl ClockReading {
    fn of_ping(expires: UnixMillis, lifetime: Option<u64>) -> Self {
        let taken = steady_now();
        let clock = match lifetime {
            Some(lifetime) => Clock::new(UnixMillis(expires.0.saturating_sub(lifetime)), taken),
            None => Clock::new(expires, taken).or_earlier_by(LONGEST_PING_LIFETIME),
        };
        Self { clock, taken, lifetime: lifetime.map(Duration::from_millis) }
    }

    /// Translates the expiry of a metric from a peer that is ahead. Otherwise that peer would seem to run long after its end.
    fn to_local(self, expires: UnixNanos, now: UnixMillis) -> UnixNanos {
        let steady = steady_now();
        if self.lifetime.is_none() || !self.clock.is_ahead_of(Clock::new(now, steady)) {
            return expires;
        }
        UnixNanos::from_millis(now.plus(expires.millis().since(self.clock.time(steady))))
    }
}

/// The latest metrics of all peers, from which cluster membership is derived. Clones share the same state, and all
/// methods return immediately.
#[derive(Debug, Clone)]
pub struct MetricsBoard {
    me: PeerId,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    monitor: Monitor,
    /// The last text that was decoded for each peer. Several jobs read every ping each second.
    pings: HashMap<PeerId, (String, PingValue)>,
    clocks: BTreeMap<PeerId, ClockReading>,
    /// No warning is logged before this time.
    quiet_until: UnixMillis,
}

impl MetricsBoard {
    /// Creates an empty board for the local peer `me`.
    pub fn new(me: PeerId) -> Self {
        Self { me, state: Arc::default() }
    }

    /// Returns the local peer's ID.
    pub fn me(&self) -> PeerId {
        self.me
    }

    /// Records a metric received from another peer. Metrics that carry the local peer's ID are ignored, because local
    /// metrics are recorded directly.
    pub fn on_metric(&self, mut metric: Metric) -> Verdict {
        let peer = metric.peer;
        if peer == self.me {
            return Verdict::Ignore;
        }
        let now = now();
        let is_ping = metric.name == PING;
        let mut state = self.state.lock();
        let expires = metric.expires;
        if let Some(reading) = state.clocks.get(&peer) {
            metric.expires = reading.to_local(expires, now);
        }
        let taken = state.monitor.insert(metric, now);
        let counts = state.monitor.counts();
        let warn = taken != Ok(Taken::Fresh) && now >= state.quiet_until;
        if warn {
            state.quiet_until = now.plus(WARN_EVERY);
        }
        drop(state);
        if is_ping && taken.is_ok() {
            self.read_ping(&peer, |ping| cluster_runtime::note_peer_name(&peer, &ping.peername));
            let lifetime = self.report(&peer).and_then(|report| report.ping_lifetime);
            self.state.lock().clocks.insert(peer, ClockReading::of_ping(expires.millis(), lifetime));
        }
        if warn {
            warn_about(&peer, taken, counts);
        }
        match taken {
            Ok(_) => Verdict::Accept,
            Err(refusal) if refusal.is_malformed() => Verdict::Reject,
            Err(_) => Verdict::Ignore,
        }
    }

    /// Records one of the local peer's own metrics.
    pub fn on_own_metric(&self, metric: Metric) {
        let name = metric.name.clone();
        if let Err(error) = self.state.lock().monitor.insert(metric, now()) {
            tracing::warn!(
                target: "monitor", metric = name, %error,
                "cannot record a locally measured metric; ignoring it"
            );
        }
    }

    /// Counts a peer as a member for `ttl`, as if it had sent a ping. Call this when a peer has just connected or
    /// joined, because its first real ping may take a whole interval. Does nothing if the peer is a member already.
    pub fn count_as_member(&self, peer: PeerId, ttl: Duration) {
        let now = now();
        let mut state = self.state.lock();
        if state.monitor.last(PING, &peer).is_some_and(|ping| ping.counts_at(now)) {
            return;
        }
        let ping = Metric {
            name: PING.to_owned(),
            peer,
            value: String::new(),
            expires: UnixNanos::from_millis(now.plus(ttl)),
            valid: true,
            weight: 0,
            partitionable: false,
            received_at: UnixNanos::default(),
        };
        // Insertion fails if the monitor is full. The peer then has to become a member through a real ping.
        let _ = state.monitor.insert(ping, now);
    }

    /// Drops `peer`'s metrics without raising alerts. It stops counting as a member until its next ping.
    pub fn forget(&self, peer: &PeerId) {
        self.state.lock().monitor.forget(peer);
    }

    /// Looks for metrics that expired and returns the alerts that are new.
    pub fn check(&self) -> Vec<Alert> {
        let State { monitor, pings, clocks, .. } = &mut *self.state.lock();
        clocks.retain(|peer, _| monitor.last(PING, peer).is_some());
        pings.retain(|peer, _| monitor.last(PING, peer).is_some());
        monitor.check(now())
    }

    /// Lists alerts, newest first.
    pub fn alerts(&self) -> Vec<Alert> {
        self.state.lock().monitor.alerts()
    }

    /// Lists the names of all metrics seen, sorted.
    pub fn metric_names(&self) -> Vec<String> {
        self.state.lock().monitor.names()
    }

    /// Returns each peer's latest metric called `name`, if still valid, sorted by binary peer ID.
    pub fn metrics(&self, name: &str) -> Vec<Metric> {
        self.state.lock().monitor.latest(name, now())
    }

    /// Returns the payload of `peer`'s latest ping, even if expired; `None` if no ping was received.
    pub fn ping_value(&self, peer: &PeerId) -> Option<PingValue> {
        self.read_ping(peer, PingValue::clone)
    }

    /// Like [`Self::ping_value`], for the report alone.
    pub(crate) fn report(&self, peer: &PeerId) -> Option<PeerReport> {
        self.read_ping(peer, |ping| ping.report)?
    }

    pub(super) fn keeps_share(&self, peer: &PeerId) -> bool {
        self.report(peer).is_some_and(|report| report.share.is_some())
    }

    fn read_ping<T>(&self, peer: &PeerId, read: impl FnOnce(&PingValue) -> T) -> Option<T> {
        let State { monitor, pings, .. } = &mut *self.state.lock();
        // An empty one only stands in for the first real ping; see `count_as_member`.
        let text = &monitor.last(PING, peer).filter(|ping| !ping.value.is_empty())?.value;
        let (decoded, value) = pings.entry(*peer).or_default();
        if decoded != text {
            *decoded = text.clone();
            *value = PingValue::decode(text);
        }
        Some(read(value))
    }

    pub(super) fn ping(&self, peer: &PeerId) -> Ping {
        self.state.lock().monitor.last(PING, peer).map_or(Ping::Missing, |ping| judge(ping, now()))
    }

    /// Lists the peers that have ever pinged, sorted by binary peer ID.
    pub(super) fn pings(&self) -> Vec<(PeerId, Ping)> {
        let now = now();
        self.state.lock().monitor.last_pings().map(|ping| (ping.peer, judge(ping, now))).collect()
    }

    pub(super) fn clock_readings(&self) -> Vec<(PeerId, ClockReading)> {
        self.state.lock().clocks.iter().map(|(peer, reading)| (*peer, *reading)).collect()
    }

    /// Returns when the latest ping of `peer` came.
    pub(crate) fn last_heard(&self, peer: &PeerId) -> Option<UnixMillis> {
        Some(self.state.lock().monitor.last(PING, peer)?.received_at.millis())
    }

    /// Counts `bytes` against the space of each of `peers`, until they report it again.
    pub fn allocate(&self, peers: &[PeerId], bytes: u64) {
        let mut state = self.state.lock();
        peers.iter().for_each(|peer| state.monitor.allocate(peer, bytes));
    }

    /// Ranks the candidates for allocating a pin, best first, using the metrics named in `allocate_by`. Skips peers for
    /// which `admit` returns false.
    pub(super) fn rank(
        &self,
        allocate_by: &[String],
        named: &[PeerId],
        admit: impl Fn(&PeerId) -> bool,
    ) -> Vec<PeerId> {
        let now = now();
        let state = self.state.lock();
        let metrics: Vec<Vec<Metric>> =
            allocate_by.iter().map(|name| state.monitor.for_ranking(name, now)).collect();
        drop(state);
        placement::by_metrics(&metrics, named, admit)
    }

    /// Returns the tags that `peer` has sent last, even if they have expired.
    pub(super) fn tags(&self, peer: &PeerId) -> Option<Arc<Tags>> {
        self.read_ping(peer, PingValue::all_tags).flatten().or_else(|| {
            let state = self.state.lock();
            let tag = |metric: &Metric| {
                Some((metric.name.strip_prefix(TAG_PREFIX)?.to_owned(), metric.value.clone()))
            };
            let tags = Tags::from_iter(state.monitor.all_of(peer).filter_map(tag));
            (!tags.is_empty()).then(|| tags.into())
        })
    }

    /// Returns named counters of the metrics that were refused, had an excessive TTL capped, or arrived already
    /// expired, since startup.
    pub fn drops(&self) -> [(&'static str, u64); 3] {
        let MonitorCounts { refused, shortened, late } = self.state.lock().monitor.counts();
        [("metrics refused", refused), ("metrics cut short", shortened), ("metrics too late", late)]
    }
}

impl PeerSet for MetricsBoard {
    fn members(&self) -> Vec<PeerId> {
        let mut members = self.state.lock().monitor.members(now());
        if let Err(place) = members.binary_search(&self.me) {
            members.insert(place, self.me);
        }
        members
    }
}

fn judge(ping: &Metric, now: UnixMillis) -> Ping {
    match ping.counts_at(now) {
        true => Ping::Valid { age: now.since(ping.received_at.millis()) },
        // It only stood in for the first real ping.
        false if ping.value.is_empty() => Ping::Missing,
        false => Ping::Expired,
    }
}

fn warn_about(peer: &PeerId, taken: Result<Taken, MetricRefusal>, counts: MonitorCounts) {
    let MonitorCounts { refused, shortened, late } = counts;
    match taken {
        Ok(Taken::Fresh) => {}
        Ok(Taken::Shortened) => tracing::warn!(
            target: "monitor", %peer, shortened,
            "received metrics that expire more than a day from now; keeping them for one day only. The sender's \
             clock may be ahead"
        ),
        Ok(Taken::Late) => tracing::warn!(
            target: "monitor", %peer, late,
            "ignoring metrics of a peer: they had expired when they arrived. The sender's clock may be behind"
        ),
        Err(error) => {
            tracing::warn!(target: "monitor", %peer, %error, refused, "ignoring metrics of a peer");
        }
    }
}

/// Runs the job that checks for expired metrics. The first check comes after one interval.
pub async fn raise_alerts(board: MetricsBoard, check_interval: Duration) {
    loop {
        tokio::time::sleep(check_interval).await;
        // Volunteers come and go, and offer no space when they are full.
        for alert in
            round(async { board.check() }).await.iter().filter(|alert| !board.keeps_share(&alert.metric.peer))
        {
            tracing::warn!(
                target: "monitor", metric = alert.metric.name, peer = %alert.metric.peer,
                "another peer's metric expired without an update; that peer may be down or unreachable"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ping(peer: PeerId, value: &str, ttl: Duration) -> Metric {
        Metric {
            name: PING.to_owned(),
            peer,
            value: value.to_owned(),
            expires: UnixNanos::from_millis(now().plus(ttl)),
            valid: true,
            weight: 0,
            partitionable: false,
            received_at: UnixNanos::default(),
        }
    }

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn members_are_this_peer_and_whoever_was_heard() {
        let board = MetricsBoard::new(PeerId::random());
        assert_eq!(board.members(), [board.me()]);
        let mut expected = vec![board.me()];
        for _ in 0..10 {
            let peer = PeerId::random();
            assert_eq!(board.on_metric(ping(peer, "", HOUR)), Verdict::Accept);
            expected.push(peer);
        }
        expected.sort_by_key(|peer| peer.to_bytes());
        assert_eq!(board.members(), expected);
        board.on_own_metric(ping(board.me(), "", HOUR));
        assert_eq!(board.members(), expected);
        let gone = *expected.iter().find(|peer| **peer != board.me()).unwrap();
        board.forget(&gone);
        expected.retain(|peer| *peer != gone);
        assert_eq!(board.members(), expected);
    }

    #[test]
    fn a_greeted_peer_is_a_member_and_its_own_ping_stays() {
        let board = MetricsBoard::new(PeerId::random());
        let silent = PeerId::random();
        let heard = PeerId::random();
        let sent = PingValue { peername: "b".to_owned(), ..PingValue::default() };
        board.on_metric(ping(heard, &sent.encode(), HOUR));
        board.count_as_member(silent, HOUR);
        board.count_as_member(heard, HOUR);
        assert_eq!(board.members().len(), 3);
        assert_eq!(board.ping_value(&silent), None);
        assert_eq!(board.ping_value(&heard), Some(sent));
        assert_eq!(board.ping_value(&PeerId::random()), None);
    }

    #[test]
    fn verdicts_blame_the_bad_metric_only() {
        let board = MetricsBoard::new(PeerId::random());
        let peer = PeerId::random();
        assert_eq!(board.on_metric(ping(board.me(), "", HOUR)), Verdict::Ignore);
        assert_eq!(board.metrics(PING), []);
        let nameless = Metric { name: String::new(), ..ping(peer, "", HOUR) };
        assert_eq!(board.on_metric(nameless), Verdict::Reject);
        let named = |n| Metric { name: format!("n{n}"), ..ping(peer, "", HOUR) };
        let verdicts: Vec<Verdict> = (0..65).map(|n| board.on_metric(named(n))).collect();
        assert_eq!(verdicts[..64], [Verdict::Accept; 64]);
        assert_eq!(verdicts[64], Verdict::Ignore);
        assert_eq!(board.metric_names().len(), 64);
        // An implausible expiry time may be clock skew, so the metric is still accepted for forwarding.
        let other = PeerId::random();
        assert_eq!(board.on_metric(ping(other, "", 100 * HOUR)), Verdict::Accept);
        let old = Metric { expires: UnixNanos(1), ..ping(PeerId::random(), "", HOUR) };
        assert_eq!(board.on_metric(old), Verdict::Accept);
        assert_eq!(board.drops().map(|(_, count)| count), [2, 1, 1]);
        assert_eq!(board.check().len(), 1);
        assert_eq!(board.alerts().len(), 1);
    }

    #[test]
    fn peers_are_ranked_by_the_metrics_named() {
        let board = MetricsBoard::new(PeerId::random());
        let a = PeerId::random();
        let b = PeerId::random();
        let c = PeerId::random();
        for (peer, space) in [(a, 1), (b, 2), (c, 3)] {
            let value = space.to_string();
            board.on_metric(Metric {
                name: "freespace".to_owned(),
                weight: space,
                ..ping(peer, &value, HOUR)
            });
        }
        let by = ["freespace".to_owned()];
        let all = &[];
        assert_eq!(board.rank(&by, all, |_| true), [c, b, a]);
        assert_eq!(board.rank(&by, all, |peer| *peer == b), [b]);
        let both = ["tag:group".to_owned(), "freespace".to_owned()];
        assert_eq!(board.rank(&both, all, |_| true), []);

        board.allocate(&[c], 5);
        assert_eq!(
            board.rank(&by, all, |_| true),
            [b, a, c],
            "what was allocated counts, but excludes nobody"
        );
        assert!(board.metrics("freespace").iter().all(|metric| metric.weight > 0));
        board.on_metric(Metric { name: "freespace".to_owned(), weight: 3, ..ping(c, "3", HOUR) });
        assert_eq!(board.rank(&by, all, |_| true), [c, b, a]);
    }
}
