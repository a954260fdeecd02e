//! Measures acknowledged pins per second on one peer of a cluster, and the bytes that each peer writes per pin.

use crate::{
    cluster::{Blocks, Cluster, stop},
    figures::{Figure, Results},
    procfs,
    stage::{RunningPeer, Stage, settle},
    sync_probe,
};
use anyhow::{Context, Result, bail};
use std::time::Duration;

/// How long to measure the disk's sync rate before and after each load run.
const PROBE: Duration = Duration::from_secs(1);

/// For each cluster size: the figures for the pin rate with 1, 16 and 256 connections, and for the bytes written.
const CLUSTERS: [(usize, [Figure; 3], Figure); 3] = [
    (1, [Figure::Agreed1Of1, Figure::Agreed1Of16, Figure::Agreed1Of256], Figure::Agreed1Written),
    (3, [Figure::Agreed3Of1, Figure::Agreed3Of16, Figure::Agreed3Of256], Figure::Agreed3Written),
    (5, [Figure::Agreed5Of1, Figure::Agreed5Of16, Figure::Agreed5Of256], Figure::Agreed5Written),
];

pub(super) async fn run(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let mut errors = 0;
    let counts = &stage.settings.agreeing;
    if let Some(other) = counts.iter().find(|count| CLUSTERS.iter().all(|(known, ..)| known != *count)) {
        bail!("--agreeing {other}: only 1, 3 and 5 peers are possible");
    }
    for (count, rates, written) in CLUSTERS.into_iter().filter(|(count, ..)| counts.contains(count)) {
        let cluster = Cluster::new(stage, Blocks::AsSet)?;
        let mut peers = cluster.start(count, stage.settings.delay).await?;
        let mut first = 0;
        for (connections, rate) in [1, 16, 256].into_iter().zip(rates) {
            for one in &mut peers {
                settle(&mut one.daemon).await?;
            }
            let (sent, bytes, failed) = load(stage, results, &mut peers, (connections, first), rate).await?;
            first += sent;
            errors += failed;
            let per_pin = bytes as f64 / count as f64 / sent as f64;
            if connections == 1 {
                results.record(stage.suite.side, written, per_pin);
            }
            results.note(
                stage.suite.side,
                &format!("{count} peer(s), c = {connections}: {per_pin:.0} B written per peer and pin"),
            );
        }
        stop(peers).await?;
    }
    results.record(stage.suite.side, Figure::AgreedErrors, errors as f64);
    Ok(())
}

/// Sends pins to the first peer. Returns the number of pins, the bytes written by all peers, and the error count.
async fn load(
    stage: &Stage<'_>,
    results: &mut Results,
    peers: &mut [RunningPeer],
    (connections, first): (usize, u64),
    rate: Figure,
) -> Result<(u64, u64, u64)> {
    let side = stage.suite.side;
    let mut load = stage.load(&peers[0].peer, connections);
    load.first = first;
    results.probed(sync_probe::probe(stage.settings, PROBE)?);
    let (bytes, cpu) = used(peers)?;
    let outcome = load.run().await?;
    let (bytes_after, cpu_after) = used(peers)?;
    results.probed(sync_probe::probe(stage.settings, PROBE)?);
    let sent = outcome.next - first;
    results.note(side, &format!("{} peer(s), c = {connections}: {}", peers.len(), outcome.describe()));
    let cpu: Vec<String> = cpu_after
        .iter()
        .zip(&cpu)
        .map(|(after, before)| format!("{:.0}", (after - before) / sent as f64 * 1e6))
        .collect();
    results.note(side, &format!("µs of CPU time a pin, peer by peer: {}", cpu.join(", ")));
    results.record(side, rate, outcome.rate());
    for one in peers {
        one.daemon.check_alive().context("after the load")?;
    }
    Ok((sent, bytes_after - bytes, outcome.errors))
}

/// Returns the total bytes that the peers have written to disk, and each peer's CPU time in seconds.
fn used(peers: &[RunningPeer]) -> Result<(u64, Vec<f64>)> {
    let mut bytes = 0;
    let mut cpu = Vec::new();
    for one in peers {
        bytes += procfs::write_bytes(one.daemon.id())?;
        cpu.push(procfs::cpu_seconds(one.daemon.id())?);
    }
    Ok((bytes, cpu))
}
