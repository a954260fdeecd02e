//! A closed-loop load generator: sends pin requests over a fixed number of connections, each request for a new CID.

use super::{
    connection::{Connection, bearer, get},
    settings::Settings,
    statistics::Latencies,
};
use anyhow::{Context, Result, bail, ensure};
use cluster_testkit::cids;
use std::{
    net::SocketAddr,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// A period of this length without a response on any connection counts as a stall.
const STALL: Duration = Duration::from_secs(1);
/// The load generator aborts after this long without a response on any connection.
const DEAD: Duration = Duration::from_secs(180);
/// Read buffer size per connection. The longest header line must fit.
const BUFFER: usize = 8 * 1024;

/// The parameters of a load run.
#[derive(Debug, Clone)]
pub(crate) struct Load {
    /// The peer's REST API.
    pub(crate) api: SocketAddr,
    /// The number of connections. Each has one request in flight at a time.
    pub(crate) connections: usize,
    /// Seed from which the CIDs are generated.
    pub(crate) seed: u64,
    /// Index of the first CID in the generated sequence.
    pub(crate) first: u64,
    /// When to stop sending.
    pub(crate) until: Until,
    /// Warm-up period, during which responses are not counted.
    pub(crate) warm_up: Duration,
    /// Whether to collect the indexes of acknowledged CIDs in [`Outcome::acked`].
    pub(crate) remember: bool,
    /// If `Some(n)`, every `n`th pin is read back over another connection as soon as the peer acknowledges it.
    pub(crate) check_every: Option<u64>,
    /// The token to send.
    pub(crate) token: Option<String>,
}

/// The condition on which the load generator stops.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Until {
    /// Stop once this much time has passed since the warm-up ended.
    Time(Duration),
    /// After this many requests.
    Count(u64),
}

/// The statistics from one run of the load generator, or from one of its connections.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// Latencies of the requests acknowledged after the warm-up.
    pub(crate) latency: Latencies,
    /// Duration of the run, excluding the warm-up.
    pub(crate) elapsed: Duration,
    /// Number of refused or failed requests, including connection errors.
    pub(crate) errors: u64,
    /// The message of the first error.
    pub(crate) first_error: Option<String>,
    /// How many times no response arrived for more than a second.
    pub(crate) stalls: u64,
    /// The longest time without any response.
    pub(crate) longest_gap: Duration,
    /// Indexes of the acknowledged CIDs, if [`Load::remember`] was set.
    pub(crate) acked: Vec<u64>,
    /// Index of the first unused CID.
    pub(crate) next: u64,
    /// The number of pins that were read back right after the peer acknowledged them.
    pub(crate) checked: u64,
    /// How many of the `checked` pins were not found.
    pub(crate) unreadable: u64,
}

impl Outcome {
    fn note_error(&mut self, error: String) {
        self.errors += 1;
        self.first_error.get_or_insert(error);
    }

    /// Returns the acknowledgements per second, excluding the warm-up.
    pub(crate) fn rate(&self) -> f64 {
        self.latency.len() as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    /// Formats a summary of the latencies and any failures.
    pub(crate) fn describe(&self) -> String {
        let mut text = format!(
            "{} acks in {:.1} s, {}, longest gap {:.0} ms, {} errors",
            self.latency.len(),
            self.elapsed.as_secs_f64(),
            self.latency,
            self.longest_gap.as_secs_f64() * 1e3,
            self.errors,
        );
        if let Some(error) = &self.first_error {
            text.push_str(&format!(" (first: {error})"));
        }
        text
    }
}

#[derive(Debug)]
struct Shared {
    began: Instant,
    count_from: Instant,
    end: Option<Instant>,
    next: AtomicU64,
    past: u64,
    last_answer: AtomicU64,
    longest_gap: AtomicU64,
    stalls: AtomicU64,
}

impl Shared {
    fn note_answer(&self, now: Instant) {
        let now = micros(now.saturating_duration_since(self.began));
        let gap = now.saturating_sub(self.last_answer.swap(now, Ordering::Relaxed));
        self.longest_gap.fetch_max(gap, Ordering::Relaxed);
        if gap > micros(STALL) {
            self.stalls.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn idle(&self) -> Duration {
        self.began.elapsed().saturating_sub(Duration::from_micros(self.last_answer.load(Ordering::Relaxed)))
    }
}

/// A running load generator. It stops when its [`Until`] condition is met or the peer disconnects.
#[derive(Debug)]
pub(crate) struct Running {
    shared: Arc<Shared>,
    workers: tokio::task::JoinSet<Outcome>,
}

impl Load {
    /// Returns a load on `api`, with the durations and the seed of the settings.
    pub(crate) fn new(settings: &Settings, api: SocketAddr, connections: usize) -> Self {
        Self {
            api,
            connections,
            seed: settings.seed,
            first: 0,
            until: Until::Time(settings.load_time()),
            warm_up: settings.warm_up_time(),
            remember: false,
            check_every: None,
            token: None,
        }
    }

    /// Makes it send exactly the pins with these indexes, and count them all.
    pub(crate) fn of_pins(self, pins: Range<u64>) -> Self {
        Self {
            first: pins.start,
            until: Until::Count(pins.end - pins.start),
            warm_up: Duration::ZERO,
            ..self
        }
    }

    /// Sends these pins, and fails unless all are acknowledged.
    pub(crate) async fn fill(self, pins: Range<u64>) -> Result<Outcome> {
        let outcome = self.of_pins(pins.clone()).run().await?;
        ensure!(outcome.latency.len() == pins.end - pins.start, "filling a peer: {}", outcome.describe());
        Ok(outcome)
    }

    /// Connects and starts sending.
    pub(crate) async fn start(&self) -> Result<Running> {
        let mut connections = Vec::with_capacity(self.connections);
        for _ in 0..self.connections {
            connections.push(Connection::open(self.api, BUFFER).await.context("connecting to the peer")?);
        }
        let began = Instant::now();
        let count_from = began + self.warm_up;
        let (end, past) = match self.until {
            Until::Time(time) => (Some(count_from + time), u64::MAX),
            Until::Count(count) => (None, self.first + count),
        };
        let shared = Arc::new(Shared {
            began,
            count_from,
            end,
            next: AtomicU64::new(self.first),
            past,
            last_answer: AtomicU64::new(0),
            longest_gap: AtomicU64::new(0),
            stalls: AtomicU64::new(0),
        });
        let mut workers = tokio::task::JoinSet::new();
        for connection in connections {
            workers.spawn(work(self.clone(), Arc::clone(&shared), connection));
        }
        Ok(Running { shared, workers })
    }

    /// Starts the load generator and waits for it to finish.
    pub(crate) async fn run(&self) -> Result<Outcome> {
        self.start().await?.finish().await
    }
}

impl Running {
    /// Waits for the load generator to finish. Fails if the peer stops responding.
    pub(crate) async fn finish(mut self) -> Result<Outcome> {
        let mut shares = Vec::new();
        loop {
            match tokio::time::timeout(Duration::from_secs(1), self.workers.join_next()).await {
                Ok(Some(share)) => shares.push(share.context("a worker of the load panicked")?),
                Ok(None) => break,
                Err(_) if self.shared.idle() > DEAD => {
                    bail!("timed out after {} s waiting for an answer to a pin request", DEAD.as_secs())
                }
                Err(_) => {}
            }
        }
        // Also detect a stall between the last response and the end of a timed run. A counted run ends with its last
        // response, however late it is collected.
        if let Some(end) = self.shared.end {
            self.shared.note_answer(end.min(Instant::now()));
        }
        Ok(gather(&self.shared, shares))
    }
}

fn gather(shared: &Shared, shares: Vec<Outcome>) -> Outcome {
    let mut all = Outcome {
        stalls: shared.stalls.load(Ordering::Relaxed),
        longest_gap: Duration::from_micros(shared.longest_gap.load(Ordering::Relaxed)),
        next: shared.next.load(Ordering::Relaxed).min(shared.past),
        ..Outcome::default()
    };
    for share in shares {
        all.latency.merge(&share.latency);
        all.acked.extend(share.acked);
        all.errors += share.errors;
        all.checked += share.checked;
        all.unreadable += share.unreadable;
        all.first_error = all.first_error.or(share.first_error);
        all.elapsed = all.elapsed.max(share.elapsed);
    }
    Outcome { elapsed: shared.end.map_or(all.elapsed, |end| end - shared.count_from), ..all }
}

async fn work(load: Load, shared: Arc<Shared>, mut connection: Connection) -> Outcome {
    let mut share = Outcome::default();
    let mut request = PinRequest::new(load.token.as_deref());
    let mut reader = None;
    loop {
        let sent = Instant::now();
        if shared.end.is_some_and(|end| sent >= end) {
            break;
        }
        let index = shared.next.fetch_add(1, Ordering::Relaxed);
        if index >= shared.past {
            break;
        }
        request.set(load.seed, index);
        let answer = connection.exchange(&request.bytes).await;
        let now = Instant::now();
        match answer {
            Ok(200) => {
                shared.note_answer(now);
                if load.remember {
                    share.acked.push(index);
                }
                if now >= shared.count_from && shared.end.is_none_or(|end| now <= end) {
                    share.latency.record(now - sent);
                    share.elapsed = now - shared.count_from;
                }
                if load.check_every.is_some_and(|every| index.is_multiple_of(every)) {
                    share.checked += 1;
                    if !readable(load.api, &mut reader, request.cid()).await {
                        share.unreadable += 1;
                    }
                }
            }
            Ok(status) => share.note_error(format!("status {status}")),
            Err(error) => {
                share.note_error(format!("{error:#}"));
                match Connection::open(load.api, BUFFER).await {
                    Ok(fresh) => connection = fresh,
                    // The peer is gone.
                    Err(_) => break,
                }
            }
        }
    }
    share
}

async fn readable(api: SocketAddr, reader: &mut Option<Connection>, cid: &str) -> bool {
    if reader.is_none() {
        *reader = Connection::open(api, BUFFER).await.ok();
    }
    let Some(connection) = reader else { return false };
    let answer = connection.exchange(&get(&format!("/allocations/{cid}"))).await;
    if answer.is_err() {
        *reader = None;
    }
    matches!(answer, Ok(200))
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// A pin request. It is built once, and only the CID and the name are overwritten for each pin.
struct PinRequest {
    bytes: Vec<u8>,
    cid_at: usize,
    name_at: usize,
}

const NAME_DIGITS: usize = 10;

impl PinRequest {
    fn new(token: Option<&str>) -> Self {
        let path = "POST /pins/ipfs/";
        let between = "?name=bench-";
        let cid = "x".repeat(cids::CID_LENGTH);
        let name = "0".repeat(NAME_DIGITS);
        let rest = format!(" HTTP/1.1\r\nHost: 127.0.0.1\r\n{}Content-Length: 0\r\n\r\n", bearer(token));
        let name_at = path.len() + cid.len() + between.len();
        Self { bytes: format!("{path}{cid}{between}{name}{rest}").into_bytes(), cid_at: path.len(), name_at }
    }

    fn set(&mut self, seed: u64, index: u64) {
        self.bytes[self.cid_at..self.cid_at + cids::CID_LENGTH].copy_from_slice(&cids::text(seed, index));
        let mut rest = index;
        for place in self.bytes[self.name_at..self.name_at + NAME_DIGITS].iter_mut().rev() {
            *place = b'0' + (rest % 10) as u8;
            rest /= 10;
        }
    }

    fn cid(&self) -> &str {
        std::str::from_utf8(&self.bytes[self.cid_at..self.cid_at + cids::CID_LENGTH]).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::{Load, PinRequest, Until};
    use crate::server::{Answer, EmptyHandler, Handler, Request, listen, serve};
    use cluster_testkit::cids;
    use std::time::Duration;

    fn load(api: std::net::SocketAddr, until: Until) -> Load {
        Load {
            api,
            connections: 4,
            seed: 1,
            first: 5,
            until,
            warm_up: Duration::ZERO,
            remember: true,
            check_every: None,
            token: None,
        }
    }

    #[test]
    fn a_request_names_the_cid_and_the_number() {
        let mut request = PinRequest::new(None);
        request.set(3, 42);
        let text = String::from_utf8(request.bytes.clone()).unwrap();
        let cid = cids::text(3, 42);
        let cid = cids::as_str(&cid);
        assert!(
            text.starts_with(&format!("POST /pins/ipfs/{cid}?name=bench-0000000042 HTTP/1.1\r\n")),
            "{text}"
        );
        assert_eq!(request.cid(), cid);
    }

    #[tokio::test]
    async fn a_counted_load_sends_exactly_that_many() {
        let (listener, api) = listen().await.unwrap();
        tokio::spawn(serve(listener, EmptyHandler));
        let mut outcome = load(api, Until::Count(1000)).run().await.unwrap();
        outcome.acked.sort_unstable();
        assert_eq!(outcome.acked, (5..1005).collect::<Vec<_>>());
        assert_eq!((outcome.latency.len(), outcome.errors, outcome.next), (1000, 0, 1005));
    }

    /// A fake peer that refuses pins whose index ends in 7, and reports every pin as not found.
    #[derive(Debug, Clone)]
    struct Forgetful;

    impl Handler for Forgetful {
        fn handle(
            &self,
            request: &Request,
            answer: &mut Answer,
        ) -> impl Future<Output = anyhow::Result<()>> + Send {
            let refused = request.parameter("name").is_some_and(|name| name.ends_with('7'));
            let status = match (request.path().starts_with("/allocations/"), refused) {
                (true, _) => "404 Not Found",
                (false, true) => "429 Too Many Requests",
                (false, false) => "200 OK",
            };
            std::future::ready(answer.json(status, b"{}"))
        }
    }

    #[tokio::test]
    async fn refused_and_unreadable_pins_are_counted() {
        let (listener, api) = listen().await.unwrap();
        tokio::spawn(serve(listener, Forgetful));
        let mut load = load(api, Until::Count(100));
        load.check_every = Some(10);
        let outcome = load.run().await.unwrap();
        assert_eq!((outcome.latency.len(), outcome.errors), (90, 10));
        assert_eq!((outcome.checked, outcome.unreadable), (10, 10));
        assert_eq!(outcome.first_error.as_deref(), Some("status 429"));
    }

    #[tokio::test]
    async fn a_peer_that_goes_away_ends_the_load() {
        let (listener, api) = listen().await.unwrap();
        let server = tokio::spawn(async move {
            for _ in 0..4 {
                drop(listener.accept().await);
            }
        });
        let outcome = load(api, Until::Time(Duration::from_secs(60))).run().await.unwrap();
        server.await.unwrap();
        assert_eq!(outcome.latency.len(), 0);
        assert!(outcome.errors >= 4);
    }
}
