//! Measures a peer's first start after importing pins that its IPFS daemon already has, as happens in a migration.

use crate::{
    figures::{Figure, Results},
    stage::{Stage, until_idle},
};
use anyhow::Result;
use std::time::Instant;

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let count = stage.settings.held();
    let (peer, stub) = stage.import(count).await?;

    let began = Instant::now();
    let mut daemon = peer.start()?;
    let rest = until_idle(&mut daemon).await? - began;
    results.record(side, Figure::Held, rest.as_secs_f64());
    let adds = stub.calls("pin/add").await?;
    let looks = stub.calls("pin/ls").await?;
    results.note(side, &format!("{count} pins that IPFS holds: {adds} pin/add and {looks} pin/ls calls"));
    daemon.stop().await
}
