//! Measures the CPU time that all peers of a cluster together spend on a pin, from its request until they are idle.

use crate::{
    cluster::{Blocks, Cluster, stop},
    figures::{Figure, Results},
    procfs,
    stage::{RunningPeer, Stage, until_idle},
};
use anyhow::{Context, Result, ensure};

/// For each cluster size: the figures for 1 and 16 connections.
const CLUSTERS: [(usize, [Figure; 2]); 3] = [
    (1, [Figure::Cpu1Of1, Figure::Cpu1Of16]),
    (3, [Figure::Cpu3Of1, Figure::Cpu3Of16]),
    (5, [Figure::Cpu5Of1, Figure::Cpu5Of16]),
];

pub(super) async fn run(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    for count in &stage.settings.agreeing {
        let (_, figures) = CLUSTERS
            .into_iter()
            .find(|(known, _)| known == count)
            .with_context(|| format!("--agreeing {count}: only 1, 3 and 5 peers are possible"))?;
        let mut peers = Cluster::new(stage, Blocks::AsSet)?.start(*count, stage.settings.delay).await?;
        let mut first = 0;
        let mut before = used_until_idle(&mut peers).await?;
        for (connections, figure) in [1, 16].into_iter().zip(figures) {
            let mut load = stage.load(&peers[0].peer, connections);
            load.first = first;
            let outcome = load.run().await?;
            ensure!(outcome.errors == 0, "pins failed: {}", outcome.describe());
            let after = used_until_idle(&mut peers).await?;
            for one in &peers {
                let pinned = one.stub.calls("pin/add").await?;
                ensure!(pinned >= outcome.next, "a peer is idle with {pinned} of {} pins", outcome.next);
            }
            let sent = (outcome.next - first) as f64;
            let each: Vec<f64> =
                after.iter().zip(&before).map(|(to, from)| (to - from) / sent * 1e6).collect();
            results.record(side, figure, each.iter().sum());
            results.note(side, &format!("{:.0} pins a second; µs peer by peer: {each:.0?}", outcome.rate()));
            first = outcome.next;
            before = after;
        }
        stop(peers).await?;
    }
    Ok(())
}

/// Waits until all peers are idle, and returns the CPU seconds that each has used since its start.
async fn used_until_idle(peers: &mut [RunningPeer]) -> Result<Vec<f64>> {
    futures_util::future::try_join_all(peers.iter_mut().map(|one| until_idle(&mut one.daemon))).await?;
    peers.iter().map(|one| procfs::cpu_seconds(one.daemon.id())).collect()
}
