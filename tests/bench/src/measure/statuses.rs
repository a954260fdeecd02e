//! Streams the status of every pin of the large pinset.

use crate::{
    figures::{Figure, Results},
    procfs,
    stage::Stage,
    statistics::median,
    stream::lines,
};
use anyhow::{Result, bail};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(900);
const REPEATS: usize = 3;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let rest = stage.settings.rest();
    let (mut daemon, large) = stage.start_large(results).await?;
    tokio::time::sleep(rest).await;
    daemon.check_alive()?;
    let idle = procfs::rss_mib(daemon.id())?;
    let mut peak: f64 = 0.0;
    for (path, figure) in [
        ("/pins?local=true", Some(Figure::StatusCpu)),
        ("/pins?local=true&filter=pinned", Some(Figure::StatusFilterCpu)),
        ("/pins", None),
    ] {
        let mut firsts = Vec::new();
        let mut totals = Vec::new();
        let cpu = procfs::cpu_seconds(daemon.id())?;
        for _ in 0..REPEATS {
            procfs::reset_peak(daemon.id())?;
            let timing = lines(large.peer.api(), path, LIMIT, |_| ()).await?;
            if timing.lines != large.count {
                bail!("GET {path} named {} of {} pins", timing.lines, large.count);
            }
            firsts.push(timing.first_byte.as_secs_f64() * 1e3);
            totals.push(timing.total.as_secs_f64());
            peak = peak.max(procfs::peak_mib(daemon.id())? - idle);
        }
        let cpu = (procfs::cpu_seconds(daemon.id())? - cpu) / (REPEATS as u64 * large.count) as f64;
        if let Some(figure) = figure {
            results.record(side, figure, cpu * 1e6);
        }
        let first = median(&firsts)?;
        let total = median(&totals)?;
        if figure == Some(Figure::StatusCpu) {
            results.record(side, Figure::StatusFirst, first);
            results.record(side, Figure::StatusTotal, total);
            results.record(side, Figure::StatusPeak, peak);
        } else {
            results.note(
                side,
                &format!("GET {path}: first byte {first:.1} ms, total {total:.2} s, peak {peak:.0} MiB over idle {idle:.0} MiB"),
            );
        }
    }
    daemon.stop().await
}
