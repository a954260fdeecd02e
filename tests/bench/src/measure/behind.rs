//! Measures how long a Raft voter takes to catch up on pins that were added while it was down, including when it is
//! killed repeatedly during the catch-up.

use crate::{
    cluster::{Blocks, Cluster, stop},
    connection::{Connection, get},
    figures::{Figure, Results},
    peer::Daemon,
    procfs,
    settings::Consensus,
    stage::{RunningPeer, Stage, settle},
};
use anyhow::{Context, Result, bail};
use cluster_testkit::{cids, dice::Dice};
use std::{
    net::SocketAddr,
    ops::Range,
    time::{Duration, Instant},
};

const PEERS: usize = 3;
/// Timeout for the restarted voter to receive all pins.
const LIMIT: Duration = Duration::from_secs(1_800);
/// Interval for polling the voter for the sampled pins.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Number of pins to poll for, spread evenly over the pins that the voter missed.
const SAMPLE: u64 = 64;
const BUFFER: usize = 16 * 1024;

pub(super) async fn run(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    if stage.settings.consensus != Consensus::Raft {
        bail!("the measure `behind` needs --consensus raft");
    }
    let side = stage.suite.side;
    let count = stage.settings.pins();
    let cluster = Cluster::new(stage, Blocks::AsSet)?;
    let mut peers = cluster.start(PEERS, stage.settings.drain_delay).await?;

    let RunningPeer { daemon, peer, stub } = peers.pop().context("no peer")?;
    daemon.stop().await.context("stopping the voter")?;
    fill(stage, results, &mut peers, 0..count).await?;
    let mut daemon = peer.start()?;
    let mut half = 0;
    until_all(&mut daemon, peer.api(), stage, 0..count, LIMIT, &mut half)
        .await?
        .context("the voter did not catch up in time")?;
    let uninterrupted = daemon.age();
    results.record(side, Figure::BehindAll, uninterrupted.as_secs_f64());
    results.note(
        side,
        &format!(
            "a voter caught up with {count} pins: {:.1} s of its CPU time, RSS peak {:.0} MiB",
            procfs::cpu_seconds(daemon.id())?,
            procfs::peak_mib(daemon.id())?
        ),
    );
    settle(&mut daemon).await?;
    daemon.stop().await.context("stopping the voter after it caught up")?;

    fill(stage, results, &mut peers, count..2 * count).await?;
    let mut dice = Dice::new(stage.settings.seed);
    let mut kills = 0;
    let mut running = Duration::ZERO;
    let last;
    let daemon = loop {
        let mut daemon = peer.start()?;
        let life = if kills < stage.settings.kills() {
            uninterrupted.mul_f64(0.05 + dice.below(1000) as f64 / 1000.0 * 0.55)
        } else {
            LIMIT
        };
        let all = until_all(&mut daemon, peer.api(), stage, count..2 * count, life, &mut half).await?;
        let age = daemon.age();
        running += age;
        if all.is_some() {
            last = age;
            break daemon;
        }
        kills += 1;
        daemon.kill().await?;
    };
    results.record(side, Figure::BehindKilled, running.as_secs_f64());
    results.record(side, Figure::BehindHalf, half as f64);
    results.note(
        side,
        &format!(
            "killed {kills} times while it fetched {count} more pins; the last run, from its start until it had all: {:.1} s",
            last.as_secs_f64()
        ),
    );
    peers.push(RunningPeer { daemon, peer, stub });
    stop(peers).await
}

/// Adds pins to the cluster while one voter is down, and waits until the running peers are idle.
async fn fill(
    stage: &Stage<'_>,
    results: &mut Results,
    peers: &mut [RunningPeer],
    pins: Range<u64>,
) -> Result<()> {
    let outcome = stage.load(&peers[0].peer, 256).fill(pins).await?;
    results.note(stage.suite.side, &format!("one of {PEERS} voters stopped: {}", outcome.describe()));
    for one in peers {
        settle(&mut one.daemon).await?;
    }
    Ok(())
}

/// Waits until the voter has all sampled pins; returns `None` if `limit` elapses first. Reads the newest pin first, and
/// increments `half` for each pin that is missing although a newer one was found. Such a gap means that the voter
/// served reads from a partly installed pinset.
async fn until_all(
    daemon: &mut Daemon,
    api: SocketAddr,
    stage: &Stage<'_>,
    pins: Range<u64>,
    limit: Duration,
    half: &mut u64,
) -> Result<Option<()>> {
    let began = Instant::now();
    let size = SAMPLE.min(pins.end - pins.start);
    let step = (pins.end - pins.start) / size;
    while began.elapsed() < limit {
        daemon.check_alive()?;
        let Ok(mut connection) = Connection::open(api, BUFFER).await else {
            tokio::time::sleep(POLL_INTERVAL).await;
            continue;
        };
        let mut found = 0;
        for number in 0..size {
            let cid = cids::text(stage.settings.seed, pins.end - 1 - number * step);
            let path = format!("/allocations/{}", cids::as_str(&cid));
            match connection.exchange(&get(&path)).await? {
                200 => found += 1,
                404 => *half += u64::from(found > 0),
                // The peer refuses reads while its pinset is incomplete.
                503 => break,
                status => bail!("GET {path}: status {status}"),
            }
        }
        if found == size {
            return Ok(Some(()));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(None)
}
