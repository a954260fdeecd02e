//! Times a cluster-wide status listing of all pins in a three-peer cluster.

use super::arrival;
use crate::{
    cluster::{BATCH, Blocks, Cluster, stop},
    figures::{Figure, Results},
    procfs,
    stage::{Stage, settle},
    statistics::median,
    stream::lines,
};
use anyhow::{Result, bail};
use std::time::Duration;

const PEERS: usize = 3;
const CONNECTIONS: usize = 256;
const LIMIT: Duration = Duration::from_secs(900);
const REPEATS: usize = 3;

pub(super) async fn run(stage: &Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let settings = stage.settings;
    let count = settings.held();
    let cluster = Cluster::new(stage, Blocks::Batched)?;
    let mut peers = cluster.start(PEERS, settings.drain_delay).await?;
    arrival::fill(stage, &mut peers[0], count, CONNECTIONS).await?;
    for one in &mut peers {
        arrival::watch(&mut one.daemon, one.peer.api(), settings.seed, count).await?;
        settle(&mut one.daemon).await?;
        one.stub.set_delay(settings.delay).await?;
    }
    tokio::time::sleep(settings.rest()).await;
    let first = &mut peers[0];
    first.daemon.check_alive()?;
    let id = first.daemon.id();
    let idle = procfs::rss_mib(id)?;
    procfs::reset_peak(id)?;
    let mut firsts = Vec::new();
    let mut totals = Vec::new();
    for _ in 0..REPEATS {
        let mut whole = 0;
        let mut other = None;
        let timing = lines(first.peer.api(), "/pins", LIMIT, |line| {
            let pinned = memchr::memmem::find_iter(line, b"\"status\":\"pinned\"").count();
            if pinned == PEERS {
                whole += 1;
            } else {
                other.get_or_insert_with(|| String::from_utf8_lossy(line).into_owned());
            }
        })
        .await?;
        if (timing.lines, whole) != (count, count) {
            bail!(
                "GET /pins named {} of {count} pins, {whole} of them pinned on all peers; the first that is not: {}",
                timing.lines,
                other.unwrap_or_default()
            );
        }
        firsts.push(timing.first_byte.as_secs_f64() * 1e3);
        totals.push(timing.total.as_secs_f64());
    }
    let peak = procfs::peak_mib(id)?;
    results.record(side, Figure::Statuses3First, median(&firsts)?);
    results.record(side, Figure::Statuses3Total, median(&totals)?);
    results.record(side, Figure::Statuses3Rss, peak);
    results.note(
        side,
        &format!(
            "GET /pins of {count} pins on {PEERS} peers, up to {BATCH} in a block, {REPEATS} times: RSS of the asked peer \
             {idle:.0} MiB before, peak {peak:.0} MiB"
        ),
    );
    stop(peers).await
}
