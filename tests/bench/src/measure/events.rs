//! Reads the event stream of a peer under load. Readers are repeatedly disconnected, and resume from their cursors.

use crate::{
    connection::{Connection, get, post},
    figures::{Figure, Results},
    load::Until,
    process::within,
    stage::Stage,
    statistics::Latencies,
};
use anyhow::{Context, Result, bail};
use cluster_client::api_types::Event;
use cluster_testkit::{cids, dice::Dice};
use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{task::JoinSet, time::Instant};

const READERS: u64 = 3;
const CONNECTIONS: usize = 256;
const TIME: Duration = Duration::from_secs(30);
const QUICK: Duration = Duration::from_secs(3);
/// Timeout for an event stream client to catch up once all pins have been added.
const LIMIT: Duration = Duration::from_secs(120);
const BUFFER: usize = 256 * 1024;
/// The range of times, in milliseconds, after which an event stream client's connection is deliberately dropped.
const CUT_OFF: (u64, u64) = (300, 2_500);

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let seed = stage.settings.seed;
    let one = stage.fresh().await?;
    let api = one.peer.api();
    let mut readers = JoinSet::new();
    for number in 0..READERS {
        let mut seen =
            Seen { changed: cids::digest(seed, CHANGED), last: cids::digest(seed, LAST), ..Seen::default() };
        let mut dice = Dice::new(seed.wrapping_add(number));
        readers.spawn(async move {
            let read = read_all(api, &mut seen, &mut dice);
            within(TIME + LIMIT, "a reader to get every event", read).await??;
            anyhow::Ok(seen)
        });
    }
    let mut load = stage.load(&one.peer, CONNECTIONS);
    load.until = Until::Time(if stage.settings.quick { QUICK } else { TIME });
    load.warm_up = Duration::ZERO;
    load.remember = true;
    let stop = Arc::new(AtomicBool::new(false));
    let changes = tokio::spawn(change_one(api, seed, Arc::clone(&stop)));
    let outcome = load.run().await?;
    stop.store(true, Ordering::Relaxed);
    let tags = changes.await.context("the task that changes one pin panicked")??;
    pin(&mut Connection::open(api, BUFFER).await?, seed, LAST, "last").await?;

    let mut latency = Latencies::default();
    let mut wrong = 0;
    let mut cuts = 0;
    while let Some(seen) = readers.join_next().await {
        let seen = seen.context("a reader panicked")??;
        latency.merge(&seen.latency);
        cuts += seen.cuts;
        let missed = outcome
            .acked
            .iter()
            .filter(|index| !seen.pins.contains_key(&cids::digest(seed, **index)))
            .count();
        let others = u64::from(seen.tags != tags);
        if seen.wrong + others > 0 || missed > 0 {
            results.note(
                side,
                &format!(
                    "a reader missed {missed} pins and saw {} events twice or out of order; it saw the changes of one pin {}",
                    seen.wrong,
                    if others == 0 { "correctly" } else { "wrongly" }
                ),
            );
        }
        wrong += seen.wrong + others + missed as u64;
    }
    results.record(side, Figure::EventRate, outcome.rate());
    results.record(side, Figure::EventP99, latency.quantile_ms(0.99));
    results.record(side, Figure::EventWrong, wrong as f64);
    results.note(
        side,
        &format!(
            "{READERS} readers, cut off {cuts} times, {} events read; p50 {:.1}, max {:.0} ms; one pin changed {} times; {}",
            latency.len(),
            latency.quantile_ms(0.5),
            latency.max_ms(),
            tags.len(),
            outcome.describe()
        ),
    );
    one.daemon.stop().await
}

/// Index of the pin that `change_one` keeps updating.
const CHANGED: u64 = u64::MAX - 1;
/// The index of a sentinel pin that is added last. Clients stop reading the event stream when they see it.
const LAST: u64 = u64::MAX;

/// Updates pin [`CHANGED`] until `stop` is set, and returns its successive entity tags.
async fn change_one(api: SocketAddr, seed: u64, stop: Arc<AtomicBool>) -> Result<Vec<String>> {
    let mut connection = Connection::open(api, BUFFER).await?;
    let mut tags = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        tags.push(pin(&mut connection, seed, CHANGED, &format!("change-{}", tags.len())).await?);
    }
    Ok(tags)
}

/// Pins the generated CID with this `index`, and returns the pin's ETag without quotes.
async fn pin(connection: &mut Connection, seed: u64, index: u64, name: &str) -> Result<String> {
    let path = format!("/pins/ipfs/{}?name={name}", cids::as_str(&cids::text(seed, index)));
    connection.fetch_ok(&post(&path)).await?;
    let tag = connection.take_etag().context("a pin without a tag")?;
    Ok(tag.trim_matches('"').to_owned())
}

/// A reader's record of the events that it has received.
#[derive(Debug, Default)]
struct Seen {
    /// For each pin, whether its `pinned` event has been followed by a status event.
    pins: HashMap<[u8; 32], bool>,
    /// The CID digest of the pin with index [`CHANGED`].
    changed: [u8; 32],
    /// The entity tags in the events of pin [`CHANGED`], in order.
    tags: Vec<String>,
    /// The CID digest of the sentinel pin, [`LAST`].
    last: [u8; 32],
    wrong: u64,
    cuts: u64,
    latency: Latencies,
    cursor: Option<String>,
}

impl Seen {
    /// Checks and records one line of the event stream. Returns `true` on the `pinned` event of the sentinel pin
    /// [`LAST`], which tells the client to stop reading.
    fn take(&mut self, line: &[u8]) -> Result<bool> {
        let event: Event =
            serde_json::from_slice(line).with_context(|| String::from_utf8_lossy(line).into_owned())?;
        self.cursor = Some(event.cursor);
        let Some(digest) = event.cid.as_ref().and_then(|cid| cids::parse(cid.as_str().as_bytes())) else {
            return Ok(false);
        };
        let written = Duration::new(
            u64::try_from(event.time.unix_seconds()).unwrap_or_default(),
            event.time.subsec_nanos(),
        );
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.latency.record(now.saturating_sub(written));
        let is_pinned = event.kind == "pinned";
        if digest == self.changed {
            self.tags.extend(event.etag);
        } else if digest == self.last {
            return Ok(is_pinned);
        } else if is_pinned {
            self.wrong += u64::from(self.pins.insert(digest, false).is_some());
        } else {
            // A status event must not precede the pin's `pinned` event.
            self.wrong += u64::from(self.pins.insert(digest, true).is_none());
        }
        Ok(false)
    }
}

/// Reads all events, starting with the oldest, and reconnects at random intervals.
async fn read_all(api: SocketAddr, seen: &mut Seen, dice: &mut Dice) -> Result<()> {
    loop {
        let (least, most) = CUT_OFF;
        let end = Instant::now() + Duration::from_millis(least + dice.below(most - least));
        if read_until(api, seen, end).await? {
            return Ok(());
        }
        seen.cuts += 1;
    }
}

/// Reads events on one connection. Returns `true` after the last event, or `false` at the deadline `end`.
async fn read_until(api: SocketAddr, seen: &mut Seen, end: Instant) -> Result<bool> {
    let mut connection = Connection::open(api, BUFFER).await?;
    let cursor = seen.cursor.as_deref().unwrap_or("oldest");
    let status = connection.send(&get(&format!("/events?cursor={cursor}"))).await?;
    if status != 200 {
        bail!("GET /events?cursor={cursor}: status {status}");
    }
    let mut rest = Vec::new();
    while let Ok(piece) = tokio::time::timeout_at(end, connection.piece()).await {
        let piece = piece?.context("the events ended")?;
        rest.extend_from_slice(connection.bytes(piece));
        let mut taken = 0;
        while let Some(length) = memchr::memchr(b'\n', &rest[taken..]) {
            if seen.take(&rest[taken..taken + length])? {
                return Ok(true);
            }
            taken += length + 1;
        }
        rest.drain(..taken);
    }
    Ok(false)
}
