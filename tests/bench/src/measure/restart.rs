//! Measures the time from daemon startup to the first correct response, with a large pinset.

use crate::{
    figures::{Figure, Results},
    load::{Load, Until},
    procfs,
    stage::{Stage, settle},
    statistics::median,
};
use anyhow::Result;
use cluster_testkit::cids;
use std::time::Duration;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let settings = stage.settings;
    let (mut daemon, large) = stage.start_large(results).await?;
    let wanted = cids::text(settings.seed, large.count / 2);
    tokio::time::sleep(settings.rest()).await;
    daemon.check_alive()?;
    results.record(side, Figure::IdleRss, procfs::rss_mib(daemon.id())?);
    results.note(side, &format!("{} pins: idle PSS {:.0} MiB", large.count, procfs::pss_mib(daemon.id())?));

    let mut stops = Vec::new();
    for _ in 0..settings.slow_repeats() {
        // Let the daemon become idle first: this figure measures startup after a clean shutdown.
        settle(&mut daemon).await?;
        daemon.stop().await?;
        daemon = large.peer.start()?;
        stops.push(daemon.first_answer(&wanted, 200).await?.as_secs_f64());
    }
    results.record(side, Figure::RestartStop, median(&stops)?);

    let mut kills = Vec::new();
    for round in 0..settings.slow_repeats() as u64 {
        let mut load = Load::new(settings, large.peer.api(), 16);
        // Use a different seed, so that later benchmarks can still generate unused CIDs from the main seed.
        load.seed = settings.seed.wrapping_add(1_000_000 + round);
        load.until = Until::Time(Duration::from_secs(600));
        let running = load.start().await?;
        tokio::time::sleep(Duration::from_secs(2)).await;
        daemon.kill().await?;
        running.finish().await?;
        daemon = large.peer.start()?;
        kills.push(daemon.first_answer(&wanted, 200).await?.as_secs_f64());
    }
    results.record(side, Figure::RestartKill, median(&kills)?);
    results.note(side, &format!("restarts, s: after stops {stops:.3?}, after kills under load {kills:.3?}"));
    settle(&mut daemon).await?;
    daemon.stop().await
}
