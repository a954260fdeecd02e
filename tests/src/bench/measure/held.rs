//! Measures a peer's first start after importing pins that its IPFS daemon already has, as happens in a migration.

use crate::bench::control::Server;
use crate::bench::figures::{Figure, Results};
use crate::bench::import_file;
use crate::bench::peer::{Daemon, Peer};
use crate::bench::procfs;
use crate::bench::stage::{Stage, TRANSFER_LIMIT, queued};
use anyhow::{Context, Result, ensure};
use std::time::{Duration, Instant};

/// Timeout for the daemon to become idle.
const LIMIT: Duration = Duration::from_secs(600);
/// Time between two measurements of the CPU time.
const LOOK: Duration = Duration::from_millis(100);
/// The number of consecutive CPU samples in which the daemon must be idle.
const RESTFUL: u32 = 10;
/// The daemon counts as idle if it uses fewer CPU seconds than this between two samples.
const RESTING: f64 = 0.015;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let (settings, count) = (stage.settings, stage.settings.held());
    let stub = Server::stub(settings.delay)?;
    let (peer, _) = Peer::create(stage.suite, stub.address(), settings, &[]).await?;
    let file = peer.scratch("pins");
    import_file::write(&file, settings.seed, count)?;
    let name = file.to_str().context("the folder's name is not valid UTF-8")?;
    peer.run(&["state", "import", "-f", name], TRANSFER_LIMIT).await?;
    stub.preload(settings.seed, count).await?;

    let began = Instant::now();
    let mut daemon = peer.start()?;
    let rest = rest_of(&mut daemon, began).await?;
    results.record(side, Figure::Held, rest.as_secs_f64());
    let (adds, looks) = (stub.calls("pin/add").await?, stub.calls("pin/ls").await?);
    results.note(side, &format!("{count} pins that IPFS holds: {adds} pin/add and {looks} pin/ls calls"));
    daemon.stop().await
}

/// Returns the time from `began` until the daemon is idle: no queued pins and hardly any CPU use.
async fn rest_of(daemon: &mut Daemon, began: Instant) -> Result<Duration> {
    let (mut since, mut looks, mut before) = (began.elapsed(), 0, 0.0);
    loop {
        ensure!(
            began.elapsed() < LIMIT,
            "timed out after {} s waiting for the daemon to become idle",
            LIMIT.as_secs()
        );
        tokio::time::sleep(LOOK).await;
        daemon.check_alive()?;
        let used = procfs::cpu_seconds(daemon.id())?;
        if used - before > RESTING {
            (since, looks) = (began.elapsed(), 0);
        } else {
            looks += 1;
        }
        before = used;
        // Low CPU use is not enough: the daemon may still be starting. Also require its API to report an empty queue.
        if looks >= RESTFUL {
            if queued(daemon).await.is_ok_and(|queued| !queued) {
                return Ok(since);
            }
            (since, looks) = (began.elapsed(), 0);
        }
    }
}
