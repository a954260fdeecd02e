//! Measures a peer's first start after importing pins that its IPFS daemon already has, as happens in a migration.

use crate::{
    control::Server,
    figures::{Figure, Results},
    import_file,
    peer::Peer,
    stage::{Stage, TRANSFER_LIMIT, until_idle},
};
use anyhow::{Context, Result};
use std::time::Instant;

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
    let rest = until_idle(&mut daemon).await? - began;
    results.record(side, Figure::Held, rest.as_secs_f64());
    let (adds, looks) = (stub.calls("pin/add").await?, stub.calls("pin/ls").await?);
    results.note(side, &format!("{count} pins that IPFS holds: {adds} pin/add and {looks} pin/ls calls"));
    daemon.stop().await
}
