//! Measures the time until a pin made on one of three peers is visible on another, and until all three report it as
//! pinned. Pins are made one at a time, in an otherwise idle cluster.

use crate::{
    cluster::{Blocks, Cluster, stop},
    connection::{Connection, get, post},
    figures::{Figure, Results},
    stage::{Stage, settle},
    statistics::Latencies,
};
use anyhow::{Context, Result, bail};
use cluster_testkit::cids::{self, CidText};
use std::time::{Duration, Instant};

const PEERS: usize = 3;
/// Appears in a status response once for each peer that has pinned the CID.
const PINNED: &[u8] = br#""status":"pinned""#;
/// Number of untimed pins that warm up connections and caches.
const WARM_UP: u64 = 20;
/// Timeout for one pin to replicate. Go peers can take 2.6 minutes to rebroadcast their heads.
const LIMIT: Duration = Duration::from_secs(300);
/// Interval for polling the pin. A blocking sleep is used: Tokio's timer is too coarse, and no other task needs to run.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// Pause between two pins.
const PIN_PAUSE: Duration = Duration::from_millis(50);
/// Read buffer size per connection. The longest header line must fit.
const BUFFER: usize = 16 * 1024;

pub(super) async fn run(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let settings = stage.settings;
    let cluster = Cluster::new(stage, Blocks::AsSet)?;
    let mut peers = cluster.start(PEERS, settings.delay).await?;
    let mut path = Path {
        from: Connection::open(peers[0].peer.api(), BUFFER).await.context("connecting to the first peer")?,
        to: Connection::open(peers[PEERS - 1].peer.api(), BUFFER)
            .await
            .context("connecting to the last peer")?,
    };
    for index in 0..WARM_UP {
        path.pin(&cids::text(settings.seed, index)).await.context("warming up")?;
    }
    for one in &mut peers {
        settle(&mut one.daemon).await?;
    }
    let mut seen = Latencies::default();
    let mut acked = Latencies::default();
    let mut pinned = Latencies::default();
    let half = WARM_UP + settings.replicated();
    for index in WARM_UP..half {
        tokio::time::sleep(PIN_PAUSE).await;
        let times = path.pin(&cids::text(settings.seed, index)).await?;
        acked.record(times.acked);
        seen.record(times.seen);
    }
    for index in half..half + settings.replicated() {
        tokio::time::sleep(PIN_PAUSE).await;
        pinned.record(path.pin_everywhere(&cids::text(settings.seed, index)).await?);
    }
    results.record(side, Figure::PinnedP50, pinned.quantile_ms(0.5));
    results.record(side, Figure::PinnedP99, pinned.quantile_ms(0.99));
    results.record(side, Figure::ReplicateP50, seen.quantile_ms(0.5));
    results.record(side, Figure::ReplicateP99, seen.quantile_ms(0.99));
    results.note(
        side,
        &format!(
            "{} pins, each timed from sending the request until another peer showed it: max {:.1} ms; acknowledged after \
             p50 {:.2}, p99 {:.2} ms",
            seen.len(),
            seen.max_ms(),
            acked.quantile_ms(0.5),
            acked.quantile_ms(0.99),
        ),
    );
    stop(peers).await
}

/// Two API connections: one to the peer that receives the pin request, one to the peer polled for the replicated pin.
struct Path {
    from: Connection,
    to: Connection,
}

/// Latencies, measured from sending the pin request.
struct Times {
    acked: Duration,
    seen: Duration,
}

impl Path {
    async fn pin(&mut self, cid: &CidText) -> Result<Times> {
        let cid = cids::as_str(cid);
        let pin = post(&format!("/pins/ipfs/{cid}"));
        let look = get(&format!("/allocations/{cid}"));
        let began = Instant::now();
        self.from.fetch_ok(&pin).await?;
        let acked = began.elapsed();
        while began.elapsed() < LIMIT {
            match self.to.exchange(&look).await? {
                200 => return Ok(Times { acked, seen: began.elapsed() }),
                404 => std::thread::sleep(POLL_INTERVAL),
                status => bail!("GET /allocations/{cid}: status {status}"),
            }
        }
        bail!("timed out after {} s waiting for a pin on another peer", LIMIT.as_secs())
    }

    /// Pins `cid` through one peer, and times how long it takes until that peer reports it as pinned on all peers.
    async fn pin_everywhere(&mut self, cid: &CidText) -> Result<Duration> {
        let cid = cids::as_str(cid);
        let pin = post(&format!("/pins/ipfs/{cid}"));
        let look = get(&format!("/pins/{cid}"));
        let began = Instant::now();
        self.from.fetch_ok(&pin).await?;
        while began.elapsed() < LIMIT {
            let body = self.from.fetch_ok(&look).await?;
            if memchr::memmem::find_iter(&body, PINNED).count() == PEERS {
                return Ok(began.elapsed());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        bail!("timed out after {} s waiting until all peers have pinned a pin", LIMIT.as_secs())
    }
}

#[cfg(test)]
mod tests {
    use super::{BUFFER, Path};
    use crate::connection::Connection;
    use crate::server::{Answer, EmptyHandler, Handler, Request, listen, serve};
    use cluster_testkit::cids;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    /// A handler that responds with each HTTP status in turn, then keeps repeating the last.
    #[derive(Debug, Clone)]
    struct InTurn(&'static [&'static str], Arc<AtomicU32>);

    impl Handler for InTurn {
        async fn handle(&self, _request: &Request, answer: &mut Answer) -> anyhow::Result<()> {
            let turn = self.1.fetch_add(1, Ordering::Relaxed) as usize;
            answer.json(self.0[turn.min(self.0.len() - 1)], b"{}")
        }
    }

    async fn pin_seen(by: InTurn) -> anyhow::Result<super::Times> {
        let (listener, from) = listen().await?;
        tokio::spawn(serve(listener, EmptyHandler));
        let (listener, to) = listen().await?;
        tokio::spawn(serve(listener, by));
        let mut path =
            Path { from: Connection::open(from, BUFFER).await?, to: Connection::open(to, BUFFER).await? };
        path.pin(&cids::text(1, 1)).await
    }

    #[tokio::test]
    async fn the_other_peer_is_polled_until_it_has_the_pin() {
        let looks = Arc::new(AtomicU32::new(0));
        let there = InTurn(&["404 Not Found", "404 Not Found", "200 OK"], Arc::clone(&looks));
        let times = pin_seen(there).await.unwrap();
        assert!(times.acked <= times.seen);
        assert_eq!(looks.load(Ordering::Relaxed), 3);
        let broken = InTurn(&["404 Not Found", "500 Internal Server Error"], Arc::default());
        let error = pin_seen(broken).await.err().unwrap().to_string();
        assert!(error.ends_with("status 500"), "{error}");
    }
}
