//! Measures how fast new peers, ours and Go's in turn, fetch the history of the same Go peer. Timing starts when the
//! first pin arrives.

use super::arrival;
use crate::{
    cluster::{Blocks, Cluster},
    figures::{Figure, Results},
    peer::{Daemon, Peer},
    procfs,
    stage::{RunningPeer, Stage, settle},
    statistics::median,
    suite::{Side, Suite},
};
use anyhow::{Context, Result, bail};
use cluster_testkit::dice::Dice;
use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
    time::{Duration, Instant},
};

/// Timeout for a joining peer to receive all pins. It is several times as long as a Go peer needs.
const ARRIVAL_LIMIT: Duration = Duration::from_secs(300);
/// Maximum number of attempts with a new Go peer, because Go peers sometimes stall while syncing.
const TRIES: u32 = 4;
/// Interval at which peers announce their heads again.
const REBROADCAST: &str = "10s";
/// Timeout for a joining peer to fetch all pins while it is repeatedly killed.
const WALK_LIMIT: Duration = Duration::from_secs(1_800);
/// Interval for polling the joining peer's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The shape of the DAG to fetch, and the figures under which the results are recorded.
struct Task {
    blocks: Blocks,
    /// Number of connections that add the pins. One connection produces a chain of blocks; many produce a wide DAG of
    /// concurrent blocks.
    connections: usize,
    count: u64,
    rate: Figure,
    ratio: Figure,
    /// The sync rate of a new Go peer fetching from our peer, divided by its rate when fetching from a Go peer.
    serving: Figure,
}

/// Measures syncing three DAGs: a batched one, a wide one and a chain. This covers both implementations at once, so it
/// runs only during the Go suite's pass.
pub(super) async fn run(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let Some(ours) = stage.ours.filter(|_| stage.suite.side == Side::Go) else { return Ok(()) };
    let settings = stage.settings;
    let held = settings.held();
    let chained = settings.chained();
    for task in [
        Task {
            blocks: Blocks::Batched,
            connections: 256,
            count: held,
            rate: Figure::JoinBatchedRate,
            ratio: Figure::JoinBatchedRatio,
            serving: Figure::JoinBatchedServing,
        },
        Task {
            blocks: Blocks::AsSet,
            // With 256 connections, no joining Go peer ever finished syncing.
            connections: 64,
            count: held,
            rate: Figure::JoinWideRate,
            ratio: Figure::JoinWideRatio,
            serving: Figure::JoinWideServing,
        },
        Task {
            blocks: Blocks::AsSet,
            connections: 1,
            count: chained,
            rate: Figure::JoinChainRate,
            ratio: Figure::JoinChainRatio,
            serving: Figure::JoinChainServing,
        },
    ] {
        join(stage, ours, results, &task).await?;
    }
    Ok(())
}

async fn join(stage: &Stage<'_>, ours: &Suite, results: &mut Results, task: &Task) -> Result<()> {
    let cluster = cluster(stage, task.blocks)?;
    let mut holder = arrival::holder(stage, &cluster, task.count, task.connections).await?;
    let scene = Scene { stage, cluster, count: task.count };

    let mut rates: BTreeMap<Side, Vec<f64>> = BTreeMap::new();
    for _ in 0..stage.settings.newcomers() {
        for suite in [stage.suite, ours] {
            settle(&mut holder.daemon).await?;
            let (newcomer, rate) = scene.arrive(suite, &holder.peer, results).await?;
            rates.entry(suite.side).or_default().push(rate);
            newcomer.daemon.kill().await?;
            holder.daemon.check_alive()?;
        }
    }
    let of = |side| median(rates.get(&side).map_or(&[], Vec::as_slice));
    let go = of(Side::Go)?;
    let own = of(Side::Ours)?;
    results.record(Side::Go, task.rate, go);
    results.record(Side::Ours, task.rate, own);
    results.record(Side::Ours, task.ratio, own / go);

    // Compare serving speed: new Go peers sync alternately from the Go peer and from one of ours with the same pins.
    // Only one of these two sources runs at a time.
    let (other, _) = scene.arrive(ours, &holder.peer, results).await?;
    let RunningPeer { peer: own_peer, stub: _own_stub, daemon } = other;
    daemon.stop().await?;
    let RunningPeer { peer: go_peer, stub: _go_stub, daemon } = holder;
    daemon.stop().await?;
    let mut served: [Vec<f64>; 2] = Default::default();
    for _ in 0..stage.settings.newcomers() {
        for (peer, rates) in [&go_peer, &own_peer].into_iter().zip(&mut served) {
            let mut daemon = peer.start_with_pins(stage.settings.seed).await?;
            settle(&mut daemon).await?;
            let (newcomer, rate) = scene.arrive(stage.suite, peer, results).await?;
            rates.push(rate);
            newcomer.daemon.kill().await?;
            daemon.stop().await?;
        }
    }
    let [at_go, at_ours] = served.map(|rates| median(&rates));
    results.record(Side::Ours, task.serving, at_ours? / at_go?);
    Ok(())
}

/// The cluster that newcomers join, and how many pins it has.
struct Scene<'a> {
    stage: &'a Stage<'a>,
    cluster: Cluster<'a>,
    count: u64,
}

impl Scene<'_> {
    /// Starts a new peer that joins `holder`, and waits until it has all pins. Returns the peer and its rate in pins
    /// per second, timed from the first pin. A Go peer that stalls is replaced by a new one. If the last attempt stalls
    /// too, the rate is computed from the pins received before the timeout.
    async fn arrive(
        &self,
        suite: &Suite,
        holder: &Peer,
        results: &mut Results,
    ) -> Result<(RunningPeer, f64)> {
        let count = self.count;
        let mut left = TRIES;
        loop {
            let (peer, stub) = self.cluster.peer_of(suite, &[holder], self.stage.settings.delay).await?;
            let mut daemon = peer.start()?;
            let watched = arrival::watch(&mut daemon, peer.api(), self.stage.settings.seed, count);
            let Ok(arrival) = tokio::time::timeout(ARRIVAL_LIMIT, watched).await else {
                left -= 1;
                let had = listed(&daemon).await?;
                let waited = ARRIVAL_LIMIT.as_secs();
                results.note(suite.side, &format!("{had} of {count} pins after {waited} s, given up"));
                if suite.side == Side::Ours {
                    bail!("{count} pins did not come to a peer of {}", suite.side.title());
                }
                if left == 0 {
                    // The peer never finished, so estimate its rate from the pins received before the timeout.
                    return Ok((
                        RunningPeer { daemon, peer, stub },
                        had as f64 / ARRIVAL_LIMIT.as_secs_f64(),
                    ));
                }
                daemon.kill().await?;
                continue;
            };
            let arrival = arrival?;
            let rate = (count - 1) as f64 / (arrival.all - arrival.first).as_secs_f64();
            results.note(
                suite.side,
                &format!(
                    "{count} pins at a peer of {}: first after {:.2} s, all after {:.2} s, {rate:.0} a second; \
                     RSS peak {:.0} MiB, {:.1} s of CPU",
                    holder.side().title(),
                    arrival.first.as_secs_f64(),
                    arrival.all.as_secs_f64(),
                    procfs::peak_mib(daemon.id())?,
                    procfs::cpu_seconds(daemon.id())?,
                ),
            );
            return Ok((RunningPeer { daemon, peer, stub }, rate));
        }
    }
}

/// Creates a cluster with a short rebroadcast interval. A joining peer learns a Go peer's heads only from the next
/// rebroadcast.
fn cluster<'a>(stage: &'a Stage<'_>, blocks: Blocks) -> Result<Cluster<'a>> {
    let mut cluster = Cluster::new(stage, blocks)?;
    cluster.set("CLUSTER_CRDT_REBROADCASTINTERVAL", REBROADCAST.to_owned());
    Ok(cluster)
}

/// Repeatedly kills a new peer of ours while it fetches the pinset of a Go peer, then compares the exports of both.
/// Runs only during the Go suite's pass.
pub(super) async fn kills(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let Some(ours) = stage.ours.filter(|_| stage.suite.side == Side::Go) else { return Ok(()) };
    let settings = stage.settings;
    let count = settings.pins();
    let cluster = cluster(stage, Blocks::Batched)?;
    let holder = arrival::holder(stage, &cluster, count, 256).await?;
    let (peer, _stub) = cluster.peer_of(ours, &[&holder.peer], settings.delay).await?;

    // The average number of pins to fetch between kills, chosen to spread the kills over the whole sync.
    let step = count / u64::from(settings.kills() + 1);
    let mut dice = Dice::new(settings.seed);
    let mut kills = 0;
    let mut behind = 0;
    let mut known = 0;
    let began = Instant::now();
    let mut daemon = peer.start_and_wait().await?;
    while kills < settings.kills() {
        let more = known + 1 + dice.below(2 * step);
        let found = elements(&daemon).await?;
        behind += u64::from(found < known);
        known = found;
        while known < more.min(count) {
            if began.elapsed() > WALK_LIMIT {
                bail!("{known} of {count} pins came in {} s", WALK_LIMIT.as_secs());
            }
            daemon.check_alive()?;
            tokio::time::sleep(POLL_INTERVAL).await;
            known = elements(&daemon).await?;
        }
        if known == count {
            break;
        }
        daemon.kill().await?;
        kills += 1;
        results.note(Side::Ours, &format!("killed at {known} of {count} pins"));
        daemon = peer.start_and_wait().await?;
    }
    arrival::watch(&mut daemon, peer.api(), settings.seed, count).await?;
    results.note(
        Side::Ours,
        &format!("all {count} pins after {kills} kills and {:.1} s", began.elapsed().as_secs_f64()),
    );
    daemon.stop().await?;
    holder.daemon.stop().await?;
    results.record(Side::Ours, Figure::JoinKills, kills as f64);
    results.record(Side::Ours, Figure::JoinKillsBehind, behind as f64);
    let different = differences(&export(&holder.peer).await?, &export(&peer).await?);
    results.record(Side::Ours, Figure::JoinKillsDifferences, different as f64);
    Ok(())
}

/// Counts the pins that a peer lists.
async fn listed(daemon: &Daemon) -> Result<usize> {
    let (_, body) = daemon.fetch("/allocations", ARRIVAL_LIMIT).await?;
    Ok(memchr::memchr_iter(b'\n', &body).count())
}

/// Returns the number of CRDT elements that one of our peers reports at `/health/crdt`.
async fn elements(daemon: &Daemon) -> Result<u64> {
    let (status, body) = daemon.fetch("/health/crdt", WALK_LIMIT).await?;
    let health: serde_json::Value = serde_json::from_slice(&body)?;
    health["elements"].as_u64().with_context(|| format!("GET /health/crdt: status {status}: {health}"))
}

/// Exports a stopped peer's state and returns the lines, sorted.
async fn export(peer: &Peer) -> Result<Vec<Vec<u8>>> {
    let file = peer.scratch("export");
    peer.transfer("export", &file).await?;
    let mut exported: Vec<Vec<u8>> =
        BufReader::new(std::fs::File::open(&file)?).split(b'\n').collect::<std::io::Result<_>>()?;
    exported.sort_unstable();
    Ok(exported)
}

/// Counts the lines that appear in only one of two sorted lists. Duplicate lines are detected by comparing lengths.
fn differences(left: &[Vec<u8>], right: &[Vec<u8>]) -> usize {
    let missing = |from: &[Vec<u8>], other: &[Vec<u8>]| {
        from.iter().filter(|line| other.binary_search(line).is_err()).count()
    };
    missing(left, right) + missing(right, left) + left.len().abs_diff(right.len())
}

#[cfg(test)]
mod tests {
    use super::differences;

    #[test]
    fn every_line_that_only_one_side_has_is_counted() {
        let lines = |text: &str| text.bytes().map(|byte| vec![byte]).collect::<Vec<_>>();
        assert_eq!(differences(&lines("abc"), &lines("abc")), 0);
        assert_eq!(differences(&lines("abc"), &lines("abd")), 2);
        assert_eq!(differences(&lines("abcc"), &lines("abc")), 1);
    }
}
