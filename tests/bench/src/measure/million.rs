//! Loads the large pinset with one request for each pin, and measures the memory and disk space that this takes.

use crate::{
    figures::{Figure, Results},
    procfs::{self, PssWatch},
    stage::{Large, Stage, settle},
};
use anyhow::{Result, bail};
use std::time::{Duration, Instant};

/// Compaction is assumed to be finished once the peer has not written to disk for this long.
const QUIET: Duration = Duration::from_secs(5);
const QUIET_LIMIT: Duration = Duration::from_secs(1800);

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let count = stage.settings.pins();
    let mut one = stage.fresh().await?;
    let pid = one.daemon.id();
    let empty = procfs::disk_bytes(&one.peer.data())?;
    let before = procfs::write_bytes(pid)?;
    let pss = PssWatch::start(pid);
    let outcome = stage.load(&one.peer, 256).of_pins(0..count).run().await?;
    results.note(side, &format!("{count} pins at c = 256: {}", outcome.describe()));
    results.record(side, Figure::MillionRate, outcome.rate());
    results.record(side, Figure::MillionRss, procfs::peak_mib(pid)?);
    results.note(side, &format!("{count} pins at c = 256: PSS peak {:.0} MiB", pss.peak_mib()));
    drop(pss);
    let loaded = procfs::write_bytes(pid)? - before;

    one.stub.set_delay(stage.settings.drain_delay).await?;
    settle(&mut one.daemon).await?;
    let written = quiet(pid).await? - before;
    let per_pin = |bytes: u64| bytes as f64 / count as f64;
    results.record(side, Figure::WrittenPerPin, per_pin(written));
    results.record(
        side,
        Figure::AtRestPerPin,
        per_pin(procfs::disk_bytes(&one.peer.data())?.saturating_sub(empty)),
    );
    results.note(side, &format!("{:.0} B a pin were written when the load ended", per_pin(loaded)));
    one.stub.set_delay(stage.settings.delay).await?;
    one.daemon.stop().await?;
    results.note(
        side,
        &format!(
            "{:.0} B a pin at rest after an orderly stop",
            per_pin(procfs::disk_bytes(&one.peer.data())?.saturating_sub(empty))
        ),
    );
    if outcome.latency.len() != count {
        bail!("not all pins were acknowledged: {}", outcome.describe());
    }
    stage.large = Some(Large { peer: one.peer, stub: one.stub, count, settled: true });
    Ok(())
}

async fn quiet(pid: u32) -> Result<u64> {
    let began = Instant::now();
    let mut last = procfs::write_bytes(pid)?;
    let mut changed = Instant::now();
    while changed.elapsed() < QUIET {
        if began.elapsed() > QUIET_LIMIT {
            bail!(
                "timed out after {} s waiting for {} s without a write",
                QUIET_LIMIT.as_secs(),
                QUIET.as_secs()
            );
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
        let now = procfs::write_bytes(pid)?;
        if now != last {
            last = now;
            changed = Instant::now();
        }
    }
    Ok(last)
}
