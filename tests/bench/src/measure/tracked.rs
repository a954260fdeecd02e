//! Measures the rate at which the tracker drains its pin queue to the IPFS daemon while no new pins arrive.

use crate::{
    figures::{Figure, Results},
    stage::Stage,
};
use anyhow::{Result, bail};
use std::time::{Duration, Instant};

/// The tracker is considered stuck if the IPFS daemon receives no pin request for this long.
const STUCK: Duration = Duration::from_secs(120);

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let one = stage.fresh().await?;
    let count = stage.settings.queued();
    stage.load(&one.peer, 16).fill(0..count).await?;
    let began = Instant::now();
    let start = one.stub.calls("pin/add").await?;
    // Exclude the last 5 % of the pins: by then the queue is too short to keep all workers busy.
    let enough = count - count / 20;
    if start >= enough {
        bail!("the queue was empty before it could be watched ({start} of {count}): use a larger --queued");
    }
    let mut done = start;
    let mut moved = Instant::now();
    while done < enough {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let now = one.stub.calls("pin/add").await?;
        if now > done {
            done = now;
            moved = Instant::now();
        } else if moved.elapsed() > STUCK {
            bail!(
                "timed out after {} s waiting for the next call of pin/add; {done} of {count} came",
                STUCK.as_secs()
            );
        }
    }
    let rate = (done - start) as f64 / began.elapsed().as_secs_f64();
    let lists = one.stub.calls("pin/ls").await?;
    let adds = one.stub.calls("pin/add").await?;
    results.record(side, Figure::Tracked, rate);
    results.note(
        side,
        &format!(
            "tracked {} pins after the load ended, stub delay {} ms; so far {adds} pin/add and {lists} pin/ls calls",
            done - start,
            stage.settings.delay
        ),
    );
    one.daemon.kill().await
}
