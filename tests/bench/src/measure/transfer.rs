//! Measures `state import` and `state export` on a large pinset.

use crate::{
    figures::{Figure, Results},
    import_file,
    settings::{Measure, SeedBy},
    stage::{Large, Stage},
};
use anyhow::{Result, bail};
use std::io::{BufRead, BufReader};

pub(super) async fn run(stage: &mut Stage<'_>, results: &mut Results) -> Result<()> {
    let side = stage.suite.side;
    let count = stage.settings.pins();
    let (peer, stub) = stage.create(stage.settings.delay).await?;
    let file = peer.scratch("pins");
    let copy = peer.scratch("copy");
    import_file::write(&file, stage.settings.seed, count)?;

    results.record(side, Figure::Import, peer.transfer("import", &file).await?.as_secs_f64());
    results.record(side, Figure::Export, peer.transfer("export", &copy).await?.as_secs_f64());

    let exported = BufReader::new(std::fs::File::open(&copy)?).split(b'\n').count() as u64;
    if exported != count {
        bail!("{count} pins went in, {exported} came out");
    }
    std::fs::remove_file(&file)?;
    std::fs::remove_file(&copy)?;
    if stage.settings.seed_by == SeedBy::Import && !stage.settings.measures().contains(&Measure::Million) {
        stub.preload(stage.settings.seed, count).await?;
        stage.large = Some(Large { peer, stub, count, settled: false });
    }
    Ok(())
}
