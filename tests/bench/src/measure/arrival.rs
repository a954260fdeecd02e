//! Measures when the generated pins arrive at a peer.
//!
//! Listing all pins is expensive for the peer, so a small sample of them is polled first. The sample is spread evenly
//! over all pins, because a peer may receive them oldest first or newest first.

use crate::{
    cluster::Cluster,
    connection::{Connection, get},
    peer::Daemon,
    process::within,
    stage::{RunningPeer, Stage, settle},
    stream::lines,
};
use anyhow::{Context, Result, bail};
use cluster_testkit::cids;
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

/// Timeout for all pins to arrive. A Go peer may take 2.6 min to rebroadcast its heads, and a joining peer then fetches
/// 50 blocks per second.
const LIMIT: Duration = Duration::from_secs(1_800);
/// Interval for polling the peer for a pin; long enough to add little load.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Pause between two listings of all pins.
const LIST_PAUSE: Duration = Duration::from_millis(100);
/// The number of pins to poll as a sample of the whole pinset.
const SAMPLE: u64 = 64;
/// Read buffer size per connection. The longest header line must fit.
const BUFFER: usize = 16 * 1024;

/// When pins arrived at a daemon, measured from its start.
#[derive(Debug, Clone, Copy)]
pub(super) struct Arrival {
    /// Time until `GET /allocations` listed any pin.
    pub(super) first: Duration,
    /// Time until the daemon had all sampled pins, and did not say that it lacks any.
    pub(super) sample: Duration,
    /// Time until the end of the first `GET /allocations` response that listed all pins.
    pub(super) all: Duration,
}

/// Polls a daemon until it lists exactly the first `count` pins generated from `seed`.
pub(super) async fn watch(daemon: &mut Daemon, api: SocketAddr, seed: u64, count: u64) -> Result<Arrival> {
    let deadline = Instant::now() + LIMIT;
    let check = |daemon: &mut Daemon, what: &str| {
        daemon.check_alive()?;
        if Instant::now() > deadline {
            bail!("timed out after {} s waiting for {what}", LIMIT.as_secs())
        } else {
            Ok(())
        }
    };
    while !within(LIMIT, "an answer to GET /allocations", any(api)).await?.unwrap_or(false) {
        check(daemon, "the first pin")?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let first = daemon.age();
    let mut connection = Connection::open(api, BUFFER).await.context("connecting to the peer")?;
    for index in sample(count) {
        let cid = cids::text(seed, index);
        let request = get(&format!("/allocations/{}", cids::as_str(&cid)));
        loop {
            match within(LIMIT, "an answer to GET /allocations/{cid}", connection.exchange(&request))
                .await??
            {
                200 => break,
                404 => check(daemon, &format!("pin {index}"))?,
                status => bail!("GET /allocations/{}: status {status}", cids::as_str(&cid)),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    // Pins that arrive in the order of their keys could leave out the last sixtieth unnoticed.
    while is_dirty(daemon).await? {
        check(daemon, "the end of the sync")?;
        tokio::time::sleep(POLL_INTERVAL * 5).await;
    }
    let sample = daemon.age();
    loop {
        let found = lines(api, "/allocations", LIMIT, |_| ()).await?.lines;
        if found == count {
            return Ok(Arrival { first, sample, all: daemon.age() });
        }
        if found > count {
            bail!("GET /allocations named {found} of {count} pins");
        }
        check(daemon, &format!("{count} pins; {found} have arrived"))?;
        tokio::time::sleep(LIST_PAUSE).await;
    }
}

/// Returns whether the peer says that its pinset is incomplete. A Go peer never does.
async fn is_dirty(daemon: &Daemon) -> Result<bool> {
    let (_, body) = daemon.fetch("/health/crdt", LIMIT).await?;
    Ok(memchr::memmem::find(&body, b"\"dirty\":true").is_some())
}

/// Returns the indexes of the pins to poll, spread evenly over `0..count`.
fn sample(count: u64) -> impl Iterator<Item = u64> {
    let size = SAMPLE.min(count);
    (0..size).map(move |number| number * (count - 1) / (size - 1).max(1))
}

/// Returns whether `GET /allocations` lists any pin; only the beginning of the answer is read.
async fn any(api: SocketAddr) -> Result<bool> {
    let mut connection = Connection::open(api, BUFFER).await?;
    let status = connection.send(&get("/allocations")).await?;
    Ok(status == 200 && connection.piece().await?.is_some())
}

/// Adds `count` pins to an empty peer and waits until it lists them. The wait is needed with batching, where pins are
/// acknowledged before they are written.
pub(super) async fn fill(
    stage: &Stage<'_>,
    one: &mut RunningPeer,
    count: u64,
    connections: usize,
) -> Result<()> {
    stage.load(&one.peer, connections).fill(0..count).await?;
    watch(&mut one.daemon, one.peer.api(), stage.settings.seed, count).await.map(drop)
}

/// Creates the peer that new peers will sync from: loads it with `count` generated pins, then restarts it.
pub(super) async fn holder(
    stage: &Stage<'_>,
    cluster: &Cluster<'_>,
    count: u64,
    connections: usize,
) -> Result<RunningPeer> {
    let settings = stage.settings;
    let (peer, stub) = cluster.peer(&[], settings.drain_delay).await?;
    let daemon = peer.start_and_wait().await?;
    let mut holder = RunningPeer { daemon, peer, stub };
    fill(stage, &mut holder, count, connections).await?;
    settle(&mut holder.daemon).await?;
    holder.daemon.stop().await?;
    holder.stub.set_delay(settings.delay).await?;
    holder.daemon = holder.peer.start_with_pins(settings.seed).await?;
    Ok(holder)
}

#[cfg(test)]
mod tests {
    use super::{SAMPLE, any, sample};
    use crate::server::{Answer, Handler, Request, listen, serve};

    #[test]
    fn a_sample_has_the_first_and_last_pin_and_no_duplicates() {
        for count in [1, 2, 63, 64, 65, 100_000] {
            let numbers: Vec<u64> = sample(count).collect();
            assert_eq!(numbers.len() as u64, SAMPLE.min(count));
            assert_eq!((numbers[0], numbers[numbers.len() - 1]), (0, count - 1));
            assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
        }
    }

    #[derive(Debug, Clone)]
    struct Listing(&'static str);

    impl Handler for Listing {
        async fn handle(&self, _request: &Request, answer: &mut Answer) -> anyhow::Result<()> {
            answer.begin_stream();
            if !self.0.is_empty() {
                answer.chunk(self.0.as_bytes()).await?;
            }
            answer.end_stream();
            Ok(())
        }
    }

    #[tokio::test]
    async fn a_listing_has_a_pin_if_it_has_a_line() {
        for (listing, expected) in [("", false), ("{}\n", true)] {
            let (listener, api) = listen().await.unwrap();
            tokio::spawn(serve(listener, Listing(listing)));
            assert_eq!(any(api).await.unwrap(), expected);
        }
    }
}
