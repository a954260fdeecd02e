//! Measures how long a newly joined peer takes to receive the first pin, and all pins.

use super::arrival::{self, Arrival};
use crate::{
    cluster::{BATCH, Blocks, Cluster},
    figures::{Figure, Results},
    peer::Peer,
    procfs,
    stage::{Stage, settle},
    statistics::median,
};
use anyhow::{Context, Result};

/// The pinset that the joining peer fetches, and the figures under which the results are recorded.
struct Task {
    blocks: Blocks,
    connections: usize,
    count: u64,
    first: Figure,
    all: Figure,
}

/// Measures how fast a new peer syncs a pinset that is stored in a few large DAG blocks.
pub(super) async fn batched(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let task = Task {
        blocks: Blocks::Batched,
        connections: 256,
        count: stage.settings.held(),
        first: Figure::NewcomerFirst,
        all: Figure::NewcomerAll,
    };
    results.note(stage.suite.side, &format!("{} pins, up to {BATCH} in a block", task.count));
    run(stage, results, &task).await
}

/// Measures how fast a new peer syncs a pinset that is stored in a long chain of small DAG blocks.
pub(super) async fn chained(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let task = Task {
        blocks: Blocks::AsSet,
        // Use a single connection, because concurrent pins may end up in the same block.
        connections: 1,
        count: stage.settings.chained(),
        first: Figure::ChainFirst,
        all: Figure::ChainAll,
    };
    run(stage, results, &task).await
}

/// Measures how fast a new peer syncs the large pinset.
pub(super) async fn large(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let (seconds, peak) = join_large(stage, results).await?;
    results.record(stage.suite.side, Figure::SyncAll, seconds);
    results.record(stage.suite.side, Figure::SyncRss, peak);
    Ok(())
}

/// Returns the seconds that a new peer takes for the large pinset, and its peak memory in MiB.
pub(super) async fn join_large(stage: &mut Stage<'_>, results: &mut Results) -> Result<(f64, f64)> {
    let side = stage.suite.side;
    let (daemon, _) = stage.start_large(results).await?;
    daemon.stop().await?;
    let mut large = stage.large.take().context("no large pinset")?;
    let cluster = Cluster::new(stage, Blocks::AsSet)?;
    cluster.admit(&mut large.peer);
    let holder = large.peer.start_with_pins(stage.settings.seed).await?;
    let (arrival, cpu, peak) = newcomer(&cluster, stage, &large.peer, large.count).await?;
    let listed = arrival.all.as_secs_f64();
    results.note(
        side,
        &format!("it had listed all {} pins after {listed:.1} s, with {cpu:.1} s of CPU", large.count),
    );
    holder.stop().await?;
    stage.large = Some(large);
    Ok((arrival.sample.as_secs_f64(), peak))
}

async fn run(stage: &Stage<'_>, results: &mut Results, task: &Task) -> Result<()> {
    let side = stage.suite.side;
    let settings = stage.settings;
    let cluster = Cluster::new(stage, task.blocks)?;
    let mut holder = arrival::holder(stage, &cluster, task.count, task.connections).await?;

    let mut arrivals = Vec::new();
    for _ in 0..settings.newcomers() {
        settle(&mut holder.daemon).await?;
        let cpu = procfs::cpu_seconds(holder.daemon.id())?;
        let (arrival, own_cpu, peak) = newcomer(&cluster, stage, &holder.peer, task.count).await?;
        let cpu = procfs::cpu_seconds(holder.daemon.id())? - cpu;
        holder.daemon.check_alive()?;
        results.note(
            side,
            &format!(
                "{} pins: first after {:.2} s, a sample of them after {:.2} s, the end of a listing of all after {:.2} s; \
                 newcomer {own_cpu:.1} s of CPU, RSS peak {peak:.0} MiB; holder {cpu:.1} s of CPU",
                task.count,
                arrival.first.as_secs_f64(),
                arrival.sample.as_secs_f64(),
                arrival.all.as_secs_f64(),
            ),
        );
        arrivals.push(arrival);
    }
    for (figure, age) in [(task.first, (|a| a.first) as fn(&Arrival) -> _), (task.all, |a| a.all)] {
        let ages: Vec<f64> = arrivals.iter().map(|arrival| age(arrival).as_secs_f64()).collect();
        results.record(side, figure, median(&ages)?);
    }
    holder.daemon.stop().await
}

/// Starts a new peer that joins `holder`. Returns the arrival times of the pins, the peer's CPU time in seconds, and
/// its peak memory in MiB.
async fn newcomer(
    cluster: &Cluster<'_>,
    stage: &Stage<'_>,
    holder: &Peer,
    count: u64,
) -> Result<(Arrival, f64, f64)> {
    // Keep the stub IPFS daemon alive as long as the peer.
    let (peer, _stub) = cluster.peer(&[holder], stage.settings.delay).await?;
    let mut daemon = peer.start()?;
    let arrival = arrival::watch(&mut daemon, peer.api(), stage.settings.seed, count).await?;
    let cpu = procfs::cpu_seconds(daemon.id())?;
    let peak = procfs::peak_mib(daemon.id())?;
    daemon.kill().await?;
    Ok((arrival, cpu, peak))
}
