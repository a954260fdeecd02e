//! Benchmarks of a peer without pins.

use crate::{
    control::Server,
    figures::{Figure, Results},
    peer::Peer,
    procfs,
    stage::Stage,
    statistics::median,
};
use anyhow::{Context, Result};
use cluster_testkit::cids;
use std::time::Instant;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    // Use a stub without delay: each `id` request calls the IPFS daemon, whose latency must not be measured.
    let stub = Server::stub(0.0)?;
    let nobody = cids::text(u64::MAX, 0);
    let mut inits = Vec::new();
    let mut firsts = Vec::new();
    let mut ids = Vec::new();
    let mut last = None;
    for _ in 0..stage.settings.repeats() {
        let (peer, init) = Peer::create(stage.suite, stub.address(), stage.settings, &[]).await?;
        inits.push(init.as_secs_f64() * 1e3);
        // Time the second start: the first one also creates the store.
        peer.start_and_wait().await?.stop().await?;
        let mut daemon = peer.start()?;
        firsts.push(daemon.first_answer(&nobody, 404).await?.as_secs_f64() * 1e3);
        last = Some((daemon, peer));
    }
    let (mut daemon, peer) = last.context("nothing was repeated")?;
    tokio::time::sleep(stage.settings.rest()).await;
    daemon.check_alive()?;
    let rss = procfs::rss_mib(daemon.id())?;
    let pss = procfs::pss_mib(daemon.id())?;
    for _ in 0..2 * stage.settings.repeats() {
        let began = Instant::now();
        peer.ctl(&["id"]).await?;
        ids.push(began.elapsed().as_secs_f64() * 1e3);
    }
    for (figure, values) in [(Figure::Init, &inits), (Figure::EmptyFirst, &firsts), (Figure::CtlId, &ids)] {
        results.record(side, figure, median(values)?);
    }
    results.record(side, Figure::EmptyRss, rss);
    results.note(side, &format!("empty: idle PSS {pss:.1} MiB; medians of {} runs", inits.len()));
    daemon.stop().await
}
